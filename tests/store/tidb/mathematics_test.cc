// The mathematical functions.
#include <gtest/gtest.h>

#include <tuple>

#include "tests/store/tidb/evaluation.h"

namespace flotilla::store::tidb {
namespace {

TEST(MathematicsTest, DecimalsBecomeWholeNumbers) {
  // The value, its ceiling, its floor and its nearest integer.
  const char* const cases[][4] = {
      {"2.5", "3", "2", "3"},   {"-2.5", "-2", "-3", "-3"},
      {"-0.4", "0", "-1", "0"}, {"7.000", "7", "7", "7"},
      {"9.9", "10", "9", "10"}, {"0.000000000000000000000000000001", "1", "0", "0"},
  };
  for (const auto& [value, up, down, nearest] : cases) {
    EXPECT_EQ(Evaluate("CeilDecToDec", {Dec(value)}), up);
    EXPECT_EQ(Evaluate("CeilDecToInt", {Dec(value)}), up);
    EXPECT_EQ(Evaluate("FloorDecToDec", {Dec(value)}), down);
    EXPECT_EQ(Evaluate("FloorDecToInt", {Dec(value)}), down);
    EXPECT_EQ(Evaluate("RoundDec", {Dec(value)}), nearest);
  }
  EXPECT_EQ(Evaluate("CeilDecToInt", {Dec("9223372036854775807.5")}),
            "error 1690: BIGINT value is out of range in '9223372036854775807.5'");
}

TEST(MathematicsTest, IntegersStayAsTheyAre) {
  for (const char* name :
       {"CeilIntToInt", "CeilIntToDec", "FloorIntToInt", "FloorIntToDec", "RoundInt"}) {
    EXPECT_EQ(Evaluate(name, {Int(INT64_MIN)}), "-9223372036854775808") << name;
  }
  EXPECT_EQ(Evaluate("CeilIntToDec", {Uint(UINT64_MAX)}), "18446744073709551615");
}

TEST(MathematicsTest, FunctionsOfOneDouble) {
  const std::string no_logarithm = "NULL, warning 3020: Invalid argument for logarithm";
  const std::tuple<const char*, double, std::string> cases[] = {
      {"RoundReal", 2.5, "2"},
      {"RoundReal", 3.5, "4"},
      {"RoundReal", -0.5, "-0"},
      {"CeilReal", -1.5, "-1"},
      {"FloorReal", -1.5, "-2"},
      {"Sign", -0.1, "-1"},
      {"Sign", -0.0, "0"},
      {"Sqrt", 2, "1.4142135623730951"},
      {"Sqrt", -1, "NULL"},
      {"Log1Arg", 2, "0.6931471805599453"},
      {"Log1Arg", 0, no_logarithm},
      {"Log2", 1024, "10"},
      {"Log2", 0.5, "-1"},
      {"Log2", 10, "3.321928094887362"},
      {"Log2", -1, no_logarithm},
      {"Log10", 100, "2"},
      {"Log10", 1e15, "14.999999999999998"},
      {"Log10", 0, no_logarithm},
      {"Exp", 1, "2.718281828459045"},
      {"Exp", 710, "error 1690: DOUBLE value is out of range in 'exp(710)'"},
      {"Sin", 1, "0.8414709848078965"},
      {"Cos", 1, "0.5403023058681398"},
      {"Cot", 2, "-0.45765755436028577"},
      {"Cot", 0, "error 1690: DOUBLE value is out of range in 'cot(0)'"},
      {"Asin", 1, "1.5707963267948966"},
      {"Asin", 1.1, "NULL"},
      {"Acos", -1, "3.141592653589793"},
      {"Acos", -1.1, "NULL"},
      {"Atan1Arg", 1, "0.7853981633974483"},
      {"Radians", 90, "1.5707963267948966"},
      {"Degrees", 1, "57.29577951308232"},
  };
  for (const auto& [name, x, expected] : cases) {
    EXPECT_EQ(Evaluate(name, {Real(x)}), expected) << name << " " << x;
  }
  EXPECT_EQ(Evaluate("PI", {}), "3.141592653589793");
}

TEST(MathematicsTest, FunctionsOfTwoDoubles) {
  const std::tuple<const char*, double, double, const char*> cases[] = {
      {"Pow", 1.1, 10, "2.593742460100002"},
      {"Pow", -2, -3, "-0.125"},
      {"Pow", 0, 0, "1"},
      {"Pow", 4, -0.5, "0.5"},
      {"Pow", 16, 0.25, "2"},
      {"Pow", 2, -1074, "5e-324"},
      {"Pow", -1, 1e300, "1"},
      {"Pow", 0, -1, "error 1690: DOUBLE value is out of range in 'pow(0, -1)'"},
      {"Pow", -8, 0.5, "error 1690: DOUBLE value is out of range in 'pow(-8, 0.5)'"},
      {"Pow", 1e20, 16,
       "error 1690: DOUBLE value is out of range in 'pow(100000000000000000000, 16)'"},
      {"Log2Args", 2, 8, "3"},
      {"Log2Args", 1, 8, "NULL, warning 3020: Invalid argument for logarithm"},
      {"Atan2Args", 1, -1, "2.356194490192345"},
  };
  for (const auto& [name, x, y, expected] : cases) {
    EXPECT_EQ(Evaluate(name, {Real(x), Real(y)}), expected) << name << " " << x << " " << y;
  }
}

// The values are those of Go's package math on x86-64. The C library has other last digits.
TEST(MathematicsTest, TheLastDigitsAreTidbs) {
  const auto number = [](const char* name, std::vector<Argument> arguments) {
    return std::stod(Evaluate(name, std::move(arguments)));
  };
  EXPECT_EQ(number("Sin", {Real(46.51)}), 0.57605138817207324);
  EXPECT_EQ(number("Cos", {Real(0.7)}), 0.76484218728448838);
  EXPECT_EQ(number("Cos", {Real(6.027448831586952e19)}), 0.00011342773657745789);
  EXPECT_EQ(number("Cot", {Real(46.51)}), 1 / -0.70472460006948356);
  EXPECT_EQ(number("Asin", {Real(0.66)}), 0.72081876087008956);
  EXPECT_EQ(number("Atan1Arg", {Real(46.51)}), 1.5492988864894319);
  EXPECT_EQ(number("Atan2Args", {Real(0.66), Real(-1)}), 2.558219646595937);
  EXPECT_EQ(number("Log1Arg", {Real(43.45)}), 3.7716108517114009);
  EXPECT_EQ(number("Exp", {Real(22)}), 3584912846.1315913);
  EXPECT_EQ(number("Pow", {Real(0.7), Real(0.66)}), 0.79025036737691579);
}

TEST(MathematicsTest, ConvReadsAPrefixAndNegativeBasesAreSigned) {
  const std::tuple<const char*, int64_t, int64_t, const char*> cases[] = {
      {" +fFz", 16, 2, "11111111"},
      {"1295", 10, 36, "ZZ"},
      {"--1", 10, 10, "0"},
      {"2", 2, 10, "0"},
      {"-1", 10, 16, "FFFFFFFFFFFFFFFF"},
      {"-17", 10, -16, "-11"},
      {"18446744073709551615", 10, -10, "-1"},
      {"18446744073709551615", -10, 10, "9223372036854775807"},
      {"-18446744073709551615", -10, -10, "-9223372036854775808"},
      {"-18446744073709551616x", 10, 10,
       "error 1690: BIGINT UNSIGNED value is out of range in '18446744073709551616'"},
      {"1", 37, 10, "NULL"},
      {"1", 10, -1, "NULL"},
      {"1", INT64_MIN, 10, "NULL"},
  };
  for (const auto& [text, from, to, expected] : cases) {
    EXPECT_EQ(Evaluate("Conv", {Text(text), Int(from), Int(to)}), expected) << text;
  }
}

TEST(MathematicsTest, ConvTakesBitsAsANumber) {
  const Argument bits = Constant<std::string_view>("12", {.code = TypeCode::kBit, .length = 16});
  EXPECT_EQ(Evaluate("Conv", {Apply("CastStringAsString", {bits}), Int(10), Int(16)}), "3132");
}

TEST(MathematicsTest, ChecksumAndSeededRandomNumbersAreMySqls) {
  EXPECT_EQ(Evaluate("CRC32", {Text("MySQL")}), "3259397556");
  EXPECT_EQ(Evaluate("CRC32", {Text("")}), "0");
  EXPECT_EQ(Evaluate("RandWithSeedFirstGen", {Int(1)}), "0.40540353712197724");
  EXPECT_EQ(Evaluate("RandWithSeedFirstGen", {Int(-1)}), "0.9050373219931845");
  EXPECT_EQ(Evaluate("RandWithSeedFirstGen", {Null(Kind::kInt)}), "0.15522042769493574");
}

}  // namespace
}  // namespace flotilla::store::tidb
