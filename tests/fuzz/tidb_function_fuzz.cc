// Every function that TiDB can push down, on any values and types that a request can carry, and on
// the results of other functions: each gives an error or a value that can be encoded.
#include <algorithm>
#include <bit>
#include <cmath>

#include "common/base/check.h"
#include "common/env/random.h"
#include "store/tidb/expr/function.h"
#include "store/tidb/value/json_text.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

namespace tidb = store::tidb;
using tidb::Expression;
using tidb::Kind;
using Entry = tidb::FunctionTable::Entries::value_type;

constexpr int kMaxNesting = 2;
constexpr uint8_t kCodes[] = {0,  1,  2,  3,  4,  5,   6,   7,   8,   9,   10,
                              11, 12, 13, 15, 16, 245, 246, 247, 248, 252, 254};
constexpr int kCollations[] = {-63, -46, -45, -224, -255, -309, -87, -28, -47, -65, 45};
constexpr const char* kCharsets[] = {"utf8mb4", "binary", "gbk", "utf8", "latin1", "ascii", ""};
constexpr int64_t kIntegers[] = {INT64_MIN, INT64_MAX,  INT32_MIN, INT32_MAX,
                                 -1,        20'200'229, 8'385'959, 99'991'231'235'959};
constexpr double kDoubles[] = {-0.0,   0.5,    -1e308,   5e-324,
                               0x1p63, 0x1p64, HUGE_VAL, 20200229.1234567};
constexpr const char* kTexts[] = {"",
                                  " -1.5e3x",
                                  "18446744073709551616",
                                  "2020-02-29 23:59:59.9999995+01:00",
                                  "1 2:3:4.5",
                                  "aÉß😀\xff ",
                                  "%_\\",
                                  "(a|.)*\\1",
                                  "%Y%j%X%V%W%b%f%r",
                                  "$**.a[0 to last]",
                                  "$.a",
                                  R"({"a": [1, "2", 3.5, null]})",
                                  "\"12:00\"",
                                  "1e300"};

// Makes an expression from the decisions in an input.
class Generator {
 public:
  Generator(FuzzInput& in, const std::vector<const Entry*>& functions)
      : in_(in), functions_(functions) {}

  std::unique_ptr<Expression> CallOf(const Entry& entry, int nesting) {
    const tidb::Function& function = entry.second;
    std::vector<Kind> kinds = function.arguments;
    if (in_.Below(4) == 0) {
      kinds.resize(kinds.size() - in_.Below(function.optional + 1));
    } else if (function.repeated != 0) {
      const auto tail = std::span(function.arguments).last(function.repeated);
      for (uint64_t i = in_.Below(3); i > 0; --i)
        kinds.insert(kinds.end(), tail.begin(), tail.end());
      if (function.odd_last.has_value() && in_.Bool()) kinds.push_back(*function.odd_last);
    }
    std::vector<std::unique_ptr<Expression>> arguments;
    arguments.reserve(kinds.size());
    for (const Kind kind : kinds) arguments.push_back(ArgumentOf(kind, nesting));
    tidb::Type type = TypeOf(function.result);
    return Expression::OfCall(entry.first, &function, std::move(arguments), std::move(type),
                              in_.Bool());
  }

 private:
  template <typename T, size_t kSize>
  T OneOf(const T (&choices)[kSize]) {
    return choices[in_.Below(kSize)];
  }

  int64_t Integer() {
    const uint64_t form = in_.Below(4);
    return form == 0   ? OneOf(kIntegers)
           : form == 1 ? static_cast<int64_t>(in_.Number())
                       : static_cast<int64_t>(in_.Below(48)) - 8;
  }

  std::string Text() {
    if (in_.Below(4) != 0) return OneOf(kTexts);
    std::string text(in_.Below(48), ' ');
    for (char& c : text) c = static_cast<char>(in_.Byte());
    return text;
  }

  // Mostly one that fits the kind, but a request may declare any.
  tidb::Type TypeOf(Kind kind) {
    tidb::Type type = tidb::Type::Of(kind);
    if (in_.Below(4) == 0) return type;
    if (in_.Bool()) type.code = static_cast<tidb::TypeCode>(OneOf(kCodes));
    for (const uint32_t flag : {tidb::Type::kUnsigned, tidb::Type::kZeroFill, tidb::Type::kBinary,
                                tidb::Type::kParseToJson, tidb::Type::kIsBoolean}) {
      if (in_.Bool()) type.flags |= flag;
    }
    type.length = static_cast<int>(Integer());
    type.scale = static_cast<int>(Integer());
    type.collation = tidb::Collation::Find(OneOf(kCollations));
    type.charset = OneOf(kCharsets);
    type.names = {"a", "1"};
    return type;
  }

  std::unique_ptr<Expression> ArgumentOf(Kind kind, int nesting) {
    const uint64_t form = in_.Below(16);
    if (form >= 13 && nesting < kMaxNesting) {
      const size_t start = in_.Below(256) * functions_.size() / 256;
      for (size_t i = start; i < functions_.size(); ++i) {
        if (functions_[i]->second.result == kind) return CallOf(*functions_[i], nesting + 1);
      }
    }
    std::unique_ptr<Expression> constant = Expression::OfConstant(kind, TypeOf(kind));
    if (form != 1) Fill(*constant);
    return constant;
  }

  void Fill(Expression& constant) {
    const tidb::Type& type = constant.type();
    tidb::Context context({});
    switch (constant.kind()) {
      case Kind::kInt:
        return constant.SetConstant(Integer());
      case Kind::kReal:
        return constant.SetConstant(in_.Bool()   ? OneOf(kDoubles)
                                    : in_.Bool() ? std::bit_cast<double>(in_.Number())
                                                 : static_cast<double>(Integer()) / 4);
      case Kind::kDecimal: {
        std::string digits;
        for (uint64_t i = in_.Below(4); i < 4; ++i) digits += std::to_string(Integer() & INT64_MAX);
        const bool is_negative = in_.Bool();
        const int64_t scale = static_cast<int64_t>(in_.Below(96)) - 8;
        return constant.SetConstant(tidb::Decimal::FromDigits(is_negative, digits, scale).value);
      }
      case Kind::kString:
        return constant.SetConstant<std::string_view>(Text());
      case Kind::kTime:
        return constant.SetConstant(
            tidb::Time::FromPacked(in_.Number() >> in_.Below(8), type.code, type.scale));
      case Kind::kDuration:
        return constant.SetConstant(
            tidb::Duration{Integer(), std::clamp(type.scale, 0, tidb::kMaxPrecision)});
      case Kind::kJson:
        break;
    }
    // Any eight bytes are a number or a date, and any twelve a duration.
    std::string bytes(1, static_cast<char>(9 + in_.Below(9)));
    while (bytes.size() < 13) bytes += static_cast<char>(in_.Byte());
    bytes.resize(tidb::JsonSize(bytes).value_or(0));
    if (in_.Bool() && !bytes.empty()) return constant.SetConstant(tidb::Json{bytes});
    if (const std::optional<tidb::Json> json = ParseJson(context, Text())) {
      constant.SetConstant(*json);
    }
  }

  FuzzInput& in_;
  const std::vector<const Entry*>& functions_;
};

class TwoRows final : public tidb::Batch {
 public:
  TwoRows() {
    size = 2;
    rows = {0, 1};
  }
  const tidb::Column& column(size_t) override { return none_; }

 private:
  tidb::Column none_;
};

template <typename T>
void CheckValue(const T& value) {
  if constexpr (std::is_same_v<T, tidb::Json>) {
    CHECK(IsWellFormed(value));
  } else if constexpr (std::is_same_v<T, tidb::Decimal>) {
    std::string bytes;
    value.AppendBinary(bytes);
    std::string_view in = bytes;
    const tidb::Decimal stored = tidb::Decimal::TakeBinary(in).value();
    // The binary form lacks the digits that a product hides after its 31st, which are five at most.
    CHECK_GE(stored.scale(), value.scale() <= 31 ? value.scale() : value.scale() - 5);
    CHECK_EQ(Compare(stored, value.Round(stored.scale(), tidb::Rounding::kTowardsZero).value), 0);
    value.AppendWords(bytes);
  } else if constexpr (std::is_same_v<T, tidb::Duration>) {
    CHECK(value.precision >= 0 && value.precision <= tidb::kMaxPrecision);
  } else if constexpr (std::is_same_v<T, std::string_view>) {
    CHECK(std::string(value) == value);
  }
}

class TidbFunctionTarget final : public FuzzTarget {
 public:
  TidbFunctionTarget() {
    for (const Entry& entry : tidb::FunctionTable::All()) functions_.push_back(&entry);
  }

  void Run(std::string_view input) override {
    FuzzInput in(input);
    const size_t high = in.Byte();
    const Entry& entry = *functions_[(high << 8 | in.Byte()) % functions_.size()];
    tidb::Context context({.flags = in.Byte(),
                           .zone = absl::FixedTimeZone((in.Byte() % 27 - 13) * 3600),
                           .max_string_bytes = 1 << 16});
    const std::unique_ptr<Expression> call = Generator(in, functions_).CallOf(entry, 0);
    TwoRows batch;
    const tidb::Column& result = call->Evaluate(context, batch, batch.rows);
    if (context.failed()) return;
    for (const uint32_t row : batch.rows) {
      if (result.IsNull(row)) continue;
      VisitKind(call->kind(), [&]<typename T>() { CheckValue(result.At<T>(row)); });
    }
  }

  std::vector<std::string> Seeds() const override {
    env::Random random(1);
    std::vector<std::string> seeds;
    for (size_t i = 0; i < 8 * functions_.size(); ++i) {
      std::string& seed = seeds.emplace_back();
      seed = {static_cast<char>(i >> 8), static_cast<char>(i)};
      while (seed.size() < 160) seed += static_cast<char>(random.Next());
    }
    return seeds;
  }

 private:
  std::vector<const Entry*> functions_;
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeTidbFunctionTarget() {
  return std::make_unique<TidbFunctionTarget>();
}

}  // namespace flotilla::fuzz
