// JSON's binary form, its text and its order.
#include <gtest/gtest.h>

#include <cmath>
#include <string>
#include <vector>

#include "store/tidb/value/json_edit.h"
#include "store/tidb/value/json_text.h"

namespace flotilla::store::tidb {
namespace {

using namespace std::string_literals;

std::string BytesOf(std::string_view text) {
  Context context({});
  return std::string(ParseJson(context, text).value().bytes);
}

// The text of the parsed value, or the error.
std::string Reprint(std::string_view text) {
  Context context({});
  const std::optional<Json> json = ParseJson(context, text);
  if (!json.has_value()) {
    return std::to_string(context.error()->code) + " " + context.error()->message;
  }
  EXPECT_TRUE(IsWellFormed(*json)) << text;
  EXPECT_TRUE(IsJsonText(text)) << text;
  return ToString(*json);
}

std::string Nested(size_t levels, const std::string& core) {
  return std::string(levels, '[') + core + std::string(levels, ']');
}

constexpr char kSyntaxError[] =
    "3140 Invalid JSON text: The document root must not be followed by other values.";

TEST(JsonTest, HasTheLayoutOfMySql) {
  EXPECT_EQ(BytesOf(R"({"b": true, "a": "x"})"),
            "\1\2\0\0\0\x22\0\0\0"
            "\x1e\0\0\0\1\0\x1f\0\0\0\1\0"
            "\x0c\x20\0\0\0\4\1\0\0\0"
            "ab\1x"s);
  EXPECT_EQ(BytesOf("[]"), "\3\0\0\0\0\x08\0\0\0"s);
  EXPECT_EQ(BytesOf("-2"), "\x09\xfe\xff\xff\xff\xff\xff\xff\xff");
}

TEST(JsonTest, TextIsNormalized) {
  const std::pair<std::string, std::string> cases[] = {
      {" [1,true ,\tnull,\n{}] ", "[1, true, null, {}]"},
      {R"({"b":1,"aa":2,"":3,"b":4,"é":5})", R"({"": 3, "aa": 2, "b": 4, "é": 5})"},
      {"[-0, -0.0, 1.0, 1e2, 1e-999]", "[0, -0, 1, 100, 0]"},
      {"[1e20, 1e21, 1.5e300]", "[100000000000000000000, 1e+21, 1.5e+300]"},
      {"[0.000001, 1e-7, -2.5e-10]", "[0.000001, 1e-7, -2.5e-10]"},
      {"[18446744073709551615, 18446744073709551616]",
       "[18446744073709551615, 18446744073709552000]"},
      {R"("\"\\\/\b\f\n\r\t\u0000<\u2028")", R"("\"\\/\u0008\u000c\n\r\t\u0000<\u2028")"},
      {R"("\ud83d\ude00 \ud83d \ude00\ud83d\u0041 \\ud83d")", R"("😀 � ��A \\ud83d")"},
      {"\"a\xff\xe2\x82\"", R"("a���")"},
  };
  for (const auto& [text, expected] : cases) EXPECT_EQ(Reprint(text), expected) << text;
}

TEST(JsonTest, IntegersKeepAllTheirBits) {
  const std::pair<std::string, std::string> cases[] = {
      {"9223372036854775807", "INTEGER"},          {"-9223372036854775808", "INTEGER"},
      {"9223372036854775808", "UNSIGNED INTEGER"}, {"-9223372036854775809", "DOUBLE"},
      {"18446744073709551616", "DOUBLE"},          {"1.0", "DOUBLE"},
  };
  for (const auto& [text, type] : cases) {
    EXPECT_EQ(JsonView(Json{BytesOf(text)}).type_name(), type) << text;
  }
}

TEST(JsonTest, InvalidTextIsRefused) {
  for (const std::string& text : {" "s, "[1,]"s, "{a:1}"s, "1 2"s, "007"s, "1."s, "+1"s, "TRUE"s,
                                  "\"\n\""s, R"("\x")"s, R"("\u12")"s, "\"a\\"s, "1\0"s,
                                  "\xef\xbb\xbf[]"s, "/**/1"s, "[1e999,"s, Nested(10'001, "")}) {
    EXPECT_EQ(Reprint(text), kSyntaxError) << text;
    EXPECT_FALSE(IsJsonText(text)) << text;
  }
  EXPECT_EQ(Reprint(""), "3140 Invalid JSON text: The document is empty");
}

TEST(JsonTest, ValidTextMayExceedTheLimitsOfValues) {
  const std::string long_key = "{\"" + std::string(65'536, 'k') + "\": 1}";
  const std::string too_deep =
      "3140 Invalid JSON text: [json:3157]The JSON document exceeds the maximum depth.";
  const std::pair<std::string, std::string> cases[] = {
      {"[1e999]",
       R"(3140 Invalid JSON text: strconv.ParseFloat: parsing "1e999": value out of range)"},
      {long_key, "8129 TiDB does not yet support JSON objects with the key length >= 65536"},
      {Nested(101, "1"), too_deep},
      {Nested(10'000, ""), too_deep},
      {Nested(100, "1"), Nested(100, "1")},
      {Nested(101, ""), Nested(101, "")},
      {R"({"a": )" + Nested(200, "") + R"(, "a": 1})", R"({"a": 1})"},
  };
  for (const auto& [text, expected] : cases) {
    EXPECT_EQ(Reprint(text), expected);
    EXPECT_TRUE(IsJsonText(text));
  }
}

TEST(JsonTest, SqlValuesBecomeQuotedText) {
  const Time::Fields fields = {2020, 2, 29, 1, 2, 3, 400'000};
  const std::string values[][3] = {
      {JsonOfTime(Time({2020, 2, 29}, TypeCode::kDate, 0)), "DATE", R"("2020-02-29")"},
      {JsonOfTime(Time(fields, TypeCode::kTimestamp, 1)), "DATETIME",
       R"("2020-02-29 01:02:03.400000")"},
      {JsonOfDuration({-61'000'000'000, 0}), "TIME", R"("-00:01:01.000000")"},
      {JsonOfOpaque(TypeCode::kVarString, "ab"), "BLOB", R"("base64:type253:YWI=")"},
      {JsonOfOpaque(TypeCode::kBit, ""), "BIT", R"("base64:type16:")"},
      {JsonOfString("\xff"), "STRING", R"("\ufffd")"},
      {JsonOfDouble(HUGE_VAL), "DOUBLE", ""},
  };
  for (const auto& [bytes, type, text] : values) {
    ASSERT_TRUE(IsWellFormed({bytes})) << text;
    EXPECT_EQ(JsonView(Json{bytes}).type_name(), type);
    EXPECT_EQ(ToString(Json{bytes}), text);
  }
}

TEST(JsonTest, ValuesAreOrderedByTypeAndThenByContent) {
  std::vector<std::string> ascending;
  for (const char* text : {"null",
                           "-1e30",
                           "-1",
                           "0.5",
                           "9223372036854775807",
                           "9223372036854775808",
                           "1e30",
                           "\"\"",
                           "\"A\"",
                           "\"a\"",
                           "\"é\"",
                           "{}",
                           R"({"a": 2})",
                           R"({"b": 1})",
                           R"({"b": 2})",
                           R"({"a": 1, "b": 1})",
                           "[]",
                           "[1]",
                           "[1, 0]",
                           "[2]",
                           "false",
                           "true"}) {
    ascending.push_back(BytesOf(text));
  }
  ascending.insert(
      ascending.end(),
      {JsonOfTime(Time({2030, 1, 1}, TypeCode::kDate, 0)), JsonOfDuration({-1, 0}),
       JsonOfDuration({1, 0}), JsonOfTime(Time({2000, 1, 1}, TypeCode::kTimestamp, 0)),
       JsonOfTime(Time({2000, 1, 2}, TypeCode::kDatetime, 0)), JsonOfOpaque(TypeCode::kYear, "c"),
       JsonOfOpaque(TypeCode::kBit, "b"), JsonOfOpaque(TypeCode::kBlob, "a")});
  for (size_t i = 0; i < ascending.size(); ++i) {
    for (size_t k = 0; k < ascending.size(); ++k) {
      EXPECT_EQ(Compare(Json{ascending[i]}, Json{ascending[k]}) <=> 0, i <=> k) << i << " " << k;
    }
  }
}

TEST(JsonTest, DoublesNearAnIntegerEqualIt) {
  EXPECT_EQ(Compare(Json{JsonOfInt(1)}, Json{JsonOfDouble(1 + 1e-9)}), 0);
  EXPECT_LT(Compare(Json{JsonOfDouble(1)}, Json{JsonOfDouble(1 + 1e-9)}), 0);
  EXPECT_TRUE(IsZero({JsonOfDouble(1e-9)}));
  EXPECT_FALSE(IsZero({JsonOfBool(false)}));
}

TEST(JsonTest, DamagedBytesAreNotWellFormed) {
  // The key entries are at 9 and 15, the value entries at 21 and 26, and the keys at 31.
  const std::string bytes = BytesOf(R"({"a": "x", "b": "y"})");
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(JsonSize(bytes.substr(0, size)), std::nullopt);
  }
  EXPECT_EQ(JsonSize(bytes + "rest"), bytes.size());
  EXPECT_FALSE(IsWellFormed({bytes + "rest"}));
  const std::pair<size_t, char> changes[] = {{0, 2},    {1, 3},  {4, -1},  {9, 0},  {13, 9},
                                             {21, 4},   {21, 9}, {27, 32}, {30, 1}, {31, 'b'},
                                             {31, 'c'}, {33, 2}, {35, 2}};
  for (const auto& [position, byte] : changes) {
    std::string damaged = bytes;
    damaged[position] = byte;
    EXPECT_FALSE(IsWellFormed({damaged})) << position;
  }
}

TEST(JsonTest, StoredDepthIsBounded) {
  Context context({});
  std::string bytes = JsonOfNull();
  for (size_t depth = 1; depth <= kMaxStoredJsonDepth; ++depth) {
    ASSERT_TRUE(IsWellFormed({bytes}));
    bytes = JsonOfArray(context, std::vector{JsonView(Json{bytes})});
  }
  EXPECT_FALSE(IsWellFormed({bytes}));
}

TEST(JsonTest, SizeIsCheckedBeforeBuilding) {
  Context context({});
  const std::string megabyte = JsonOfString(std::string(1 << 20, 'x'));
  EXPECT_EQ(JsonOfArray(context, std::vector(5000, JsonView(Json{megabyte}))), JsonOfNull());
  EXPECT_EQ(context.error().value().message, "a JSON value exceeds the limit of 128 MiB");
}

TEST(JsonTest, RoutesThroughDescendantsDoNotMultiply) {
  Context context({});
  std::string text = "$";
  for (int i = 0; i < 40; ++i) text += "**[0]";
  const std::string document = BytesOf(Nested(100, "1"));
  JsonBudget budget(context, 1'000'000);
  std::vector<JsonView> matches;
  Select(budget, JsonView(Json{document}), JsonPath::Parse(context, text).value().legs, matches);
  EXPECT_FALSE(context.failed());
  EXPECT_EQ(matches.size(), 61);
}

TEST(JsonTest, QuadraticWorkEndsWithItsBudget) {
  std::string text = "[0";
  for (int i = 1; i < 100; ++i) text += "," + std::to_string(i);
  const std::string array = BytesOf(text + "]");
  Context context({});
  JsonBudget budget(context, 1000);
  EXPECT_FALSE(Contains(budget, JsonView(Json{array}), JsonView(Json{array})));
  EXPECT_EQ(context.error().value().message,
            "a JSON function exceeds the limit of 1000 steps for a row");
}

}  // namespace
}  // namespace flotilla::store::tidb
