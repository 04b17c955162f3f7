// Arithmetic, comparisons and logic, and the forms of times that they pass on.
#include <gtest/gtest.h>

#include <tuple>

#include "tests/store/tidb/evaluation.h"

namespace flotilla::store::tidb {
namespace {

struct Case {
  const char* signature;
  std::vector<Argument> arguments;
  std::string expected;
  std::optional<Type> type = std::nullopt;
};

void Check(const std::vector<Case>& cases) {
  for (const auto& [signature, arguments, expected, type] : cases) {
    EXPECT_EQ(Evaluate(signature, arguments, type), expected) << signature;
  }
}

Type Unsigned() { return {.code = TypeCode::kLongLong, .flags = Type::kUnsigned}; }

std::string OutOfRange(const std::string& type, const std::string& expression) {
  return "error 1690: " + type + " value is out of range in '" + expression + "'";
}

Argument Unknown() { return Null(Kind::kInt); }
Argument Failing() { return Apply("AbsInt", {Int(INT64_MIN)}); }

// One column of integers.
class Numbers final : public Batch {
 public:
  explicit Numbers(const std::vector<std::optional<int64_t>>& values) {
    size = values.size();
    column_.Reset(Kind::kInt, size);
    for (uint32_t row = 0; row < size; ++row) {
      rows.push_back(row);
      if (values[row].has_value()) column_.Set(row, *values[row]);
    }
  }
  const Column& column(size_t) override { return column_; }

  static Argument Reference() {
    return [] { return Expression::OfColumn(0, Type::Of(Kind::kInt)); };
  }

  // The results, and the count of warnings.
  std::string Apply(std::string_view signature, std::vector<Argument> arguments) {
    const auto call = tidb::Apply(signature, std::move(arguments))();
    Context context({.flags = kSelectFlags});
    const Column& result = call->Evaluate(context, *this, rows);
    std::string text;
    for (const uint32_t row : rows) {
      text += (result.IsNull(row) ? "NULL" : std::to_string(result.At<int64_t>(row))) + " ";
    }
    return text + "warnings " + std::to_string(context.warning_count());
  }

 private:
  Column column_;
};

TEST(OperatorsTest, IntegersFitTheRangeOfTheirSignedness) {
  const std::string max = "9223372036854775807";
  const std::string min = "-9223372036854775808";
  Check({
      {"PlusInt", {Int(INT64_MAX), Int(INT64_MIN)}, "-1"},
      {"PlusInt", {Int(INT64_MAX), Int(1)}, OutOfRange("BIGINT", "(" + max + " + 1)")},
      {"PlusInt", {Int(-1), Uint(UINT64_MAX)}, "18446744073709551614", Unsigned()},
      {"PlusInt", {Uint(1), Int(-2)}, OutOfRange("BIGINT UNSIGNED", "(1 + -2)"), Unsigned()},
      {"PlusInt", {Int(1), Unknown()}, "NULL"},
      {"MinusInt", {Uint(1), Int(2)}, OutOfRange("BIGINT UNSIGNED", "(1 - 2)"), Unsigned()},
      {"MinusInt", {Uint(1), Int(2)}, "-1"},
      {"MinusInt", {Int(-2), Int(INT64_MAX)}, OutOfRange("BIGINT", "(-2 - " + max + ")")},
      {"MultiplyInt", {Int(-1), Int(INT64_MIN)}, OutOfRange("BIGINT", "(-1 * " + min + ")")},
      {"MultiplyInt", {Int(INT64_MIN / 2), Int(2)}, min},
      {"MultiplyIntUnsigned", {Uint(2), Int(INT64_MAX)}, "18446744073709551614", Unsigned()},
      {"MultiplyIntUnsigned", {Uint(2), Int(-1)}, OutOfRange("BIGINT UNSIGNED", "(2 * -1)")},
      {"ModIntSignedSigned", {Int(INT64_MIN), Int(-1)}, "0"},
      {"ModIntSignedUnsigned", {Int(-7), Uint(UINT64_MAX)}, "-7"},
      {"ModIntUnsignedSigned", {Uint(UINT64_MAX), Int(-10)}, "5"},
      {"ModIntUnsignedUnsigned", {Uint(7), Uint(UINT64_MAX)}, "7"},
      {"UnaryMinusInt", {Uint(uint64_t{1} << 63)}, min},
      {"UnaryMinusInt", {Int(INT64_MIN)}, OutOfRange("BIGINT", "-" + min)},
      {"AbsInt", {Int(-3)}, "3"},
      {"AbsInt", {Int(INT64_MIN)}, OutOfRange("BIGINT", "abs(" + min + ")")},
      {"AbsUInt", {Uint(UINT64_MAX)}, "18446744073709551615", Unsigned()},
  });
}

TEST(OperatorsTest, DoublesAndDecimalsReportWhatTheyCannotHold) {
  const std::string wide(65, '9');
  const std::string fine = "0." + std::string(30, '1');
  Check({
      {"PlusReal", {Real(1e308), Real(1e308)}, OutOfRange("DOUBLE", "(1e+308 + 1e+308)")},
      {"MinusReal", {Real(0.5), Real(2)}, "-1.5"},
      {"MultiplyReal", {Real(1e308), Real(-2)}, OutOfRange("DOUBLE", "(1e+308 * -2)")},
      {"DivideReal", {Real(1), Real(8)}, "0.125"},
      {"ModReal", {Real(-5.5), Real(2)}, "-1.5"},
      {"UnaryMinusReal", {Real(0)}, "-0"},
      {"AbsReal", {Real(-0.5)}, "0.5"},
      {"PlusDecimal", {Dec("1.10"), Dec("-3")}, "-1.90"},
      {"PlusDecimal",
       {Dec(wide), Dec(fine)},
       "error 1265: Data truncated for column '%s' at row %d"},
      {"MinusDecimal", {Dec("1.5"), Dec("1.50")}, "0.00"},
      {"MultiplyDecimal", {Dec("1.5"), Dec("-0.20")}, "-0.300"},
      {"MultiplyDecimal",
       {Dec(wide), Dec(wide)},
       OutOfRange("DECIMAL", "(" + wide + " * " + wide + ")")},
      {"DivideDecimal", {Dec("1.0"), Dec("3")}, "0.33333"},
      {"DivideDecimal", {Dec("0"), Dec("-3")}, "0.0000"},
      {"ModDecimal", {Dec("-5.5"), Dec("2")}, "-1.5"},
      {"UnaryMinusDecimal", {Dec("0.0")}, "0.0"},
      {"AbsDecimal", {Dec("-0.10")}, "0.10"},
  });
}

TEST(OperatorsTest, DivisionByZeroWarnsInReadsAndFailsInStrictWrites) {
  const std::pair<const char*, Argument> zeros[] = {
      {"DivideReal", Real(0)},  {"ModReal", Real(-0.0)},        {"DivideDecimal", Dec("0.0")},
      {"ModDecimal", Dec("0")}, {"ModIntSignedSigned", Int(0)},
  };
  for (const auto& [name, zero] : zeros) {
    const auto with = [name = name, zero = zero](uint64_t flags) {
      return Evaluate(name, {zero, zero}, std::nullopt, {.flags = flags});
    };
    EXPECT_EQ(with(kSelectFlags), "NULL, warning 1365: Division by 0");
    EXPECT_EQ(with(Context::kInUpdateOrDelete), "error 1365: Division by 0");
    EXPECT_EQ(with(Context::kInInsert | Context::kDivisionByZeroWarns), with(kSelectFlags));
  }
  Check({{"ModIntSignedSigned", {Unknown(), Int(0)}, "NULL, warning 1365: Division by 0"},
         {"ModReal", {Null(Kind::kReal), Real(0)}, "NULL, warning 1365: Division by 0"},
         {"ModDecimal", {Null(Kind::kDecimal), Dec("0")}, "NULL"}});
}

TEST(OperatorsTest, EachKindIsOrdered) {
  const std::tuple<Kind, Argument, Argument> pairs[] = {
      {Kind::kInt, Int(-1), Uint(UINT64_MAX)},
      {Kind::kReal, Real(-0.5), Real(0.25)},
      {Kind::kDecimal, Dec("9.99"), Dec("10")},
      {Kind::kString, Text("B"), Text("a")},
      {Kind::kTime, Constant(Time({2020, 1, 1, 0, 0, 0, 1}, TypeCode::kDatetime, 6)),
       Constant(Time({2020, 1, 2}, TypeCode::kDate, 0))},
      {Kind::kDuration, Constant(Duration{-1000, 6}), Constant(Duration{0, 0})},
      {Kind::kJson, Constant(Json{"\4\2"}), Constant(Json{"\4\1"})},
  };
  // The results for less, equal, greater and null.
  const char* const relations[][2] = {{"LT", "100NULL"}, {"LE", "110NULL"}, {"GT", "001NULL"},
                                      {"GE", "011NULL"}, {"EQ", "010NULL"}, {"NE", "101NULL"},
                                      {"In", "010NULL"}, {"NullEQ", "0100"}};
  for (const auto& [kind, low, high] : pairs) {
    for (const auto& [relation, expected] : relations) {
      const std::string name = relation + NameOf(kind);
      EXPECT_EQ(Evaluate(name, {low, high}) + Evaluate(name, {low, low}) +
                    Evaluate(name, {high, low}) + Evaluate(name, {low, Null(kind)}),
                expected)
          << name;
    }
    EXPECT_EQ(Evaluate("NullEQ" + NameOf(kind), {Null(kind), Null(kind)}), "1");
    EXPECT_EQ(Evaluate(NameOf(kind) + "IsNull", {low}), "0");
    EXPECT_EQ(Evaluate(NameOf(kind) + "IsNull", {Null(kind)}), "1");
  }
}

TEST(OperatorsTest, InRespectsSignednessCollationAndNull) {
  const Type general_ci = {.code = TypeCode::kLongLong, .collation = Collation::Find(-45)};
  Check({
      {"InInt", {Uint(UINT64_MAX), Int(-1), Int(3)}, "0"},
      {"InInt", {Int(-1), Apply("AbsUInt", {Uint(UINT64_MAX)}, Unsigned())}, "0"},
      {"InInt", {Uint(UINT64_MAX), Int(3), Uint(UINT64_MAX), Int(1), Uint(2)}, "1"},
      {"InInt", {Int(3), Unknown(), Uint(3)}, "1"},
      {"InInt", {Int(3), Int(4), Apply("AbsInt", {Unknown()})}, "NULL"},
      {"InString", {Text("a"), Text("B"), Text("A "), Text("c")}, "1", general_ci},
      {"EQString", {Text("a", -45), Text("A", -45)}, "0"},
  });
  const Argument n = Numbers::Reference();
  EXPECT_EQ(
      Numbers({-2, 5, {}, 0, 7}).Apply("InInt", {n, Int(7), Apply("UnaryMinusInt", {n}), Int(-2)}),
      "1 0 NULL 1 1 warnings 0");
}

TEST(OperatorsTest, LogicHasThreeValues) {
  const Argument truths[] = {Int(0), Int(2), Unknown()};
  const char* const tables[][2] = {
      {"LogicalAnd", "00001N0NN"}, {"LogicalOr", "01N111N1N"}, {"LogicalXor", "01N10NNNN"}};
  for (const auto& [name, expected] : tables) {
    std::string results;
    for (const Argument& a : truths) {
      for (const Argument& b : truths) results += Evaluate(name, {a, b})[0];
    }
    EXPECT_EQ(results, expected) << name;
  }
  Check({
      {"RealIsTrue", {Real(0.4)}, "1"},
      {"DecimalIsFalse", {Dec("0.4")}, "0"},
      {"UnaryNotDecimal", {Dec("0.0")}, "1"},
      {"UnaryNotJSON", {Constant(Json{"\4\2"})}, "0"},
      {"IntIsFalse", {Unknown()}, "0"},
      {"IntIsTrueWithNull", {Unknown()}, "NULL"},
      {"BitAndSig", {Int(-2), Int(7)}, "6"},
      {"BitOrSig", {Int(5), Int(3)}, "7"},
      {"BitXorSig", {Int(5), Int(3)}, "6"},
      {"BitNegSig", {Int(0)}, "18446744073709551615", Unsigned()},
      {"LeftShift", {Int(1), Int(63)}, "9223372036854775808", Unsigned()},
      {"LeftShift", {Int(1), Int(64)}, "0"},
      {"RightShift", {Int(-1), Int(63)}, "1"},
      {"RightShift", {Int(1), Int(-1)}, "0"},
  });
}

TEST(OperatorsTest, SkippedArgumentsRaiseNothing) {
  Check({
      {"LogicalAnd", {Int(0), Failing()}, "0"},
      {"LogicalOr", {Int(1), Failing()}, "1"},
      {"LogicalOr", {Unknown(), Failing()}, OutOfRange("BIGINT", "abs(-9223372036854775808)")},
      {"IfInt", {Int(1), Int(2), Failing()}, "2"},
      {"IfInt", {Unknown(), Failing(), Int(3)}, "3"},
      {"IfNullInt", {Int(1), Failing()}, "1"},
      {"CoalesceInt", {Unknown(), Int(2), Failing()}, "2"},
      {"CaseWhenInt", {Int(0), Failing(), Int(1), Unknown(), Failing(), Int(1), Int(1)}, "NULL"},
      {"CaseWhenString", {Int(0), Text("a")}, "NULL"},
      {"CaseWhenString", {Int(0), Text("a"), Text("b")}, "b"},
  });
  const Argument n = Numbers::Reference();
  const Argument rest = Apply("ModIntSignedSigned", {Int(7), n});
  Numbers numbers({0, 4, {}, 0, 7});
  EXPECT_EQ(numbers.Apply("IfInt", {n, rest, Int(-1)}), "-1 3 -1 -1 0 warnings 0");
  EXPECT_EQ(numbers.Apply("LogicalAnd", {n, rest}), "0 1 NULL 0 0 warnings 0");
  EXPECT_EQ(numbers.Apply("LogicalOr", {n, rest}), "NULL 1 NULL NULL 1 warnings 2");
}

TEST(OperatorsTest, CoalesceShowsTimesWithItsOwnPrecision) {
  const Argument time = Constant(Time({2020, 1, 2, 3, 4, 5}, TypeCode::kDatetime, 0));
  const Type precise = {.code = TypeCode::kDatetime, .scale = 2};
  Check({{"CoalesceTime", {time}, "2020-01-02 03:04:05.00", precise},
         {"IfNullTime", {time, time}, "2020-01-02 03:04:05", precise}});
}

TEST(TimeFormsTest, PackedTimesKeepInvalidDates) {
  const std::pair<Time, const char*> cases[] = {
      {Time({}, TypeCode::kTimestamp, 0), "0000-00-00 00:00:00"},
      {Time({2021, 2, 31}, TypeCode::kDate, 6), "2021-02-31"},
      {Time({9999, 12, 0, 23, 59, 59, 999'999}, TypeCode::kDatetime, 4),
       "9999-12-00 23:59:59.9999"},
  };
  for (const auto& [time, text] : cases) {
    EXPECT_EQ(ToString(time), text);
    EXPECT_EQ(Time::FromPacked(time.ToPacked(), time.code(), time.precision()).bits(), time.bits());
  }
  EXPECT_EQ(Time({1, 2, 3, 4, 5, 6, 7}, TypeCode::kDatetime, 6).ToPacked(), 0x3'c641'4600'0007);
  EXPECT_EQ(ToString(Duration{-3'020'399'500'000'000, 1}), "-838:59:59.5");
}

TEST(TimeFormsTest, ZonesShiftOnlyValidDates) {
  absl::TimeZone berlin;
  absl::TimeZone new_york;
  ASSERT_TRUE(absl::LoadTimeZone("Europe/Berlin", &berlin));
  ASSERT_TRUE(absl::LoadTimeZone("America/New_York", &new_york));
  // The last two are in the hour that occurs twice.
  const std::tuple<Time::Fields, absl::TimeZone, const char*> cases[] = {
      {{2021, 1, 1, 0, 30, 0, 500'000}, berlin, "2020-12-31 23:30:00.5"},
      {{}, berlin, "0000-00-00 00:00:00.0"},
      {{2021, 2, 30}, berlin, "2021-02-30 00:00:00.0"},
      {{2021, 10, 31, 2, 30}, berlin, "2021-10-31 01:30:00.0"},
      {{2021, 11, 7, 1, 30}, new_york, "2021-11-07 05:30:00.0"},
  };
  for (const auto& [fields, zone, utc] : cases) {
    EXPECT_EQ(ToString(Time(fields, TypeCode::kTimestamp, 1).Convert(zone, absl::UTCTimeZone())),
              utc);
  }
}

}  // namespace
}  // namespace flotilla::store::tidb
