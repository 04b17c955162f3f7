// Ranges, revisions and the other branch, on given values.
#include "client/web/data/batch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

namespace flotilla::web::data {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Key;

class BatchTest : public ::testing::Test {
 protected:
  static Batch Parse(const std::string& text) { return ParseBatch(text, {Space::kTxn, 4}).value(); }
  static std::string Refusal(const std::string& text, Space space = Space::kTxn) {
    const absl::Status status = ParseBatch(text, {space, 4}).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << text;
    return std::string(status.message());
  }
  // The commit has the timestamp 99.
  toolkit::Json Results(const Batch& batch) const {
    return batch.ResultsToJson(values_, toolkit::ByteForm::kLiteral, 99);
  }
  // As "key=value@revision ...".
  static std::string Scanned(const toolkit::Json& result) {
    std::string text;
    for (const toolkit::Json& item : result.at("items")) {
      text += item.at("key").get<std::string>() + "=" + item.at("value").get<std::string>() + "@" +
              item.at("revision").get<std::string>() + " ";
    }
    return text + (result.at("more").get<bool>() ? "more" : "end");
  }

  const Values values_ = {
      {"a", {"1", 10}}, {"b/1", {"2", 20}}, {"b/2", {"3", 30}}, {"c", {"4", 40}}};
};

TEST_F(BatchTest, AScanSelectsByPrefixBoundsAndLimit) {
  for (const auto& [members, expected] :
       {std::pair(R"("limit": 9)", "a=1@10 b/1=2@20 b/2=3@30 c=4@40 end"),
        {R"("prefix": "b/", "limit": 2)", "b/1=2@20 b/2=3@30 end"},
        {R"("prefix": "b/", "limit": 1)", "b/1=2@20 more"},
        {R"("prefix": "b/", "start_hex": "622f3100")", "b/2=3@30 end"},
        {R"("start": "b/2", "end": "c")", "b/2=3@30 end"},
        {R"("prefix": "b/", "start": "c")", "end"},
        {R"("prefix": "b/", "end": "a")", "end"},
        {R"("start": "bbbbb")", "c=4@40 end"}}) {
    const Batch batch = Parse(R"({"operations": [{"op": "scan", )" + std::string(members) + "}]}");
    EXPECT_EQ(Scanned(Results(batch)[0]), expected) << members;
    EXPECT_FALSE(batch.MayWrite());
  }
}

TEST_F(BatchTest, RangesSeeEarlierWritesAndLaterOperationsSeeTheirDeletions) {
  const Batch batch = Parse(R"({"operations": [
      {"op": "put", "key": "b/3", "value": "x"}, {"op": "delete", "key": "b/1"},
      {"op": "scan", "prefix": "b"}, {"op": "delete_range", "prefix": "b"},
      {"op": "get", "key": "b/2"}, {"op": "put", "key": "b/3", "value": "y"}, {"op": "scan"}]})");
  const toolkit::Json results = Results(batch);
  EXPECT_EQ(Scanned(results[2]), "b/2=3@30 b/3=x@99 end");
  EXPECT_EQ(results[3].at("deleted"), 2);
  EXPECT_EQ(results[4].at("found"), false);
  EXPECT_EQ(Scanned(results[6]), "a=1@10 b/3=y@99 c=4@40 end");
  const auto writes = batch.Writes(values_);
  ASSERT_THAT(writes, ElementsAre(Key("b/1"), Key("b/2"), Key("b/3")));
  EXPECT_EQ(writes.at("b/2")->kind, Operation::Kind::kDeleteRange);
  EXPECT_EQ(writes.at("b/3")->pair.value, "y");
}

TEST_F(BatchTest, ARevisionMustBeThatOfTheValue) {
  const Batch batch = Parse(R"({"conditions": [{"key": "a", "revision": "10"},
      {"key": "a", "revision": "9"}, {"key": "a", "revision": "18446744073709551615"},
      {"key": "none", "revision": "10"}], "operations": [{"op": "delete", "key": "a"}]})");
  EXPECT_THAT(batch.Failed(values_), ElementsAre(1, 2, 3));
  EXPECT_TRUE(batch.Writes(values_).empty());
  const toolkit::Json failed = batch.FailedToJson(values_, toolkit::ByteForm::kLiteral);
  EXPECT_EQ(failed[0].at("revision"), "10");
  EXPECT_FALSE(failed[2].contains("revision"));
}

TEST_F(BatchTest, OnlyOneBranchRunsButEitherMayWrite) {
  const auto with_value = [](const std::string& value) {
    return Parse(
        R"({"else": [{"op": "put", "key": "c", "value": [1.10]}, {"op": "get", "key": "b/1"}],
        "operations": [{"op": "get", "key": "c"}], "conditions": [{"key": "a", "value": )" +
        value + "}]}");
  };
  const Batch holds = with_value("1");
  EXPECT_THAT(holds.KeysToRead(), ElementsAre("a", "b/1", "c"));
  EXPECT_TRUE(holds.MayWrite());
  EXPECT_TRUE(holds.Writes(values_).empty());
  EXPECT_EQ(Results(holds)[0].at("value"), "4");
  const Batch fails = with_value("2");
  EXPECT_EQ(fails.Writes(values_).at("c")->pair.value, "[1.10]");
  EXPECT_EQ(Results(fails)[1].at("value"), "2");
}

TEST_F(BatchTest, InvalidRangesAreRefused) {
  for (const auto& [members, part] :
       {std::pair(R"("delete_range")", "needs a prefix or a bound"),
        {R"("delete_range", "prefix": "")", R"("prefix" of delete_range is empty)"},
        {R"("delete_range", "start": "a", "end_hex": "")", R"("end" of delete_range is empty)"},
        {R"("scan", "prefix": "")", R"("prefix" of scan is empty)"},
        {R"("delete_range", "prefix": "a", "limit": 1)", "takes no limit"},
        {R"("delete_range", "prefix": null)", "prefix"},
        {R"("delete_range", "key": "a")", R"(unknown member "key")"},
        {R"("scan", "limit": 0)", "1 to 9999"},
        {R"("scan", "limit": 10000)", "1 to 9999"},
        {R"("scan", "limit": "5")", "limit"},
        {R"("scan", "start": "b", "end": "a")", "start is greater than end"},
        {R"("scan", "end": "a", "end_hex": "61")", "exclude each other"},
        {R"("scan", "prefix_hex": "6")", "hex"},
        {R"("scan", "start": "bbbbbb")", "6 bytes, the limit is 4"}}) {
    EXPECT_THAT(Refusal(R"({"operations": [{"op": )" + std::string(members) + "}]}"),
                ::testing::AllOf(HasSubstr("operations[0]: "), HasSubstr(part)));
  }
  EXPECT_THAT(Refusal(R"({"operations": [{"op": "scan"}]})", Space::kRaw), HasSubstr("POST /txn"));
}

TEST_F(BatchTest, InvalidRevisionsAndBranchesAreRefused) {
  for (const std::string revision : {"5", "null", R"("")", R"("0")", R"("-1")", R"("1.0")",
                                     R"("18446744073709551616")", R"("5", "exists": true)"}) {
    EXPECT_THAT(Refusal(R"({"conditions": [{"key": "a", "revision": )" + revision + "}]}"),
                HasSubstr("revision"));
  }
  EXPECT_THAT(Refusal(R"({"else": []})"), HasSubstr("needs conditions"));
  const std::string conditions = R"({"conditions": [{"key": "a", "exists": true}], "else": )";
  EXPECT_THAT(Refusal(conditions + "{}}"), HasSubstr("must be a list"));
  EXPECT_THAT(Refusal(conditions + R"([{"op": "get"}]})"), HasSubstr("else[0]: "));
}

}  // namespace
}  // namespace flotilla::web::data
