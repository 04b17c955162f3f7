#include "store/tidb/value/type.h"

#include <algorithm>

#include "common/base/coding.h"

namespace flotilla::store::tidb {

Type Type::Of(Kind kind) {
  constexpr TypeCode kCodes[] = {TypeCode::kLongLong,  TypeCode::kDouble,   TypeCode::kDecimal,
                                 TypeCode::kVarString, TypeCode::kDatetime, TypeCode::kDuration,
                                 TypeCode::kJson};
  return {.code = kCodes[static_cast<size_t>(kind)]};
}

Kind Type::kind() const {
  switch (code) {
    case TypeCode::kTiny:
    case TypeCode::kShort:
    case TypeCode::kInt24:
    case TypeCode::kLong:
    case TypeCode::kLongLong:
    case TypeCode::kYear:
    case TypeCode::kBit:
    case TypeCode::kEnum:
    case TypeCode::kSet:
      return Kind::kInt;
    case TypeCode::kFloat:
    case TypeCode::kDouble:
      return Kind::kReal;
    case TypeCode::kDecimal:
      return Kind::kDecimal;
    case TypeCode::kDate:
    case TypeCode::kDatetime:
    case TypeCode::kTimestamp:
      return Kind::kTime;
    case TypeCode::kDuration:
      return Kind::kDuration;
    case TypeCode::kJson:
      return Kind::kJson;
    default:
      return Kind::kString;
  }
}

std::string Type::NameOf(uint64_t number) const {
  if (code == TypeCode::kEnum) return number - 1 < names.size() ? names[number - 1] : "";
  std::string text;
  if (code == TypeCode::kBit) {
    PutBigEndian64(text, number);
    const size_t bytes = length <= 0 ? 8 : (std::min(length, 64) + 7) / 8;
    return text.substr(8 - bytes);
  }
  bool is_first = true;
  for (size_t i = 0; i < std::min<size_t>(names.size(), 64); ++i) {
    if ((number >> i & 1) == 0) continue;
    if (!is_first) text += ',';
    is_first = false;
    text += names[i];
  }
  return text;
}

}  // namespace flotilla::store::tidb
