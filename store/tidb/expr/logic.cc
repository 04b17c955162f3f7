// Truth, bits, and the functions that choose among their arguments. An argument is evaluated only
// for the rows that need it, so that skipped ones raise neither errors nor warnings.

#include "store/tidb/expr/function.h"

namespace flotilla::store::tidb {
namespace {

template <typename T>
bool IsNonZero(const T& value) {
  if constexpr (std::is_same_v<T, Decimal>) {
    return !value.is_zero();
  } else if constexpr (std::is_same_v<T, Json>) {
    return !IsZero(value);
  } else {
    return value != 0;
  }
}

template <typename T, bool kTruth>
bool HasTruth(Call&, const T& value) {
  return IsNonZero(value) == kTruth;
}

template <typename T, bool kTruth>
bool IsKnownToHaveTruth(Call&, std::optional<T> value) {
  return value.has_value() && IsNonZero(*value) == kTruth;
}

// AND is decided by a false argument, and OR by a true one.
template <bool kDeciding>
void Connect(Call& call, Rows rows, Column& result) {
  const auto decides = [](const Column& column, uint32_t row) {
    return !column.IsNull(row) && (column.At<int64_t>(row) != 0) == kDeciding;
  };
  const Column& left = call.Evaluate(0, rows);
  std::vector<uint32_t> open;
  for (const uint32_t row : rows) {
    decides(left, row) ? result.Set<int64_t>(row, kDeciding) : open.push_back(row);
  }
  const Column& right = call.Evaluate(1, open);
  for (const uint32_t row : open) {
    if (decides(right, row)) {
      result.Set<int64_t>(row, kDeciding);
    } else if (!left.IsNull(row) && !right.IsNull(row)) {
      result.Set<int64_t>(row, !kDeciding);
    }
  }
}

bool Xor(Call&, int64_t a, int64_t b) { return (a != 0) != (b != 0); }

template <typename Operation>
int64_t OfBits(Call&, int64_t a, int64_t b) {
  return Operation()(a, b);
}

int64_t Invert(Call&, int64_t bits) { return ~bits; }

uint64_t ShiftLeft(Call&, uint64_t bits, uint64_t count) { return count < 64 ? bits << count : 0; }

uint64_t ShiftRight(Call&, uint64_t bits, uint64_t count) { return count < 64 ? bits >> count : 0; }

template <typename T>
void CopyArgument(Call& call, size_t i, Rows rows, Column& result) {
  const Column& values = call.Evaluate(i, rows);
  for (const uint32_t row : rows) {
    if (!values.IsNull(row)) result.Set(row, values.At<T>(row));
  }
}

// Pairs of a condition and a value, and perhaps a last value for the remaining rows. IF is the
// same.
template <typename T>
void Case(Call& call, Rows rows, Column& result) {
  std::vector<uint32_t> open(rows.begin(), rows.end());
  std::vector<uint32_t> chosen;
  size_t i = 0;
  for (; i + 1 < call.argument_count() && !open.empty(); i += 2) {
    const Column& condition = call.Evaluate(i, open);
    chosen.clear();
    std::erase_if(open, [&](uint32_t row) {
      if (condition.IsNull(row) || condition.At<int64_t>(row) == 0) return false;
      chosen.push_back(row);
      return true;
    });
    CopyArgument<T>(call, i + 1, chosen, result);
  }
  if (i + 1 == call.argument_count()) CopyArgument<T>(call, i, open, result);
}

// COALESCE shows all times with the precision of its own type.
template <typename T, bool kSetsPrecision>
void FirstNotNull(Call& call, Rows rows, Column& result) {
  std::vector<uint32_t> open(rows.begin(), rows.end());
  for (size_t i = 0; i < call.argument_count() && !open.empty(); ++i) {
    CopyArgument<T>(call, i, open, result);
    std::erase_if(open, [&](uint32_t row) { return !result.IsNull(row); });
  }
  if constexpr (kSetsPrecision && (std::is_same_v<T, Time> || std::is_same_v<T, Duration>)) {
    const int precision = std::clamp(call.type().scale, 0, kMaxPrecision);
    for (const uint32_t row : rows) {
      if (result.IsNull(row)) continue;
      const T value = result.At<T>(row);
      if constexpr (std::is_same_v<T, Time>) {
        result.Set(row, Time(value.fields(), value.code(), precision));
      } else {
        result.Set(row, Duration{value.nanoseconds, precision});
      }
    }
  }
}

template <typename T>
void AddTruthOf(FunctionTable& table) {
  const std::string kind = NameOf(kKindOf<T>);
  table.Add(kind + "IsTrue", PerRow<IsKnownToHaveTruth<T, true>>());
  table.Add(kind + "IsFalse", PerRow<IsKnownToHaveTruth<T, false>>());
  table.Add(kind + "IsTrueWithNull", PerRow<HasTruth<T, true>>());
  table.Add(kind + "IsFalseWithNull", PerRow<HasTruth<T, false>>());
  table.Add("UnaryNot" + kind, PerRow<HasTruth<T, false>>());
}

}  // namespace

void AddLogic(FunctionTable& table) {
  AddTruthOf<int64_t>(table);
  AddTruthOf<double>(table);
  AddTruthOf<Decimal>(table);
  table.Add("UnaryNotJSON", PerRow<HasTruth<Json, false>>());
  table.Add("LogicalAnd", {Connect<false>, Kind::kInt, {Kind::kInt, Kind::kInt}});
  table.Add("LogicalOr", {Connect<true>, Kind::kInt, {Kind::kInt, Kind::kInt}});
  table.Add("LogicalXor", PerRow<Xor>());
  table.Add("BitAndSig", PerRow<OfBits<std::bit_and<>>>());
  table.Add("BitOrSig", PerRow<OfBits<std::bit_or<>>>());
  table.Add("BitXorSig", PerRow<OfBits<std::bit_xor<>>>());
  table.Add("BitNegSig", PerRow<Invert>());
  table.Add("LeftShift", PerRow<ShiftLeft>());
  table.Add("RightShift", PerRow<ShiftRight>());
  ForEachKind([&]<typename T>(const std::string& name) {
    constexpr Kind kKind = kKindOf<T>;
    table.Add("If" + name, {Case<T>, kKind, {Kind::kInt, kKind, kKind}});
    table.Add("CaseWhen" + name, {Case<T>, kKind, {Kind::kInt, kKind}, 0, 2, kKind});
    table.Add("IfNull" + name, {FirstNotNull<T, false>, kKind, {kKind, kKind}});
    table.Add("Coalesce" + name, {FirstNotNull<T, true>, kKind, {kKind}, 0, 1});
  });
}

}  // namespace flotilla::store::tidb
