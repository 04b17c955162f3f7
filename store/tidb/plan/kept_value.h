// Values that outlive their batch, and batches made from them.
#ifndef FLOTILLA_STORE_TIDB_PLAN_KEPT_VALUE_H_
#define FLOTILLA_STORE_TIDB_PLAN_KEPT_VALUE_H_

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "store/tidb/value/column.h"
#include "store/tidb/value/context.h"

namespace flotilla::store::tidb {

// The bytes that a value has outside its column.
template <typename T>
size_t LengthOf(const T& value) {
  if constexpr (std::is_same_v<T, std::string_view>) return value.size();
  if constexpr (std::is_same_v<T, Json>) return value.bytes.size();
  return 0;
}

class KeptValue {
 public:
  // Null.
  KeptValue() = default;
  // It is null too if the context has failed.
  KeptValue(Context& context, const Column& column, uint32_t row, Kind kind) {
    if (column.IsNull(row)) return;
    VisitKind(kind, [&]<typename T>() {
      if (context.AllowsCopy(LengthOf(column.At<T>(row)))) Set(column.At<T>(row));
    });
  }

  bool is_null() const { return std::holds_alternative<std::monostate>(value_); }
  size_t bytes() const {
    const auto* const text = std::get_if<std::string>(&value_);
    return sizeof(KeptValue) + (text == nullptr ? 0 : text->size());
  }

  // REQUIRES: it was set to a T. Strings and JSON point into it.
  template <typename T>
  T Get() const {
    if constexpr (std::is_same_v<T, std::string_view> || std::is_same_v<T, Json>) {
      return T{std::string_view(std::get<std::string>(value_))};
    } else {
      return std::get<T>(value_);
    }
  }
  template <typename T>
  void Set(const T& value) {
    if constexpr (std::is_same_v<T, std::string_view>) {
      value_.emplace<std::string>(value);
    } else if constexpr (std::is_same_v<T, Json>) {
      value_.emplace<std::string>(value.bytes);
    } else {
      value_ = value;
    }
  }

 private:
  std::variant<std::monostate, int64_t, double, Decimal, std::string, Time, Duration> value_;
};

// A part of the rows that an operator has collected.
class KeptBatch final : public Batch {
 public:
  using ValueAt = absl::FunctionRef<const KeptValue&(size_t row, size_t column)>;

  // Calls `emit` with batches of all `count` rows.
  static void EmitAll(const std::vector<Type>& types, size_t count, size_t batch_rows,
                      ValueAt value_at, absl::FunctionRef<void(Batch&)> emit) {
    KeptBatch batch;
    batch.columns_.resize(types.size());
    for (size_t first = 0; first < count; first += batch_rows) {
      batch.size = std::min(batch_rows, count - first);
      batch.rows.resize(batch.size);
      std::iota(batch.rows.begin(), batch.rows.end(), 0);
      for (size_t i = 0; i < types.size(); ++i) batch.Fill(i, types[i].kind(), first, value_at);
      emit(batch);
    }
  }

  const Column& column(size_t index) override { return columns_[index]; }

 private:
  void Fill(size_t index, Kind kind, size_t first, ValueAt value_at) {
    Column& column = columns_[index];
    column.Reset(kind, size);
    VisitKind(kind, [&]<typename T>() {
      for (const uint32_t row : rows) {
        const KeptValue& value = value_at(first + row, index);
        if (!value.is_null()) column.Set(row, value.Get<T>());
      }
    });
  }

  std::vector<Column> columns_;
};

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_PLAN_KEPT_VALUE_H_
