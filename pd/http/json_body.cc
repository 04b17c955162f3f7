#include "pd/http/json_body.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::pd {
namespace {

// Beyond it a double does not hold every whole number.
constexpr double kMaxExact = 9007199254740992.0;

absl::Status Missing(const std::string& name) {
  return absl::InvalidArgumentError(absl::StrCat("missing field \"", name, "\""));
}

absl::Status Mistyped(const std::string& name, const char* wanted) {
  return absl::InvalidArgumentError(absl::StrCat("field \"", name, "\" should be ", wanted));
}

}  // namespace

absl::StatusOr<JsonValue> ParseJson(const std::string& text) {
  JsonValue value;
  const auto status = google::protobuf::util::JsonStringToMessage(text, &value);
  if (status.ok()) return value;
  return absl::InvalidArgumentError(
      absl::StrCat("the body is not JSON: ", std::string(status.message())));
}

std::optional<std::string> TextOf(const JsonValue& value) {
  switch (value.kind_case()) {
    case JsonValue::kStringValue:
      return value.string_value();
    case JsonValue::kBoolValue:
      return value.bool_value() ? "true" : "false";
    case JsonValue::kNumberValue: {
      const double number = value.number_value();
      if (std::trunc(number) == number && std::abs(number) <= kMaxExact) {
        return absl::StrCat(static_cast<int64_t>(number));
      }
      return absl::StrCat(number);
    }
    default:
      return std::nullopt;
  }
}

absl::StatusOr<JsonBody> JsonBody::Parse(const std::string& text, Known known) {
  ASSIGN_OR_RETURN(const JsonValue value, ParseJson(text));
  return From(value, known);
}

absl::StatusOr<JsonBody> JsonBody::From(const JsonValue& value, Known known) {
  if (value.kind_case() != JsonValue::kStructValue) {
    return absl::InvalidArgumentError("expected a JSON object");
  }
  JsonBody body;
  body.object_ = value.struct_value();
  if (known.has_value()) RETURN_IF_ERROR(body.CheckFields(*known));
  return body;
}

absl::Status JsonBody::CheckFields(std::string_view known) const {
  const std::vector<std::string> names = absl::StrSplit(ToAbsl(known), ' ', absl::SkipEmpty());
  for (const auto& [name, value] : fields()) {
    if (value.kind_case() == JsonValue::kNullValue || std::ranges::count(names, name) > 0) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("unsupported field \"", name, "\"; the fields are: ", ToAbsl(known)));
  }
  return absl::OkStatus();
}

const JsonValue* JsonBody::Find(const std::string& name) const {
  const auto it = object_.fields().find(name);
  const bool is_there =
      it != object_.fields().end() && it->second.kind_case() != JsonValue::kNullValue;
  return is_there ? &it->second : nullptr;
}

absl::StatusOr<std::string> JsonBody::String(const std::string& name) const {
  const JsonValue* const value = Find(name);
  if (value == nullptr) return Missing(name);
  if (value->kind_case() != JsonValue::kStringValue) return Mistyped(name, "a string");
  return value->string_value();
}

absl::StatusOr<double> JsonBody::Number(const std::string& name) const {
  const JsonValue* const value = Find(name);
  if (value == nullptr) return Missing(name);
  if (value->kind_case() != JsonValue::kNumberValue) return Mistyped(name, "a number");
  return value->number_value();
}

absl::StatusOr<uint64_t> JsonBody::Id(const std::string& name) const {
  ASSIGN_OR_RETURN(const double number, Number(name));
  if (number < 0 || number > kMaxExact || std::trunc(number) != number) {
    return Mistyped(name, "a whole number from 0 to 2^53");
  }
  return static_cast<uint64_t>(number);
}

absl::StatusOr<std::string> JsonBody::String(const std::string& name,
                                             std::string_view missing) const {
  if (Find(name) == nullptr) return std::string(missing);
  return String(name);
}

absl::StatusOr<uint64_t> JsonBody::Id(const std::string& name, uint64_t missing) const {
  if (Find(name) == nullptr) return missing;
  return Id(name);
}

absl::StatusOr<bool> JsonBody::Bool(const std::string& name, bool missing) const {
  const JsonValue* const value = Find(name);
  if (value == nullptr) return missing;
  if (value->kind_case() != JsonValue::kBoolValue) return Mistyped(name, "true or false");
  return value->bool_value();
}

absl::StatusOr<std::vector<JsonValue>> JsonBody::List(const std::string& name) const {
  const JsonValue* const value = Find(name);
  if (value == nullptr) return std::vector<JsonValue>();
  if (value->kind_case() != JsonValue::kListValue) return Mistyped(name, "a list");
  const auto& values = value->list_value().values();
  return std::vector<JsonValue>(values.begin(), values.end());
}

absl::StatusOr<std::vector<std::string>> JsonBody::Strings(const std::string& name) const {
  ASSIGN_OR_RETURN(const std::vector<JsonValue> values, List(name));
  std::vector<std::string> strings;
  for (const JsonValue& value : values) {
    if (value.kind_case() != JsonValue::kStringValue) return Mistyped(name, "a list of strings");
    strings.push_back(value.string_value());
  }
  return strings;
}

}  // namespace flotilla::pd
