// The comparison operators, IN and IS NULL, for each kind of value.
#include <algorithm>
#include <functional>

#include "store/tidb/expr/function.h"

namespace flotilla::store::tidb {
namespace {

// Integers with equal bits differ if only one of them is unsigned.
template <typename T>
int CompareWith(const Call& call, const T& first, size_t i, const T& other) {
  if constexpr (std::is_same_v<T, int64_t>) {
    const Int128 a = Widen(first, call.TypeOf(0).is_unsigned());
    const Int128 b = Widen(other, call.TypeOf(i).is_unsigned());
    return static_cast<int>(a > b) - static_cast<int>(a < b);
  } else {
    return CompareAs(call.type(), first, other);
  }
}

template <typename T, typename Relation>
bool Holds(Call& call, const T& a, const T& b) {
  return Relation()(CompareWith(call, a, 1, b), 0);
}

template <typename T>
bool IsSame(Call& call, std::optional<T> a, std::optional<T> b) {
  return a.has_value() && b.has_value() ? CompareWith(call, *a, 1, *b) == 0
                                        : a.has_value() == b.has_value();
}

template <typename T>
bool IsNull(Call&, std::optional<T> value) {
  return !value.has_value();
}

// The list of an IN. Its constants are sorted once, because there may be many thousands.
template <typename T>
class InList {
 public:
  void Prepare(const Call& call) {
    if (std::exchange(is_prepared_, true)) return;
    for (size_t i = 1; i < call.argument_count(); ++i) {
      if (!call.argument(i).is_constant()) {
        others_.push_back(i);
      } else if (const std::optional<T> value = call.Evaluate(i, {}).template Get<T>(0); !value) {
        has_null_ = true;
      } else if (MayEqual(call, i, *value)) {
        constants_.push_back(*value);
      }
    }
    // The order of JSON numbers is not strict, and only a stable sort stays within bounds then.
    std::stable_sort(constants_.begin(), constants_.end(), Order(call));
  }

  bool HasConstant(const Call& call, const T& value) const {
    return std::binary_search(constants_.begin(), constants_.end(), value, Order(call));
  }
  bool has_null() const { return has_null_; }
  // The positions of the arguments that are not constant.
  const std::vector<size_t>& others() const { return others_; }

 private:
  static bool MayEqual(const Call& call, size_t i, const T& value) {
    if constexpr (std::is_same_v<T, int64_t>) return CompareWith(call, value, i, value) == 0;
    return true;
  }
  static auto Order(const Call& call) {
    return [&call](const T& a, const T& b) { return CompareWith(call, a, 0, b) < 0; };
  }

  bool is_prepared_ = false;
  bool has_null_ = false;
  std::vector<T> constants_;
  std::vector<size_t> others_;
};

template <typename T>
void In(Call& call, Rows rows, Column& result) {
  InList<T>& list = call.State<InList<T>>();
  list.Prepare(call);
  const Column& values = call.Evaluate(0, rows);
  std::vector<uint32_t> open;
  for (const uint32_t row : rows) {
    if (values.IsNull(row)) continue;
    if (list.HasConstant(call, values.At<T>(row))) {
      result.Set<int64_t>(row, 1);
    } else {
      open.push_back(row);
    }
  }
  std::vector<bool> met_null(rows.back() + 1, list.has_null());
  for (const size_t i : list.others()) {
    const Column& others = call.Evaluate(i, open);
    std::erase_if(open, [&](uint32_t row) {
      if (others.IsNull(row)) {
        met_null[row] = true;
        return false;
      }
      if (CompareWith(call, values.At<T>(row), i, others.At<T>(row)) != 0) return false;
      result.Set<int64_t>(row, 1);
      return true;
    });
  }
  for (const uint32_t row : open) {
    if (!met_null[row]) result.Set<int64_t>(row, 0);
  }
}

}  // namespace

void AddComparisons(FunctionTable& table) {
  ForEachKind([&]<typename T>(const std::string& kind) {
    table.Add("LT" + kind, PerRow<Holds<T, std::less<>>, Evaluation::kOfAll>());
    table.Add("LE" + kind, PerRow<Holds<T, std::less_equal<>>, Evaluation::kOfAll>());
    table.Add("GT" + kind, PerRow<Holds<T, std::greater<>>, Evaluation::kOfAll>());
    table.Add("GE" + kind, PerRow<Holds<T, std::greater_equal<>>, Evaluation::kOfAll>());
    table.Add("EQ" + kind, PerRow<Holds<T, std::equal_to<>>, Evaluation::kOfAll>());
    table.Add("NE" + kind, PerRow<Holds<T, std::not_equal_to<>>, Evaluation::kOfAll>());
    table.Add("NullEQ" + kind, PerRow<IsSame<T>>());
    table.Add(kind + "IsNull", PerRow<IsNull<T>>());
    table.Add("In" + kind, {In<T>, Kind::kInt, {kKindOf<T>, kKindOf<T>}, 1, 1});
  });
}

}  // namespace flotilla::store::tidb
