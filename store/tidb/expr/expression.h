// A tree of columns, constants and functions, which is evaluated for a batch of rows at a time.
//
// Not thread-safe: each node keeps its last result.
#ifndef FLOTILLA_STORE_TIDB_EXPR_EXPRESSION_H_
#define FLOTILLA_STORE_TIDB_EXPR_EXPRESSION_H_

#include <any>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/tidb/value/column.h"
#include "store/tidb/value/context.h"

namespace flotilla::store::tidb {

class Call;

// A signature of TiDB. function.h makes these from plain functions.
struct Function {
  // Sets the results of those `rows` that are not null.
  void (*kernel)(Call& call, Rows rows, Column& result) = nullptr;
  Kind result = Kind::kInt;
  // Arguments of other kinds are converted.
  std::vector<Kind> arguments = {};
  // So many of the last `arguments` may be missing.
  size_t optional = 0;
  // So many of the last `arguments` may be repeated, together.
  size_t repeated = 0;
  // The kind of a last argument that stands alone where the repeated ones come in pairs.
  std::optional<Kind> odd_last = std::nullopt;
};

class Expression {
 public:
  static std::unique_ptr<Expression> OfColumn(size_t index, Type type);
  // Null until SetConstant is called.
  static std::unique_ptr<Expression> OfConstant(Kind kind, Type type);
  // `name` and `function` must outlive it. REQUIRES: the arguments have the function's kinds.
  static std::unique_ptr<Expression> OfCall(std::string_view name, const Function* function,
                                            std::vector<std::unique_ptr<Expression>> arguments,
                                            Type type, bool is_in_union = false);

  // Strings and JSON are copied.
  template <typename T>
  void SetConstant(T value) {
    if constexpr (std::is_same_v<T, std::string_view>) value = bytes_ = std::string(value);
    if constexpr (std::is_same_v<T, Json>) value.bytes = bytes_ = std::string(value.bytes);
    result_.Set(0, value);
  }

  // The result lives until the next call, and its strings until the context releases them.
  const Column& Evaluate(Context& context, Batch& batch, Rows rows);

  Kind kind() const { return kind_; }
  const Type& type() const { return type_; }
  bool is_constant() const { return function_ == nullptr && !column_.has_value(); }
  // As error messages quote it.
  std::string Describe() const;

  // The rest is for Call.
  const std::vector<std::unique_ptr<Expression>>& arguments() const { return arguments_; }
  bool is_in_union() const { return is_in_union_; }
  std::any& state() { return state_; }

 private:
  Expression(Kind kind, Type type) : kind_(kind), type_(std::move(type)) {}

  const Kind kind_;
  const Type type_;
  std::optional<size_t> column_;
  std::string bytes_;
  std::string_view name_;
  const Function* function_ = nullptr;
  std::vector<std::unique_ptr<Expression>> arguments_;
  bool is_in_union_ = false;
  std::any state_;
  Column result_;
};

// What a function sees of its node and its request.
class Call {
 public:
  Call(Context& context, Batch& batch, Expression& node)
      : context_(context), batch_(batch), node_(node) {}

  Context& context() const { return context_; }
  // That of the result. Its collation is the one with which the function compares.
  const Type& type() const { return node_.type(); }
  // For casts: negative values become 0 in unsigned results.
  bool is_in_union() const { return node_.is_in_union(); }

  size_t argument_count() const { return node_.arguments().size(); }
  const Expression& argument(size_t i) const { return *node_.arguments()[i]; }
  const Type& TypeOf(size_t i) const { return argument(i).type(); }
  const Column& Evaluate(size_t i, Rows rows) const {
    return node_.arguments()[i]->Evaluate(context_, batch_, rows);
  }

  // Lives as long as the request, for what is prepared once, such as a compiled pattern.
  template <typename T>
  T& State() const {
    if (!node_.state().has_value()) node_.state() = std::make_shared<T>();
    return **std::any_cast<std::shared_ptr<T>>(&node_.state());
  }

 private:
  Context& context_;
  Batch& batch_;
  Expression& node_;
};

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_EXPR_EXPRESSION_H_
