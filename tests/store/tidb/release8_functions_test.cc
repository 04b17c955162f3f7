// The functions that TiDB 8.5 adds, with the examples of MySQL's and TiDB's manuals.
// tests/interop/tidb compares all but those of vectors with TiDB's own evaluation.
#include <gtest/gtest.h>

#include <initializer_list>

#include "tests/store/tidb/cast_cases.h"

namespace flotilla::store::tidb {
namespace {

Argument Vector(std::initializer_list<float> numbers) {
  const auto size = static_cast<uint32_t>(numbers.size());
  std::string bytes(reinterpret_cast<const char*>(&size), sizeof(size));
  bytes.append(reinterpret_cast<const char*>(numbers.begin()), size * sizeof(float));
  return Constant(std::string_view(bytes), {.code = TypeCode::kVector});
}

TEST(Release8FunctionsTest, DateArithmetic) {
  const Type datetime{.code = TypeCode::kDatetime, .scale = 0};
  const auto add = [](const char* date, const Argument& interval, const char* unit,
                      const char* sig = "AddDateStringString") {
    return Evaluate(sig, {Text(date), interval, Text(unit)});
  };
  EXPECT_EQ(add("2018-05-01", Text("1"), "DAY"), "2018-05-02");
  EXPECT_EQ(add("2018-05-01", Int(1), "YEAR", "SubDateStringInt"), "2017-05-01");
  EXPECT_EQ(add("2020-12-31 23:59:59", Int(1), "SECOND", "AddDateStringInt"),
            "2021-01-01 00:00:00");
  EXPECT_EQ(add("2100-12-31 23:59:59", Text("1:1"), "MINUTE_SECOND"), "2101-01-01 00:01:00");
  EXPECT_EQ(add("2025-01-01 00:00:00", Text("1 1:1:1"), "DAY_SECOND", "SubDateStringString"),
            "2024-12-30 22:58:59");
  EXPECT_EQ(add("1900-01-01 00:00:00", Text("-1 10"), "DAY_HOUR"), "1899-12-30 14:00:00");
  EXPECT_EQ(add("1992-12-31 23:59:59.000002", Text("1.999999"), "SECOND_MICROSECOND"),
            "1993-01-01 00:00:01.000001");
  EXPECT_EQ(add("2024-01-31", Int(1), "MONTH", "AddDateStringInt"), "2024-02-29");
  EXPECT_EQ(add("9999-12-31", Int(1), "DAY", "AddDateStringInt").substr(0, 18),
            "NULL, warning 1441");
  EXPECT_EQ(Evaluate("AddDateDatetimeDecimal",
                     {Datetime({2009, 1, 1}), Dec("1.5000"), Text("HOUR_MINUTE")}, datetime),
            "2009-01-04 12:20:00");
  EXPECT_EQ(Evaluate("SubDateDurationInt", {Span({false, 1, 0, 0}), Int(90), Text("MINUTE")},
                     Type{.code = TypeCode::kDuration, .scale = 0}),
            "-00:30:00");
}

TEST(Release8FunctionsTest, ADateWithZeroPartsIsNullOnlyAsAString) {
  const auto next_day = [](const char* sig, const Argument& date) {
    return Evaluate(sig, {date, Int(1), Text("DAY")});
  };
  EXPECT_EQ(next_day("AddDateIntInt", Int(20040000)).substr(0, 24), "2003-12-01, warning 1292");
  EXPECT_EQ(next_day("AddDateDecimalInt", Dec("20040200")).substr(0, 24),
            "2004-02-01, warning 1292");
  for (const char* date : {"2004-00-00", "2004-02-00", "0000-01-01"}) {
    EXPECT_EQ(next_day("AddDateStringInt", Text(date)).substr(0, 18), "NULL, warning 1292") << date;
  }
}

TEST(Release8FunctionsTest, CaseAndIntegerDivision) {
  EXPECT_EQ(Evaluate("UpperUTF8", {Text("Straße é")}), "STRAßE É");
  EXPECT_EQ(Evaluate("LowerUTF8", {Text("ÀΣ")}), "àσ");
  EXPECT_EQ(Evaluate("Upper", {Text("aB", -63)}), "aB");
  EXPECT_EQ(Evaluate("IntDivideInt", {Int(-5), Int(2)}), "-2");
  EXPECT_EQ(Evaluate("IntDivideInt", {Int(1), Int(0)}), "NULL, warning 1365: Division by 0");
  EXPECT_EQ(Evaluate("IntDivideInt", {Int(INT64_MIN), Int(-1)}).substr(0, 10), "error 1690");
  EXPECT_EQ(Evaluate("IntDivideDecimal", {Dec("5.9"), Dec("0.5")}), "11");
}

TEST(Release8FunctionsTest, Json) {
  EXPECT_EQ(Evaluate("JsonReplaceSig", {JsonText(R"({"a":1})"), Text("$.a"), JsonText("10"),
                                        Text("$.c"), JsonText("2")}),
            R"({"a": 10})");
  const Argument array = JsonText(R"(["a",["b","c"],"d"])");
  EXPECT_EQ(Evaluate("JsonArrayAppendSig", {array, Text("$[1]"), JsonText("1")}),
            R"(["a", ["b", "c", 1], "d"])");
  EXPECT_EQ(Evaluate("JsonArrayAppendSig", {array, Text("$[0]"), JsonText("[2]")}),
            R"([["a", [2]], ["b", "c"], "d"])");
  EXPECT_EQ(Evaluate("JsonMergePatchSig",
                     {JsonText(R"({"a":{"x":1},"b":2})"), JsonText(R"({"a":{"y":2},"b":null})")}),
            R"({"a": {"x": 1, "y": 2}})");
  EXPECT_EQ(Evaluate("JsonMergePatchSig", {Null(Kind::kJson), JsonText("[1]")}), "[1]");
}

TEST(Release8FunctionsTest, Vectors) {
  EXPECT_EQ(Evaluate("VecAsTextSig", {Vector({1, 2.5, -0.1F})}), "[1,2.5,-0.1]");
  EXPECT_EQ(Evaluate("CastVectorFloat32AsString", {Vector({})}), "[]");
  EXPECT_EQ(Evaluate("VecDimsSig", {Vector({1, 2, 3})}), "3");
  EXPECT_EQ(Evaluate("VecL1DistanceSig", {Vector({0, 0}), Vector({3, 4})}), "7");
  EXPECT_EQ(Evaluate("VecL2DistanceSig", {Vector({0, 3}), Vector({4, 0})}), "5");
  EXPECT_EQ(Evaluate("VecNegativeInnerProductSig", {Vector({1, 2}), Vector({3, 4})}), "-11");
  EXPECT_EQ(Evaluate("VecCosineDistanceSig", {Vector({1, 1}), Vector({-1, -1})}), "2");
  EXPECT_EQ(Evaluate("VecCosineDistanceSig", {Vector({1, 1}), Vector({0, 0})}), "NULL");
  EXPECT_EQ(Evaluate("VecL2NormSig", {Vector({3, 4})}), "5");
  EXPECT_EQ(Evaluate("VecL2DistanceSig", {Vector({1}), Vector({1, 2})}),
            "error 1105: vectors have different dimensions: 1 and 2");
  EXPECT_EQ(Evaluate("LTVectorFloat32", {Vector({-1, 2}), Vector({1})}), "1");
  EXPECT_EQ(Evaluate("GEVectorFloat32", {Vector({1}), Vector({1, 0})}), "0");
  EXPECT_EQ(Evaluate("NullEQVectorFloat32", {Null(Kind::kString), Vector({})}), "0");
  EXPECT_EQ(Evaluate("CastVectorFloat32AsVectorFloat32", {Vector({1})},
                     Type{.code = TypeCode::kVector, .length = 2}),
            "error 1105: vector has 1 dimensions, does not fit VECTOR(2)");
}

}  // namespace
}  // namespace flotilla::store::tidb
