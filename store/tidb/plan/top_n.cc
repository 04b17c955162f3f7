// ORDER BY with LIMIT. A heap holds the best rows so far, with the worst on top, so most rows are
// dropped after one comparison and without decoding their other columns.
#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "store/tidb/plan/kept_value.h"
#include "store/tidb/plan/operator.h"

namespace flotilla::store::tidb {
namespace {

class TopN final : public Operator {
 public:
  TopN(const tipb::TopN& message, GroupKeys order, GroupKeys partitions, std::vector<Type> types)
      : limit_(message.limit()),
        order_(std::move(order)),
        partitions_(std::move(partitions)),
        types_(std::move(types)) {
    for (const tipb::ByItem& item : message.order_by()) is_descending_.push_back(item.desc());
  }

  void Push(Context& context, Batch& batch, Emit) override {
    if (limit_ == 0) return;
    order_.Evaluate(context, batch);
    partitions_.Evaluate(context, batch);
    // The other columns are decoded afterwards, and only for the rows that are still among the
    // best.
    const uint64_t first_arrival = arrivals_;
    std::vector<uint32_t> offered;
    for (const uint32_t row : batch.rows) {
      if (const std::string& key = partitions_.KeyOf(context, row); key != partition_) {
        ClosePartition();
        partition_ = key;
      }
      if (Offer(context, row)) offered.push_back(row);
    }
    batch.rows = std::move(offered);
    for (size_t i = 0; i < batch.rows.size(); ++i) Complete(context, batch, i, first_arrival + i);
  }

  void Flush(size_t batch_rows, Emit emit) override {
    ClosePartition();
    const auto value_at = [this](size_t row, size_t column) -> const KeptValue& {
      return rows_.at(sorted_[row].arrival)[column];
    };
    KeptBatch::EmitAll(types_, sorted_.size(), batch_rows, value_at, emit);
    sorted_.clear();
    rows_.clear();
    bytes_ = 0;
  }
  bool is_done() const override { return limit_ == 0; }
  size_t held_bytes() const override { return bytes_; }

 private:
  using Values = std::vector<KeptValue>;
  struct Entry {
    Values order;
    // Of equal rows, the earlier one is the better.
    uint64_t arrival = 0;
  };

  static size_t BytesOf(const Values& values) {
    size_t bytes = sizeof(Entry);
    for (const KeptValue& value : values) bytes += value.bytes();
    return bytes;
  }

  // `value_of.operator()<T>(i)` returns the i-th value by which the other row is sorted.
  template <typename ValueOf>
  int CompareTo(ValueOf value_of, const Entry& entry) const {
    for (size_t i = 0; i < entry.order.size(); ++i) {
      const Expression& expression = *order_.expressions()[i];
      const KeptValue& b = entry.order[i];
      const int order = VisitKind(expression.kind(), [&]<typename T>() {
        const std::optional<T> a = value_of.template operator()<T>(i);
        if (a.has_value() && !b.is_null()) return CompareAs(expression.type(), *a, b.Get<T>());
        // Null is the smallest.
        return static_cast<int>(a.has_value()) - static_cast<int>(!b.is_null());
      });
      if (order != 0) return (order < 0) != is_descending_[i] ? -1 : 1;
    }
    return 0;
  }

  auto IsBetter() const {
    return [this](const Entry& a, const Entry& b) {
      const auto value_of = [&a]<typename T>(size_t i) {
        return a.order[i].is_null() ? std::nullopt : std::optional(a.order[i].Get<T>());
      };
      const int order = CompareTo(value_of, b);
      return order != 0 ? order < 0 : a.arrival < b.arrival;
    };
  }

  // True: the row has entered the heap.
  bool Offer(Context& context, uint32_t row) {
    if (heap_.size() == limit_) {
      const auto value_of = [&]<typename T>(size_t i) { return order_.column(i).Get<T>(row); };
      if (CompareTo(value_of, heap_.front()) >= 0) return false;
      std::pop_heap(heap_.begin(), heap_.end(), IsBetter());
      const auto dropped = rows_.extract(heap_.back().arrival);
      bytes_ -=
          BytesOf(heap_.back().order) + (dropped.mapped().empty() ? 0 : BytesOf(dropped.mapped()));
      heap_.pop_back();
    }
    Entry entry{{}, arrivals_++};
    for (size_t i = 0; i < is_descending_.size(); ++i) {
      entry.order.emplace_back(context, order_.column(i), row, order_.expressions()[i]->kind());
    }
    bytes_ += BytesOf(entry.order);
    rows_.try_emplace(entry.arrival);
    heap_.push_back(std::move(entry));
    std::push_heap(heap_.begin(), heap_.end(), IsBetter());
    return true;
  }

  // Keeps the columns of the batch's i-th row, unless a later row has displaced it.
  void Complete(Context& context, Batch& batch, size_t i, uint64_t arrival) {
    const auto found = rows_.find(arrival);
    if (found == rows_.end() || types_.empty()) return;
    for (size_t column = 0; column < types_.size(); ++column) {
      found->second.emplace_back(context, batch.column(column), batch.rows[i],
                                 types_[column].kind());
    }
    bytes_ += BytesOf(found->second);
  }

  void ClosePartition() {
    std::sort_heap(heap_.begin(), heap_.end(), IsBetter());
    std::ranges::move(heap_, std::back_inserter(sorted_));
    heap_.clear();
  }

  const uint64_t limit_;
  GroupKeys order_;
  std::vector<bool> is_descending_;
  // With these, the limit is for each partition. The rows of a partition arrive together.
  GroupKeys partitions_;
  std::string partition_;
  const std::vector<Type> types_;
  uint64_t arrivals_ = 0;
  std::vector<Entry> heap_;
  // Of the partitions that have ended.
  std::vector<Entry> sorted_;
  // The columns of all entries, by arrival.
  absl::flat_hash_map<uint64_t, Values> rows_;
  size_t bytes_ = 0;
};

}  // namespace

Operator::Made MakeTopN(const tipb::TopN& message, Translator& translator) {
  ASSIGN_OR_RETURN(GroupKeys order, GroupKeys::Make(message.order_by(), translator));
  ASSIGN_OR_RETURN(GroupKeys partitions, GroupKeys::Make(message.partition_by(), translator));
  return std::make_unique<TopN>(message, std::move(order), std::move(partitions),
                                translator.input());
}

}  // namespace flotilla::store::tidb
