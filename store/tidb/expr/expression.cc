#include "store/tidb/expr/expression.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"

namespace flotilla::store::tidb {
namespace {

// The name of a signature without its types, which is mostly that of the function in SQL.
std::string SqlNameOf(std::string_view signature) {
  size_t end = signature.size();
  for (const std::string_view type :
       {"Int", "Real", "Decimal", "String", "Time", "Duration", "Json", "Sig"}) {
    end = std::min(end, signature.find(type, 1));
  }
  std::string name(signature.substr(0, end));
  absl::AsciiStrToLower(&name);
  return name == "multiply" ? "mul" : name == "divide" ? "div" : name;
}

}  // namespace

std::unique_ptr<Expression> Expression::OfColumn(size_t index, Type type) {
  const Kind kind = type.kind();
  std::unique_ptr<Expression> node(new Expression(kind, std::move(type)));
  node->column_ = index;
  return node;
}

std::unique_ptr<Expression> Expression::OfConstant(Kind kind, Type type) {
  std::unique_ptr<Expression> node(new Expression(kind, std::move(type)));
  node->result_.ResetToConstant(kind);
  return node;
}

std::unique_ptr<Expression> Expression::OfCall(std::string_view name, const Function* function,
                                               std::vector<std::unique_ptr<Expression>> arguments,
                                               Type type, bool is_in_union) {
  std::unique_ptr<Expression> node(new Expression(function->result, std::move(type)));
  node->name_ = name;
  node->function_ = function;
  node->arguments_ = std::move(arguments);
  node->is_in_union_ = is_in_union;
  return node;
}

const Column& Expression::Evaluate(Context& context, Batch& batch, Rows rows) {
  if (column_.has_value()) return batch.column(*column_);
  if (function_ == nullptr) return result_;
  result_.Reset(kind_, batch.size);
  if (rows.empty() || context.failed()) return result_;
  Call call(context, batch, *this);
  function_->kernel(call, rows, result_);
  return result_;
}

std::string Expression::Describe() const {
  if (column_.has_value()) return fmt::format("Column#{}", *column_);
  if (function_ != nullptr) {
    std::vector<std::string> arguments;
    arguments.reserve(arguments_.size());
    for (const auto& argument : arguments_) arguments.push_back(argument->Describe());
    return fmt::format("{}({})", SqlNameOf(name_), fmt::join(arguments, ", "));
  }
  if (result_.IsNull(0)) return "<nil>";
  return VisitKind(kind_, [this]<typename T>() -> std::string {
    const T& value = result_.At<T>(0);
    if constexpr (std::is_same_v<T, int64_t>) {
      return fmt::to_string(Widen(value, type_.is_unsigned()));
    } else if constexpr (requires { ToString(value); }) {
      return ToString(value);
    } else {
      return fmt::to_string(value);
    }
  });
}

}  // namespace flotilla::store::tidb
