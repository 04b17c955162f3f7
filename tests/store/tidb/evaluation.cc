#include "tests/store/tidb/evaluation.h"

#include <fmt/format.h>

#include "common/base/check.h"

namespace flotilla::store::tidb {
namespace {

class OneRow final : public Batch {
 public:
  OneRow() {
    size = 1;
    rows = {0};
  }
  const Column& column(size_t) override { return none_; }

 private:
  Column none_;
};

}  // namespace

Decimal DecimalOf(std::string_view text) {
  const size_t point = text.find('.');
  std::string digits(text);
  std::erase_if(digits, [](char c) { return c == '-' || c == '.'; });
  const auto scale = static_cast<int64_t>(point == text.npos ? 0 : text.size() - point - 1);
  return Decimal::FromDigits(text.starts_with('-'), digits, scale).value;
}

Type TextType(int collation) {
  return {.code = TypeCode::kVarString,
          .collation = Collation::Find(collation),
          .charset = collation == -63                       ? "binary"
                     : collation == -87 || collation == -28 ? "gbk"
                                                            : "utf8mb4"};
}

Argument Null(Kind kind) {
  return [kind] { return Expression::OfConstant(kind, Type::Of(kind)); };
}

Argument Int(int64_t value) { return Constant(value); }

Argument Uint(uint64_t value) {
  return Constant(static_cast<int64_t>(value),
                  {.code = TypeCode::kLongLong, .flags = Type::kUnsigned});
}

Argument Real(double value) { return Constant(value); }

Argument Dec(std::string_view text) { return Constant(DecimalOf(text)); }

Argument Text(std::string_view text, int collation) { return Constant(text, TextType(collation)); }

Argument Apply(std::string_view signature, std::vector<Argument> arguments,
               std::optional<Type> type) {
  const auto entry = FunctionTable::All().find(signature);
  CHECK(entry != FunctionTable::All().end()) << signature;
  return [entry, arguments = std::move(arguments), type = std::move(type)] {
    std::vector<std::unique_ptr<Expression>> nodes;
    nodes.reserve(arguments.size());
    for (const Argument& argument : arguments) nodes.push_back(argument());
    return Expression::OfCall(entry->first, &entry->second, std::move(nodes),
                              type.value_or(Type::Of(entry->second.result)));
  };
}

std::string Evaluate(std::string_view signature, std::vector<Argument> arguments,
                     std::optional<Type> type, const Context::Settings& settings) {
  const std::unique_ptr<Expression> call =
      Apply(signature, std::move(arguments), std::move(type))();
  Context context(settings);
  OneRow batch;
  const Column& result = call->Evaluate(context, batch, batch.rows);
  if (const std::optional<SqlError>& error = context.error()) {
    return fmt::format("error {}: {}", error->code, error->message);
  }
  std::string text = "NULL";
  if (!result.IsNull(0)) {
    const std::unique_ptr<Expression> value = Expression::OfConstant(call->kind(), call->type());
    VisitKind(call->kind(), [&]<typename T>() { value->SetConstant(result.At<T>(0)); });
    text = value->Describe();
  }
  for (const SqlError& warning : context.warnings()) {
    text += fmt::format(", warning {}: {}", warning.code, warning.message);
  }
  return text;
}

}  // namespace flotilla::store::tidb
