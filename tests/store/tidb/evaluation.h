// Evaluates one function of the table on constants, and describes the outcome as text:
//
//   EXPECT_EQ(Evaluate("PlusInt", {Int(1), Int(2)}), "3");
//   EXPECT_EQ(Evaluate("DivideReal", {Real(1), Real(0)}), "NULL, warning 1365: Division by 0");
#ifndef FLOTILLA_TESTS_STORE_TIDB_EVALUATION_H_
#define FLOTILLA_TESTS_STORE_TIDB_EVALUATION_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/tidb/expr/function.h"

namespace flotilla::store::tidb {

using Argument = std::function<std::unique_ptr<Expression>()>;

// Strings and JSON are copied at once.
template <typename T>
Argument Constant(T value, Type type = Type::Of(kKindOf<T>)) {
  std::string bytes;
  if constexpr (std::is_same_v<T, std::string_view>) bytes = value;
  if constexpr (std::is_same_v<T, Json>) bytes = value.bytes;
  return [value, type, bytes]() mutable {
    if constexpr (std::is_same_v<T, std::string_view>) value = bytes;
    if constexpr (std::is_same_v<T, Json>) value.bytes = bytes;
    std::unique_ptr<Expression> constant = Expression::OfConstant(kKindOf<T>, type);
    constant->SetConstant(value);
    return constant;
  };
}

// Digits with an optional sign and point.
Decimal DecimalOf(std::string_view text);
// A string type with that collation; -46 is utf8mb4_bin.
Type TextType(int collation = -46);

Argument Null(Kind kind);
Argument Int(int64_t value);
Argument Uint(uint64_t value);
Argument Real(double value);
Argument Dec(std::string_view text);
Argument Text(std::string_view text, int collation = -46);
// A nested call. Without a type, the result has the widest one of its kind.
Argument Apply(std::string_view signature, std::vector<Argument> arguments,
               std::optional<Type> type = std::nullopt);

// What TiDB sends for a SELECT.
inline constexpr uint64_t kSelectFlags = Context::kInSelect | Context::kTruncationWarns |
                                         Context::kOverflowWarns | Context::kAllowsZeroInDate;

// The value or "NULL", followed by ", warning CODE: TEXT" for each warning; or "error CODE: TEXT".
std::string Evaluate(std::string_view signature, std::vector<Argument> arguments,
                     std::optional<Type> type = std::nullopt,
                     const Context::Settings& settings = {.flags = kSelectFlags});

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_TESTS_STORE_TIDB_EVALUATION_H_
