// The casts to numbers, strings and JSON.
#include <gtest/gtest.h>

#include <cmath>
#include <random>

#include "store/tidb/value/number_text.h"
#include "tests/store/tidb/cast_cases.h"

namespace flotilla::store::tidb {
namespace {

using namespace std::string_literals;

Type Unsigned(Kind kind) {
  Type type = Type::Of(kind);
  type.flags = Type::kUnsigned;
  return type;
}

Type DecimalType(int length, int scale) {
  return {.code = TypeCode::kDecimal, .length = length, .scale = scale};
}

Type StringType(TypeCode code, int length, int collation = -46) {
  Type type = TextType(collation);
  type.code = code;
  type.length = length;
  return type;
}

std::string Overflow(const std::string& value) {
  return ", warning 1690: constant " + value + " overflows bigint";
}

TEST(Casts, EachKindHasACastToEach) {
  ForEachKind([]<typename Source>(const std::string& source) {
    ForEachKind([&]<typename Target>(const std::string& target) {
      const std::string name = "Cast" + source + "As" + target;
      EXPECT_EQ(FunctionTable::All().at(name).result, kKindOf<Target>);
      EXPECT_EQ(FunctionTable::All().at(name).arguments, std::vector{kKindOf<Source>});
      EXPECT_EQ(Evaluate(name, {Null(kKindOf<Source>)}), "NULL");
    });
  });
}

TEST(Casts, ToSigned) {
  ExpectCasts(
      Type::Of(Kind::kInt),
      {{Uint(UINT64_MAX), "-1"},
       {Real(2.5), "2"},
       {Real(-3.5), "-4"},
       {Real(0x1p63), "9223372036854775807"},
       {Real(1e19), "9223372036854775807" + Overflow("1e+19")},
       {Real(-1e19), "-9223372036854775808" + Overflow("-1e+19")},
       {Real(NAN), "-9223372036854775808" + Overflow("NaN")},
       {Dec("2.5"), "3"},
       {Dec("-2.5"), "-3"},
       {Dec("9223372036854775807.5"),
        "9223372036854775807" + Truncation("DECIMAL", "9223372036854775807.5")},
       {Dec("-" + std::string(60, '9')),
        "-9223372036854775808" + Truncation("DECIMAL", "-" + std::string(60, '9'))},
       {Text("\u3000 +12\t"), "12"},
       {Text("1.9"), "1" + Truncation("INTEGER", "1.9")},
       {Text(""), "0" + Truncation("INTEGER", "")},
       {Text("-"), "0" + Truncation("INTEGER", "-")},
       {Text("-9223372036854775808"), "-9223372036854775808"},
       {Text("-9223372036854775809"),
        "-9223372036854775808" + Truncation("INTEGER", "-9223372036854775809")},
       {Text("18446744073709551616"), "-1" + Truncation("INTEGER", "18446744073709551616")},
       {Text("18446744073709551615"),
        "-1, warning 8030: Cast to signed converted positive out-of-range integer to it's negative "
        "complement"},
       {Day(2024, 2, 29), "20240229"},
       {Datetime({2023, 12, 31, 23, 59, 59, 500'000}, 1), "20240101000000"},
       {Datetime({2023, 0, 0, 23, 59, 59, 500'000}, 1),
        "error 1292: Incorrect time value: '2023-00-00 23:59:59.5'"},
       {Span({false, 1, 59, 59, 500'000}, 1), "20000"},
       {Span({true, 0, 0, 1, 500'000}, 1), "-1"},
       {JsonText("true"), "1"},
       {JsonText("2.5"), "2"},
       {JsonText("\"2.5\""), "3"},
       {JsonText("\"-99.5e-1x\""), "-10" + Truncation("DOUBLE", "-99.5e-1x")},
       {JsonText("\"12e3\""), "12000"},
       {JsonText("\"1e99\""), "1, warning 1690: BIGINT value is out of range in '1e99'"},
       {JsonText("\"1e9999999999999999999\""),
        "0, warning 1690: BIGINT value is out of range in '1e9999999999999999999'"},
       {JsonText("\"+9999999999999999999\""),
        "9223372036854775807, warning 1690: BIGINT value is out of range in "
        "'+9999999999999999999'"},
       {JsonText("null"), "0" + Truncation("INTEGER", "null")},
       {JsonText("[1]"), "0" + Truncation("INTEGER", "[1]")},
       {JsonText("9223372036854775808"), "9223372036854775807" + Overflow("9223372036854775808")}});
}

TEST(Casts, ToUnsigned) {
  ExpectCasts(
      Unsigned(Kind::kInt),
      {{Int(-1), "18446744073709551615"},
       {Real(-0.4), "0"},
       {Real(-1), "18446744073709551615" + Overflow("-1")},
       {Real(1e19), "10000000000000000000"},
       {Real(0x1p64), "18446744073709551615" + Overflow("1.8446744073709552e+19")},
       {Dec("-1"), "0" + Truncation("DECIMAL", "-1")},
       {Dec("18446744073709551615"), "18446744073709551615"},
       {Text("-1"),
        "18446744073709551615, warning 8031: Cast to unsigned converted negative integer "
        "to it's positive complement"},
       {JsonText("-1"), "18446744073709551615"},
       {JsonText("\"-1\""), "0, warning 1690: BIGINT UNSIGNED value is out of range in '-1'"}});
}

TEST(Casts, FlagsDecideBetweenErrorWarningAndSilence) {
  ExpectCasts(Type::Of(Kind::kInt),
              {{Text("1x"), "error 1292: Truncated incorrect INTEGER value: '1x'"},
               {Text("+99999999999999999999x"),
                "error 1690: BIGINT UNSIGNED value is out of range in '99999999999999999999'"},
               {Real(1e19), "error 1690: constant 1e+19 overflows bigint"},
               {JsonText("\"1x\""), "error 1292: Truncated incorrect DOUBLE value: '1x'"}},
              Strict());
  ExpectCasts(Type::Of(Kind::kInt), {{Text("1x"), "1"}}, {.flags = Context::kIgnoreTruncation});
  ExpectCasts(Unsigned(Kind::kInt),
              {{Real(-1), "0" + Overflow("-1")}, {JsonText("-1"), "0" + Overflow("-1")}},
              {.flags = Context::kInInsert | Context::kOverflowWarns});
  ExpectCasts(DecimalType(3, 1),
              {{Int(100), "error 1690: DECIMAL value is out of range in '(3, 1)'"},
               {Dec("1.25"), "1.3" + Truncation("DECIMAL", "1.25")}},
              Strict());
}

TEST(Casts, NegativeValuesBecomeZeroInAnUnsignedUnion) {
  for (const Kind kind : {Kind::kInt, Kind::kReal, Kind::kDecimal}) {
    for (const Argument& source : {Int(-5), Real(-5), Dec("-5"), Text(" -5")}) {
      const auto entry =
          FunctionTable::All().find("Cast" + NameOf(source()->kind()) + "As" + NameOf(kind));
      const Argument in_union = [&] {
        std::vector<std::unique_ptr<Expression>> arguments;
        arguments.push_back(source());
        return Expression::OfCall(entry->first, &entry->second, std::move(arguments),
                                  Unsigned(kind), /*is_in_union=*/true);
      };
      ExpectCasts(TextType(), {{in_union, "0"}});
    }
  }
}

// The truth of a string is that of its double, so 0.4 must not pass through an integer.
TEST(Casts, ToDouble) {
  ExpectCasts(Type::Of(Kind::kReal),
              {{Text("0.4"), "0.4"},
               {Dec("0.4"), "0.4"},
               {JsonText("\"0.4\""), "0.4"},
               {Int(-3), "-3"},
               {Uint(UINT64_MAX), "1.8446744073709552e+19"},
               {Text(""), "0"},
               {Text(" +.5e1 "), "5"},
               {Text("1.e2"), "100"},
               {Text("1.5\0\0x"s), "1.5"},
               {Text("1e"), "1" + Truncation("DOUBLE", "1e")},
               {Text("0x10"), "0" + Truncation("DOUBLE", "0x10")},
               {Text("inf"), "0" + Truncation("DOUBLE", "inf")},
               {Text("1e-400"), "0"},
               {Text("-1e400"), "-1.7976931348623157e+308" + Truncation("DOUBLE", "-1e400")},
               {Datetime({2024, 2, 29, 1, 2, 3, 500'000}, 1), "20240229010203.5"},
               {Span({true, 838, 59, 58, 250'000}, 2), "-8385958.25"},
               {JsonText("\"\""), "0" + Truncation("DOUBLE", "")},
               {JsonText("{}"), "0" + Truncation("FLOAT", "{}")}});
  ExpectCasts({.code = TypeCode::kDouble, .length = 4, .scale = 2},
              {{Text("1.006"), "1.01"},
               {Text("100"), "99.99, warning 1690: DOUBLE value is out of range in ''"}});
  ExpectCasts({.code = TypeCode::kFloat},
              {{Text("1e39"), "error 1690: constant 1e+39 overflows float"}});
}

TEST(Casts, DecimalsBecomeTheNearestDouble) {
  std::mt19937_64 random(37);
  for (int i = 0; i < 5000; ++i) {
    const uint64_t digits = random();
    const std::string text = std::to_string(digits >> random() % 64);
    const Decimal value =
        Decimal::FromDigits(i % 2 == 0, text, static_cast<int64_t>(random() % 25)).value;
    ASSERT_EQ(value.ToDouble(), std::stod(ToString(value))) << ToString(value);
  }
}

TEST(Casts, ToDecimal) {
  ExpectCasts(
      Type::Of(Kind::kDecimal),
      {{Int(INT64_MIN), "-9223372036854775808"},
       {Uint(UINT64_MAX), "18446744073709551615"},
       {Real(0.1), "0.1"},
       {Real(1e23), "100000000000000000000000"},
       {Real(1e-100), "0"},
       {Real(1e100), std::string(81, '9') + Truncation("DECIMAL", "1e+100")},
       {Text(" -1.50 "), "-1.50"},
       {Text("1.50e1"), "15"},
       {Text("15e-3"), "0.015"},
       {Text("1.5x"), "1.5" + Truncation("DECIMAL", "1.5x")},
       {Text("-x"), "0" + Truncation("DECIMAL", "x")},
       {Text("1e99999999999999999999"), "0, warning 8029: Bad Number"},
       {Text("15e-82"), "0." + std::string(80, '0') + "2" + Truncation("DECIMAL", "15e-82")},
       {Datetime({2024, 2, 29, 1, 2, 3, 4}, 6), "20240229010203.000004"},
       {Span({true, 0, 0, 0, 120'000}, 3), "-0.120"},
       {JsonText("1.25"), "1.25"},
       {JsonText("\"1e2\""), "100"},
       {JsonText("[]"), "0" + Truncation("DECIMAL", "[]")}});
  const std::string overflow = ", warning 1690: DECIMAL value is out of range in '(5, 2)'";
  ExpectCasts(DecimalType(5, 2), {{Int(0), "0.00"},
                                  {Dec("1.500"), "1.50"},
                                  {Dec("-1.005"), "-1.01" + Truncation("DECIMAL", "-1.005")},
                                  {Dec("-0.001"), "0.00" + Truncation("DECIMAL", "-0.001")},
                                  {Dec("999.995"), "999.99" + overflow},
                                  {Int(-1000), "-999.99" + overflow}});
  ExpectCasts(Unsigned(Kind::kDecimal), {{Dec("-1.5"), "0"}});
  ExpectCasts(DecimalType(1, 2),
              {{Int(0),
                "error 1427: For float(M,D), double(M,D) or decimal(M,D), M must be >= D (column "
                "'')."}});
}

TEST(Casts, AQuotientShowsTheScaleOfItsCast) {
  const Argument third = Apply("DivideDecimal", {Dec("1"), Dec("3")});
  ExpectCasts(DecimalType(20, 9), {{third, "0.333333333"}});
  ExpectCasts(DecimalType(20, 6), {{third, "0.333333" + Truncation("DECIMAL", "0.3333")},
                                   {Apply("DivideDecimal", {Dec("0"), Dec("3")}), "0.000000"}});
}

TEST(Casts, HugeTextsAndExponentsCostLittle) {
  const std::string zeros(1 << 20, '0');
  const Context::Settings quiet = {.flags = Context::kIgnoreTruncation};
  ExpectCasts(Type::Of(Kind::kInt),
              {{Text(zeros + "7"), "7"}, {JsonText("\"1e-9999999999\""), "0"}}, quiet);
  ExpectCasts(Type::Of(Kind::kReal),
              {{Text("0." + zeros + "1"), "0"},
               {Text("1" + zeros), "1.7976931348623157e+308"},
               {Text("1e-" + std::string(100, '9')), "0"}},
              quiet);
  ExpectCasts(Type::Of(Kind::kDecimal),
              {{Text("1e1000000000"), std::string(81, '9')},
               {Text("1e-1000000000"), "0"},
               {Text("1." + zeros), "1." + std::string(72, '0')}},
              quiet);
  ExpectCasts(DecimalType(INT32_MAX, INT32_MIN), {{Int(0), "0"}});
}

TEST(Casts, ToString) {
  ExpectCasts(TextType(), {{Uint(UINT64_MAX), "18446744073709551615"},
                           {Constant(int64_t{0}, {.code = TypeCode::kYear}), "0000"},
                           {Dec("-0.50"), "-0.50"},
                           {Datetime({2024, 2, 29, 1, 2, 3, 400}, 4), "2024-02-29 01:02:03.0004"},
                           {Day(2023, 2, 31), "2023-02-31"},
                           {Span({true, 100, 0, 1}), "-100:00:01"},
                           {JsonText("{\"a\":[1,\"b\"]}"), "{\"a\": [1, \"b\"]}"}});
}

TEST(Casts, DoublesBecomeTheirShortestDigitsWithoutAnExponent) {
  ExpectCasts(TextType(), {{Real(0.1 + 0.2), "0.30000000000000004"},
                           {Real(1e23), "100000000000000000000000"},
                           {Real(-1.5e-7), "-0.00000015"},
                           {Real(-0.0), "-0"},
                           {Real(5e-324), "0." + std::string(323, '0') + "5"},
                           {Real(0.1F), "0.10000000149011612"},
                           {Constant(double{0.1F}, {.code = TypeCode::kFloat}), "0.1"},
                           {Constant(1e300, {.code = TypeCode::kFloat}), "+Inf"}});
  EXPECT_EQ(QuoteReal(999'999.5), "999999.5");
  EXPECT_EQ(QuoteReal(1e6), "1e+06");
}

TEST(Casts, StringsAreCutAndPadded) {
  const std::string too_long = ", warning 1406: Data Too Long, field len ";
  ExpectCasts(StringType(TypeCode::kVarString, 2),
              {{Text("äö"), "äö"},
               {Text("äöü"), "äö" + too_long + "2, data len 3"},
               {Text("\xff\xfe!"), "\xff\xfe" + too_long + "2, data len 3"},
               {Int(1234), "12" + too_long + "2, data len 4"}});
  ExpectCasts(StringType(TypeCode::kChar, 2), {{Text("ab \n"), "ab"}});
  ExpectCasts(StringType(TypeCode::kVarchar, 2),
              {{Text("ab "), "ab, warning 1265: Data truncated, field len 2, data len 3"}});
  ExpectCasts(StringType(TypeCode::kBlob, 3), {{Text("äö"), "ä" + too_long + "3, data len 4"}});
  ExpectCasts(StringType(TypeCode::kChar, 3, -63),
              {{Int(1), "1\0\0"s},
               {JsonText("1"), "1"},
               {Text("äö"), "ä\xc3" + too_long + "3, data len 4"}});
  ExpectCasts(StringType(TypeCode::kVarString, 0),
              {{Text("a"), "error 1406: Data Too Long, field len 0, data len 1"}}, Strict());
  const std::string oversized =
      "1301: Result of cast_as_binary() was larger than max_allowed_packet (67108864) - truncated";
  const Type huge = StringType(TypeCode::kChar, INT32_MAX, -63);
  ExpectCasts(huge, {{Text("a"), "NULL, warning " + oversized}});
  ExpectCasts(huge, {{Text("a"), "error " + oversized}}, Strict());
}

TEST(Casts, BinaryIsPaddedWhateverCollationTiDbHasDerived) {
  Type type = StringType(TypeCode::kChar, 3);
  type.charset = "binary";
  EXPECT_EQ(Evaluate("CastStringAsString", {Text("a")}, type), std::string("a\0\0", 3));
}

TEST(Casts, InfinityIsNoDecimal) {
  EXPECT_EQ(Evaluate("CastRealAsDecimal", {Real(HUGE_VAL)}),
            "error 1292: Truncated incorrect DECIMAL value: 'Inf'");
}

TEST(Casts, ToJson) {
  const auto binary = [](int length) {
    return Constant(std::string_view("a"), StringType(TypeCode::kChar, length, -63));
  };
  ExpectCasts(
      Type::Of(Kind::kJson),
      {{Int(-1), "-1"},
       {Constant(int64_t{2}, {.code = TypeCode::kLongLong, .flags = Type::kIsBoolean}), "true"},
       {Real(1.5), "1.5"},
       {Dec("1.50"), "1.5"},
       {Text("[1]"), "\"[1]\""},
       {JsonText("[1]"), "[1]"},
       {binary(3), "\"base64:type254:YQAA\""},
       {Day(2024, 2, 29), "\"2024-02-29\""},
       {Datetime({2024, 2, 29, 1, 2, 3}), "\"2024-02-29 01:02:03.000000\""},
       {Span({false, 1, 2, 3}), "\"01:02:03.000000\""}});
  EXPECT_TRUE(Evaluate("CastStringAsJson", {binary(INT32_MAX)}).starts_with("error "));
  EXPECT_TRUE(Evaluate("CastJsonAsJson", {JsonText("[")}).starts_with("error 3140: "));
}

TEST(Casts, JsonKeepsIntegersAboveTheSignedRange) {
  for (const Argument& json :
       {JsonText("18446744073709551615"), Apply("CastIntAsJson", {Uint(UINT64_MAX)})}) {
    for (const Type& type : {Unsigned(Kind::kInt), Type::Of(Kind::kDecimal), TextType()}) {
      ExpectCasts(type, {{json, "18446744073709551615"}});
    }
  }
}

}  // namespace
}  // namespace flotilla::store::tidb
