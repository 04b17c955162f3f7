// The JSON functions and their paths.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "store/tidb/value/json_text.h"
#include "tests/store/tidb/evaluation.h"

namespace flotilla::store::tidb {
namespace {

constexpr char kObject[] = R"({"a": [1, [2, 3], {"b": 4}], "b": 5, "c d": null})";

Argument Doc(std::string_view text) {
  Context context({});
  return Constant(ParseJson(context, text).value());
}

std::string Extract(std::string_view document, std::string_view path) {
  return Evaluate("JsonExtractSig", {Doc(document), Text(path)});
}

TEST(JsonFunctionsTest, PathsSelect) {
  const char* const cases[][3] = {
      {kObject, "$", kObject},
      {kObject, " $ . a [ 1 ] [last] ", "3"},
      {kObject, R"($."c\u0020d")", "null"},
      {kObject, "$.x", "NULL"},
      {kObject, "$.a[3]", "NULL"},
      {kObject, "$.a[last - 2]", "1"},
      {kObject, "$.a[last-3]", "NULL"},
      {kObject, "$.a[1 to 9]", R"([[2, 3], {"b": 4}])"},
      {kObject, "$.a[last-5 to 1]", "NULL"},
      {kObject, "$.a[0 to last-2]", "[1]"},
      {kObject, "$.a[*].b", "[4]"},
      {kObject, "$.*[1]", "[[2, 3]]"},
      {kObject, "$**.b", "[5, 4]"},
      {kObject, "$.b[0][0]", "5"},
      {kObject, "$.b[0 to last]", "[5]"},
      {kObject, "$.b[last]", "NULL"},
      {kObject, "$.b[*]", "NULL"},
      {"[[1], 1]", "$**[0]", "[[1], 1, 1]"},
      {R"({"a": 1, "b": 2})", R"($."*")", "[1, 2]"},
  };
  for (const auto& [document, path, expected] : cases) {
    EXPECT_EQ(Extract(document, path), expected) << path;
  }
  EXPECT_EQ(Evaluate("JsonExtractSig", {Doc(kObject), Text("$.b"), Text("$.x"), Text("$.b")}),
            "[5, 5]");
  EXPECT_EQ(Evaluate("JsonExtractSig", {Doc(kObject), Null(Kind::kString), Text("x")}), "NULL");
}

TEST(JsonFunctionsTest, InvalidPathsNameThePosition) {
  const std::pair<const char*, int> cases[] = {
      {"", 1},      {"  a", 1},       {"$a", 1},       {"$.", 2},       {"$.1a", 4},
      {"$.a-b", 5}, {"$.\"a", 4},     {"$[", 2},       {"$[1", 2},      {"$[-1]", 2},
      {"$[1x]", 4}, {"$[2 to 1]", 8}, {"$[1 to2]", 7}, {"$[last-]", 2}, {"$[4294967296]", 2},
      {"$*", 2},    {"$*a", 3},       {"$**", 3},      {"$***.a", 3},   {"$** ", 4},
  };
  for (const auto& [path, position] : cases) {
    EXPECT_EQ(Extract("1", path),
              fmt::format("error 3143: Invalid JSON path expression. The error is around character "
                          "position {}.",
                          position))
        << path;
  }
  std::string path = "$";
  for (int i = 0; i < 1000; ++i) path += "[0]";
  EXPECT_EQ(Extract("1", path), "1");
  EXPECT_EQ(Extract("1", path + "[0]"), "error 1105: a JSON path exceeds the limit of 1000 legs");
}

TEST(JsonFunctionsTest, EachRowHasItsOwnPath) {
  class Paths final : public Batch {
   public:
    const Column& column(size_t) override { return texts; }
    Column texts;
  } batch;
  batch.size = 2;
  batch.rows = {0, 1};
  batch.texts.Reset(Kind::kString, 2);
  batch.texts.Set<std::string_view>(0, "$[1]");
  batch.texts.Set<std::string_view>(1, "$[0]");
  const auto call = Apply("JsonExtractSig",
                          {Doc("[7, 8]"), [] { return Expression::OfColumn(0, TextType()); }})();
  Context context({});
  const Column& result = call->Evaluate(context, batch, batch.rows);
  EXPECT_EQ(ToString(result.At<Json>(0)) + ToString(result.At<Json>(1)), "87");
}

TEST(JsonFunctionsTest, SetInsertAndRemoveEditOnePlace) {
  // The document, the path, and the results of setting 9, inserting 9 and removing.
  const char* const cases[][5] = {
      {R"({"b": 1})", "$.b", R"({"b": 9})", R"({"b": 1})", "{}"},
      {R"({"b": 1})", "$.a", R"({"a": 9, "b": 1})", R"({"a": 9, "b": 1})", R"({"b": 1})"},
      {R"({"b": 1})", "$.a.c", R"({"b": 1})", R"({"b": 1})", R"({"b": 1})"},
      {"[[true, 2], 3]", "$[0][0]", "[[9, 2], 3]", "[[true, 2], 3]", "[[2], 3]"},
      {"[1, 2]", "$[last]", "[1, 9]", "[1, 2]", "[1]"},
      {"[1, 2]", "$[7]", "[1, 2, 9]", "[1, 2, 9]", "[1, 2]"},
      {"[1, 2]", "$[last-7]", "[1, 2, 9]", "[1, 2, 9]", "[1, 2]"},
      {"[1, 2]", "$.a", "[1, 2]", "[1, 2]", "[1, 2]"},
      {"[null]", "$[0][1]", "[[null, 9]]", "[[null, 9]]", "[null]"},
      {"1", "$[0]", "9", "1", "1"},
  };
  for (const auto& [document, path, set, inserted, removed] : cases) {
    EXPECT_EQ(Evaluate("JsonSetSig", {Doc(document), Text(path), Doc("9")}), set) << path;
    EXPECT_EQ(Evaluate("JsonInsertSig", {Doc(document), Text(path), Doc("9")}), inserted) << path;
    EXPECT_EQ(Evaluate("JsonRemoveSig", {Doc(document), Text(path)}), removed) << path;
  }
}

TEST(JsonFunctionsTest, EditsApplyInOrderAndRefuseWildcards) {
  EXPECT_EQ(Evaluate("JsonSetSig",
                     {Doc("{}"), Text("$.a"), Doc("[]"), Text("$.a[0]"), Null(Kind::kJson)}),
            R"({"a": [null]})");
  EXPECT_EQ(Evaluate("JsonRemoveSig", {Doc("[1, 2, 3]"), Text("$[0]"), Text("$[0]")}), "[3]");
  EXPECT_EQ(Evaluate("JsonSetSig", {Doc("1"), Null(Kind::kString), Doc("2")}), "NULL");
  const std::string invalid = "error 1105: Invalid path expression";
  EXPECT_EQ(Evaluate("JsonInsertSig", {Doc("[]"), Text("$[0 to 1]"), Doc("1")}), invalid);
  EXPECT_EQ(Evaluate("JsonRemoveSig", {Doc("[]"), Text("$.*")}), invalid);
  EXPECT_EQ(Evaluate("JsonRemoveSig", {Doc("[]"), Text("$")}), invalid);
}

TEST(JsonFunctionsTest, ConstructorsCheckKeysAndDepth) {
  EXPECT_EQ(Evaluate("JsonArraySig", {}), "[]");
  EXPECT_EQ(Evaluate("JsonArraySig", {Doc("[1]"), Null(Kind::kJson)}), "[[1], null]");
  EXPECT_EQ(Evaluate("JsonObjectSig", {}), "{}");
  EXPECT_EQ(Evaluate("JsonObjectSig",
                     {Text("b"), Doc("1"), Text("a"), Null(Kind::kJson), Text("b"), Doc("2")}),
            R"({"a": null, "b": 2})");
  EXPECT_EQ(Evaluate("JsonObjectSig", {Null(Kind::kString), Doc("1")}),
            "error 1105: JSON documents may not contain NULL member names");
  const Argument deepest = Doc(std::string(101, '[') + std::string(101, ']'));
  const std::string too_deep = "error 3157: The JSON document exceeds the maximum depth.";
  EXPECT_EQ(Evaluate("JsonArraySig", {deepest}), too_deep);
  EXPECT_EQ(Evaluate("JsonObjectSig", {Text("a"), deepest}), too_deep);
  EXPECT_EQ(Evaluate("JsonSetSig", {Doc("[]"), Text("$[0]"), deepest}), too_deep);
}

TEST(JsonFunctionsTest, MergeKeepsAllValuesAndWarns) {
  const char* const cases[][4] = {
      {"1", "[2, [3]]", "null", "[1, 2, [3], null]"},
      {R"({"a": 1})", R"({"a": [2], "b": {}})", R"({"b": {"c": 3}})",
       R"({"a": [1, 2], "b": {"c": 3}})"},
      {"[]", R"({"a": 1})", R"({"b": 2})", R"([{"a": 1, "b": 2}])"},
      {R"({"a": 1})", "[]", R"({"a": 2})", R"([{"a": 1}, {"a": 2}])"},
  };
  for (const auto& [a, b, c, merged] : cases) {
    EXPECT_EQ(Evaluate("JsonMergeSig", {Doc(a), Doc(b), Doc(c)}),
              std::string(merged) +
                  ", warning 1681: JSON_MERGE is deprecated and will be removed in a future "
                  "release.%!s(MISSING)");
  }
  EXPECT_EQ(Evaluate("JsonMergeSig", {Doc("1"), Null(Kind::kJson)}), "NULL");
}

TEST(JsonFunctionsTest, ContainsLooksIntoArraysAndMemberOfDoesNot) {
  // The document, the candidate, and whether it is contained and a member.
  const char* const cases[][4] = {
      {"1", "1.0", "1", "1"},
      {"1", "[1]", "0", "0"},
      {"[1, [2, 3]]", "3", "1", "0"},
      {"[1, [2, 3]]", "[2, 3]", "1", "1"},
      {"[1, [2, 3]]", "[1, 4]", "0", "0"},
      {"[1]", "[]", "1", "0"},
      {R"([{"a": [1, 2], "b": 3}])", R"({"a": 2})", "1", "0"},
      {R"({"a": 1})", R"({"a": 1, "b": 1})", "0", "0"},
      {R"({"a": 1})", "1", "0", "0"},
  };
  for (const auto& [document, candidate, contained, member] : cases) {
    EXPECT_EQ(Evaluate("JsonContainsSig", {Doc(document), Doc(candidate)}), contained) << candidate;
    EXPECT_EQ(Evaluate("JsonMemberOfSig", {Doc(candidate), Doc(document)}), member) << candidate;
  }
  EXPECT_EQ(Evaluate("JsonContainsSig", {Doc(kObject), Doc("2"), Text("$.a")}), "1");
  EXPECT_EQ(Evaluate("JsonContainsSig", {Doc(kObject), Doc("2"), Text("$.x")}), "NULL");
}

TEST(JsonFunctionsTest, ArgumentsAfterANullAreNotEvaluated) {
  const Argument failing = Apply("JsonRemoveSig", {Doc("1"), Text("$")});
  for (const char* name : {"JsonMergeSig", "JsonContainsSig", "JsonMemberOfSig"}) {
    EXPECT_EQ(Evaluate(name, {Null(Kind::kJson), failing}), "NULL") << name;
    EXPECT_EQ(Evaluate(name, {Doc("1"), failing}), "error 1105: Invalid path expression") << name;
  }
  EXPECT_EQ(Evaluate("JsonSetSig", {Doc("1"), Text("$"), failing, Null(Kind::kString), failing}),
            "NULL");
}

TEST(JsonFunctionsTest, LengthCountsChildren) {
  EXPECT_EQ(Evaluate("JsonLengthSig", {Doc(kObject)}), "3");
  EXPECT_EQ(Evaluate("JsonLengthSig", {Doc(kObject), Text("$.a[1]")}), "2");
  EXPECT_EQ(Evaluate("JsonLengthSig", {Doc(kObject), Text("$.b")}), "1");
  EXPECT_EQ(Evaluate("JsonLengthSig", {Doc(kObject), Text("$.x")}), "NULL");
  EXPECT_EQ(Evaluate("JsonLengthSig", {Doc("7"), Text("no path")}), "1");
  EXPECT_EQ(Evaluate("JsonLengthSig", {Doc(kObject), Text("$[*]")}),
            "error 3149: In this situation, path expressions may not contain the * and ** tokens "
            "or range selection.");
}

TEST(JsonFunctionsTest, TypeValidAndUnquote) {
  EXPECT_EQ(Evaluate("JsonTypeSig", {Doc("false")}), "BOOLEAN");
  EXPECT_EQ(Evaluate("JsonValidJsonSig", {Doc("null")}), "1");
  EXPECT_EQ(Evaluate("JsonValidStringSig", {Text("[1")}), "0");
  EXPECT_EQ(Evaluate("JsonValidStringSig", {Null(Kind::kString)}), "NULL");
  EXPECT_EQ(Evaluate("JsonValidOthersSig", {Null(Kind::kString)}), "0");
  const char* const cases[][2] = {
      {R"("a\tb\/\u00e9\u20ac\"")", "a\tb/é€\""},
      {R"("a\tb)", R"("a\tb)"},
      {"\"", "\""},
      {R"("a"b")",
       "error 3140: Invalid JSON text: The document root must not be followed by other values."},
      {R"("\ud83d")", "error 1105: JSON_UNQUOTE does not accept escaped surrogates"},
  };
  for (const auto& [text, expected] : cases) {
    EXPECT_EQ(Evaluate("JsonUnquoteSig", {Text(text)}), expected);
  }
}

}  // namespace
}  // namespace flotilla::store::tidb
