#include "client/toolkit/json.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "tests/support/large_numbers.h"

namespace flotilla::cli {

using toolkit::Json;
namespace {

TEST(JsonTest, KeepsOrderAndKinds) {
  const Json json{{"z", 1},
                  {"a", "text"},
                  {"big", uint64_t{18446744073709551615u}},
                  {"yes", true},
                  {"none", nullptr},
                  {"half", 0.5},
                  {"list", {1, Json::object()}}};
  EXPECT_EQ(toolkit::DumpJson(json),
            R"({"z":1,"a":"text","big":18446744073709551615,"yes":true,"none":null,"half":0.5,)"
            R"("list":[1,{}]})");
}

TEST(JsonTest, EscapesWhatMustBe) {
  EXPECT_EQ(toolkit::DumpJson("a\"b\\c\n\t\x01 "), R"("a\"b\\c\n\t\u0001 ")");
  EXPECT_EQ(toolkit::DumpJson("gr\xc3\xbc\xc3\x9f"), "\"gr\xc3\xbc\xc3\x9f\"");
}

TEST(JsonTest, WholeNumbersHaveNoFraction) {
  EXPECT_EQ(toolkit::DumpJson({{"a", 2.0}, {"b", {-0.0, 2.5, 1e300}}}),
            R"({"a":2,"b":[0,2.5,1e+300]})");
}

TEST(JsonTest, ParsesWhatItWrites) {
  const std::string text = R"({"a":[1,-2,3.5,true,false,null,"x"],"b":{"c":"\u00fc\ud83d\ude00"}})";
  const auto json = toolkit::ParseJson(text);
  ASSERT_TRUE(json.ok()) << json.status();
  EXPECT_EQ(json->at("b").at("c"), "\xc3\xbc\xf0\x9f\x98\x80");
  EXPECT_EQ(*toolkit::ParseJson(toolkit::DumpJson(*json)), *json);
  EXPECT_EQ(*toolkit::ParseJson(toolkit::DumpJson(*json, /*indent=*/2)), *json);
}

TEST(JsonTest, RefusesWhatIsNotJson) {
  const std::string nul("{}\0", 3);
  for (const std::string text :
       {"",    "{",       "[1,",         "{\"a\"}", "{\"a\":1,}", "tru",      "1 2",
        "\"x", "\"\\q\"", "\"\\ud800\"", "{a:1}",   "-",          "\"\n\"",   "01",
        "1.",  ".5",      "+1",          "1e",      "NaN",        "\"\xfc\"", "\xef\xbb\xbf{}"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(toolkit::ParseJson(text).status())) << text;
  }
  EXPECT_FALSE(toolkit::IsJson(nul));
  EXPECT_FALSE(toolkit::IsJson(std::string(1000, '[') + std::string(1000, ']')))
      << "nesting has a limit";
  EXPECT_TRUE(toolkit::IsJson(std::string(200, '[') + std::string(200, ']')));
}

TEST(JsonTest, NumbersOfAnySizeAreNumbers) {
  EXPECT_EQ(toolkit::DumpJson(*toolkit::ParseJson("18446744073709551615")), "18446744073709551615");
  EXPECT_TRUE(toolkit::ParseJson("123456789012345678901234567890")->is_number());
  const auto list = toolkit::ParseJson(R"([1e999, "x", -1e400,2])");
  ASSERT_TRUE(list.ok()) << list.status();
  EXPECT_TRUE(list->at(0).is_number());
  EXPECT_TRUE(list->at(2).is_number());
  EXPECT_EQ(list->at(3), 2);
  EXPECT_EQ(*toolkit::ParseJson(R"(["\"1e999", 1e999])")->at(0).get_ptr<const std::string*>(),
            "\"1e999");
  EXPECT_FALSE(toolkit::IsJson("[1e999, 01e999]"));
  // In one more pass, not in one for each: else it takes hours.
  std::string many = "[0";
  for (int i = 0; i < 100'000; ++i) many += ",1e999";
  EXPECT_TRUE(toolkit::IsJson(many + "]"));
}

TEST(JsonTest, ErrorsSayWhere) {
  EXPECT_THAT(toolkit::ParseJson("{\"a\":}").status().ToString(),
              ::testing::HasSubstr("at byte 5:"));
  EXPECT_THAT(toolkit::ParseJson("{\n\"a\": 1,\n}").status().ToString(),
              ::testing::HasSubstr("at line 3, byte 1:"));
}

TEST(JsonTest, AddsAStringNextToALargeNumber) {
  Json json;
  toolkit::AddUint64(json, "ts", 9007199254740993);
  EXPECT_EQ(toolkit::DumpJson(json), R"({"ts":9007199254740993,"ts_str":"9007199254740993"})");
}

TEST(JsonTest, TheHarnessFindsLargeNumbersWithoutStrings) {
  EXPECT_THAT(test::NumbersWithoutStrings(
                  R"({"a":9007199254740993,"b":9007199254740993,"b_str":"9007199254740993",)"
                  R"("read_ts":7,"n":7,"text":"\"c\":9007199254740993"})"),
              ::testing::ElementsAre("a", "read_ts"));
}

}  // namespace
}  // namespace flotilla::cli
