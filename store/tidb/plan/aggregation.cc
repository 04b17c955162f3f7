// Partial aggregates by group. Groups are passed on in the order in which they first occurred, so
// the same operator serves for sorted input.
#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "store/tidb/plan/kept_value.h"
#include "store/tidb/plan/operator.h"

namespace flotilla::store::tidb {
namespace {

// Sorted groups are complete soon, and a client that wants few of them should not wait for all.
constexpr size_t kStreamedGroups = 128;

// The rows of a batch and their groups.
struct Grouped {
  Rows rows;
  std::span<const uint32_t> groups;
  // The first rows of the new groups.
  Rows founders;
};

class Aggregate {
 public:
  static absl::StatusOr<Aggregate> Make(const tipb::Expr& message, Translator& translator);

  const Type& type() const { return type_; }
  // Returns by how much its memory has grown at most.
  size_t Update(Context& context, Batch& batch, const Grouped& grouped);
  std::vector<KeptValue>& states() { return states_; }

 private:
  // Calls `update(state, value)` for the values that are not null.
  template <typename T, typename Apply>
  void Fold(const Column& values, const Grouped& grouped, Apply update) {
    for (size_t i = 0; i < grouped.rows.size(); ++i) {
      const uint32_t row = grouped.rows[i];
      if (!values.IsNull(row)) update(states_[grouped.groups[i]], values.At<T>(row));
    }
  }
  void Count(Context& context, Batch& batch, const Grouped& grouped);
  void Sum(Context& context, const Column& values, const Grouped& grouped);
  size_t KeepExtreme(Context& context, const Column& values, const Grouped& grouped);
  void CombineBits(const Column& values, const Grouped& grouped);

  tipb::ExprType function_ = tipb::Count;
  Type type_;
  Expressions arguments_;
  KeptValue initial_;
  std::vector<KeptValue> states_;
};

absl::StatusOr<Aggregate> Aggregate::Make(const tipb::Expr& message, Translator& translator) {
  RETURN_IF_ERROR(CheckKnownValue(message, tipb::Expr::kTpFieldNumber, "aggregate"));
  Aggregate aggregate;
  const tipb::ExprType function = aggregate.function_ = message.tp();
  const std::string& name = tipb::ExprType_Name(function);
  ASSIGN_OR_RETURN(aggregate.type_, Translator::TypeOf(message.field_type()));
  const Kind kind = aggregate.type_.kind();
  const bool is_bitwise = function >= tipb::Agg_BitAnd && function <= tipb::Agg_BitXor;
  const bool is_integer = function == tipb::Count || is_bitwise;
  const bool selects = function == tipb::Min || function == tipb::Max || function == tipb::First;
  if (!is_integer && !selects && function != tipb::Sum) return NotSupported("aggregate " + name);
  if (message.has_distinct()) return NotSupported("aggregate " + name + " with DISTINCT");
  if (message.aggfuncmode() != tipb::CompleteMode && message.aggfuncmode() != tipb::Partial1Mode) {
    return NotSupported("aggregation mode " + tipb::AggFunctionMode_Name(message.aggfuncmode()));
  }
  if ((is_integer && kind != Kind::kInt) ||
      (function == tipb::Sum && kind != Kind::kDecimal && kind != Kind::kReal) ||
      (function != tipb::Count && message.children_size() != 1)) {
    return NotSupported("aggregate " + name + " with these types");
  }
  for (const tipb::Expr& child : message.children()) {
    ASSIGN_OR_RETURN(aggregate.arguments_.emplace_back(), function == tipb::Count
                                                              ? translator.AsColumn(child)
                                                              : translator.As(kind, child));
  }
  if (selects && aggregate.type_.is_hybrid()) {
    aggregate.type_.names = aggregate.arguments_[0]->type().names;
  }
  if (is_integer) aggregate.initial_.Set<int64_t>(function == tipb::Agg_BitAnd ? -1 : 0);
  return aggregate;
}

size_t Aggregate::Update(Context& context, Batch& batch, const Grouped& grouped) {
  size_t bytes = 0;
  if (function_ == tipb::First) {
    const Column& values = arguments_[0]->Evaluate(context, batch, grouped.founders);
    for (const uint32_t row : grouped.founders) {
      bytes += states_.emplace_back(context, values, row, type_.kind()).bytes();
    }
    return bytes;
  }
  states_.resize(states_.size() + grouped.founders.size(), initial_);
  bytes = grouped.founders.size() * initial_.bytes();
  if (function_ == tipb::Count) {
    Count(context, batch, grouped);
    return bytes;
  }
  const Column& values = arguments_[0]->Evaluate(context, batch, grouped.rows);
  if (function_ == tipb::Min || function_ == tipb::Max)
    return bytes + KeepExtreme(context, values, grouped);
  function_ == tipb::Sum ? Sum(context, values, grouped) : CombineBits(values, grouped);
  return bytes;
}

void Aggregate::Count(Context& context, Batch& batch, const Grouped& grouped) {
  std::vector<const Column*> columns;
  for (const std::unique_ptr<Expression>& argument : arguments_) {
    columns.push_back(&argument->Evaluate(context, batch, grouped.rows));
  }
  for (size_t i = 0; i < grouped.rows.size(); ++i) {
    const auto is_null = [row = grouped.rows[i]](const Column* column) {
      return column->IsNull(row);
    };
    KeptValue& state = states_[grouped.groups[i]];
    if (std::ranges::none_of(columns, is_null)) state.Set(state.Get<int64_t>() + 1);
  }
}

void Aggregate::Sum(Context& context, const Column& values, const Grouped& grouped) {
  if (type_.kind() == Kind::kReal) {
    return Fold<double>(values, grouped, [](KeptValue& sum, double value) {
      sum.Set(sum.is_null() ? value : sum.Get<double>() + value);
    });
  }
  Fold<Decimal>(values, grouped, [&](KeptValue& sum, const Decimal& value) {
    if (sum.is_null()) return sum.Set(value);
    const Decimal::Result result = Add(sum.Get<Decimal>(), value);
    if (result.loss == Loss::kOverflow) [[unlikely]]
      context.Fail(SqlError::OutOfRange("DECIMAL", "sum(" + arguments_[0]->Describe() + ")"));
    sum.Set(result.value);
  });
}

size_t Aggregate::KeepExtreme(Context& context, const Column& values, const Grouped& grouped) {
  // A cast is sent with the collation of its source, but the aggregate with that of the result.
  const Type& type = type_.kind() == Kind::kString ? type_ : arguments_[0]->type();
  const bool is_named = type.code == TypeCode::kEnum || type.code == TypeCode::kSet;
  size_t grown = 0;
  VisitKind(type_.kind(), [&]<typename T>() {
    const auto compare = [&](const T& a, const T& b) {
      // Unlike ORDER BY, these two compare the names of an ENUM.
      if constexpr (std::is_same_v<T, int64_t>) {
        if (is_named) return type.collation->Compare(type.NameOf(a), type.NameOf(b));
      }
      return CompareAs(type, a, b);
    };
    Fold<T>(values, grouped, [&](KeptValue& extreme, const T& value) {
      if (!extreme.is_null()) {
        const int order = compare(value, extreme.Get<T>());
        if (function_ == tipb::Min ? order >= 0 : order <= 0) return;
      }
      if (!context.AllowsCopy(LengthOf(value))) return;
      const size_t before = extreme.bytes();
      extreme.Set(value);
      grown += std::max(extreme.bytes(), before) - before;
    });
  });
  return grown;
}

void Aggregate::CombineBits(const Column& values, const Grouped& grouped) {
  Fold<int64_t>(values, grouped, [this](KeptValue& state, int64_t value) {
    const auto bits = state.Get<int64_t>();
    state.Set<int64_t>(function_ == tipb::Agg_BitAnd  ? bits & value
                       : function_ == tipb::Agg_BitOr ? bits | value
                                                      : bits ^ value);
  });
}

class Aggregation final : public Operator {
 public:
  Aggregation(std::vector<Aggregate> aggregates, GroupKeys keys, bool is_streamed)
      : aggregates_(std::move(aggregates)), keys_(std::move(keys)), is_streamed_(is_streamed) {
    for (const Aggregate& aggregate : aggregates_) types_.push_back(aggregate.type());
    for (const auto& expression : keys_.expressions()) types_.push_back(expression->type());
  }

  // The aggregates, and then the values by which they are grouped.
  const std::vector<Type>& types() const { return types_; }

  void Push(Context& context, Batch& batch, Emit) override {
    keys_.Evaluate(context, batch);
    groups_.clear();
    founders_.clear();
    for (const uint32_t row : batch.rows) {
      const bool is_same = keys_.expressions().empty() && !numbers_.empty();
      groups_.push_back(is_same ? 0 : GroupOf(context, row));
    }
    for (Aggregate& aggregate : aggregates_) {
      bytes_ += aggregate.Update(context, batch, {batch.rows, groups_, founders_});
    }
  }

  void Flush(size_t batch_rows, Emit emit) override {
    const size_t width = keys_.expressions().size();
    const auto value_at = [&](size_t group, size_t column) -> const KeptValue& {
      return column < aggregates_.size() ? aggregates_[column].states()[group]
                                         : key_values_[group * width + column - aggregates_.size()];
    };
    KeptBatch::EmitAll(types_, numbers_.size(), batch_rows, value_at, emit);
    for (Aggregate& aggregate : aggregates_) aggregate.states().clear();
    key_values_.clear();
    numbers_.clear();
    bytes_ = 0;
  }
  bool wants_flush() const override {
    return Operator::wants_flush() || (is_streamed_ && numbers_.size() >= kStreamedGroups);
  }
  size_t held_bytes() const override { return bytes_; }

 private:
  uint32_t GroupOf(Context& context, uint32_t row) {
    const std::string& key = keys_.KeyOf(context, row);
    const auto [entry, is_new] = numbers_.try_emplace(key, static_cast<uint32_t>(numbers_.size()));
    if (is_new) {
      founders_.push_back(row);
      bytes_ += sizeof *entry + key.size();
      for (size_t i = 0; i < keys_.expressions().size(); ++i) {
        bytes_ +=
            key_values_.emplace_back(context, keys_.column(i), row, keys_.expressions()[i]->kind())
                .bytes();
      }
    }
    return entry->second;
  }

  std::vector<Aggregate> aggregates_;
  GroupKeys keys_;
  const bool is_streamed_;
  std::vector<Type> types_;
  absl::flat_hash_map<std::string, uint32_t> numbers_;
  // Group after group.
  std::vector<KeptValue> key_values_;
  size_t bytes_ = 0;
  std::vector<uint32_t> groups_;
  std::vector<uint32_t> founders_;
};

}  // namespace

Operator::Made MakeAggregation(const tipb::Aggregation& message, bool is_streamed,
                               Translator& translator) {
  if (message.agg_func_size() > kMaxColumns) {
    return NotSupported("an aggregation with over " + std::to_string(kMaxColumns) + " results");
  }
  std::vector<Aggregate> aggregates;
  for (const tipb::Expr& function : message.agg_func()) {
    ASSIGN_OR_RETURN(aggregates.emplace_back(), Aggregate::Make(function, translator));
  }
  ASSIGN_OR_RETURN(GroupKeys keys, GroupKeys::Make(message.group_by(), translator));
  auto aggregation =
      std::make_unique<Aggregation>(std::move(aggregates), std::move(keys), is_streamed);
  translator.set_input(aggregation->types());
  return aggregation;
}

}  // namespace flotilla::store::tidb
