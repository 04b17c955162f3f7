// The steps of a plan after its scan. Batches are pushed through them.
//
// TiDB merges the results of all regions and pages. So an operator that collects rows may pass on
// what it has at any time and begin anew, which bounds its memory.
#ifndef FLOTILLA_STORE_TIDB_PLAN_OPERATOR_H_
#define FLOTILLA_STORE_TIDB_PLAN_OPERATOR_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "common/base/status_macros.h"
#include "store/tidb/plan/translation.h"
#include "tidb/select.pb.h"

namespace flotilla::store::tidb {

class Operator {
 public:
  using Emit = absl::FunctionRef<void(Batch&)>;
  using Made = absl::StatusOr<std::unique_ptr<Operator>>;

  // An operator passes its rows on once they take so much memory.
  static constexpr size_t kMaxHeldBytes = 16 << 20;

  // Leaves the types of the operator's result as the input of `translator`.
  static Made Make(const tipb::Executor& message, Translator& translator);
  virtual ~Operator() = default;

  virtual void Push(Context& context, Batch& batch, Emit emit) = 0;
  // Passes on what it has collected, in batches of up to `batch_rows`.
  virtual void Flush(size_t /*batch_rows*/, Emit) {}
  virtual bool wants_flush() const { return held_bytes() > kMaxHeldBytes; }
  // It will pass on no further row.
  virtual bool is_done() const { return false; }
  virtual size_t held_bytes() const { return 0; }
};

using Expressions = std::vector<std::unique_ptr<Expression>>;

// Each has its file.
Operator::Made MakeAggregation(const tipb::Aggregation& message, bool is_streamed,
                               Translator& translator);
Operator::Made MakeTopN(const tipb::TopN& message, Translator& translator);

// Tells groups and partitions apart by the bytes of their values. Values that differ in bytes but
// compare equal, as under some collations, form groups of their own, which TiDB merges.
class GroupKeys {
 public:
  // Of tipb::Expr or tipb::ByItem.
  template <typename Message>
  static absl::StatusOr<GroupKeys> Make(const google::protobuf::RepeatedPtrField<Message>& messages,
                                        Translator& translator) {
    GroupKeys keys;
    for (const Message& message : messages) {
      if constexpr (std::is_same_v<Message, tipb::ByItem>) {
        ASSIGN_OR_RETURN(keys.expressions_.emplace_back(), translator.AsColumn(message.expr()));
      } else {
        ASSIGN_OR_RETURN(keys.expressions_.emplace_back(), translator.AsColumn(message));
      }
    }
    return keys;
  }

  const Expressions& expressions() const { return expressions_; }
  void Evaluate(Context& context, Batch& batch);
  // Both are of the last batch. The key lives until the next call.
  const Column& column(size_t i) const { return *columns_[i]; }
  const std::string& KeyOf(Context& context, uint32_t row);

 private:
  Expressions expressions_;
  std::vector<const Column*> columns_;
  std::string key_;
};

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_PLAN_OPERATOR_H_
