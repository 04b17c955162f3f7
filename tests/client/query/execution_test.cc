// Generated statements, run over pieces of several sizes, against one statement over all pairs.
#include "client/query/execution.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/env/random.h"
#include "store/query/mapper.h"

namespace flotilla::query {
namespace {

using client::Query;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// A designated initializer would have to name all fields.
struct Make : Query {
  Make& With(std::string Query::*field, std::string text) {
    this->*field = std::move(text);
    return *this;
  }
  Make& Count() {
    count = true;
    return *this;
  }
  Make& Limit(uint64_t rows) {
    limit = rows;
    return *this;
  }
};

class ExecutionTest : public ::testing::Test {
 protected:
  ExecutionTest() {
    env::Random random(7);
    const std::vector<std::string> countries = {"\"DE\"", "\"de\"", "\"FR\"", "null", "5", "\"5\""};
    for (int i = 0; i < 300; ++i) {
      const std::string total = i % 9 == 0 ? "null" : fmt::format("{}", random.Uniform(400) / 4.0);
      pairs_.push_back({fmt::format("k{:03}", i),
                        fmt::format(R"({{"country":{},"total":{},"n":{}}})",
                                    countries[random.Uniform(countries.size())], total, i % 7)});
    }
  }

  std::string Run(const Query& query, size_t piece_keys) {
    const absl::StatusOr<std::unique_ptr<Execution>> opened = Execution::Open(query, {});
    if (!opened.ok()) return std::string(opened.status().message());
    Execution& execution = **opened;
    absl::StatusOr<bool> needs_more = true;
    for (size_t first = 0; needs_more.value_or(false) && first <= pairs_.size();
         first += piece_keys) {
      store::Piece piece;
      for (size_t i = first; i < std::min(first + piece_keys, pairs_.size()); ++i) {
        piece.Add({pairs_[i].key, pairs_[i].value});
      }
      v1::MapResponse response;
      CHECK_OK(mapper_.Run(execution.plan().map, piece, response));
      needs_more = execution.Add(MapStream::Item({{}, std::move(response)}));
    }
    if (needs_more.value_or(false)) needs_more = execution.Add(MapStream::Item());
    if (!needs_more.ok()) return std::string(needs_more.status().message());
    summary_ = execution.summary();
    std::string text;
    while (execution.Next().value()) {
      for (int column = 0; column < std::ssize(summary_.columns); ++column) {
        const int type = sqlite3_column_type(execution.row(), column);
        text += fmt::format("{}:{} ", type, sql::ColumnBytes(execution.row(), column));
      }
      text += '\n';
    }
    return text;
  }

  void ExpectSame(const Query& query, const std::string& sql) {
    const std::string expected = Run(Make().With(&Query::map, sql), SIZE_MAX / 2);
    ASSERT_THAT(expected, ::testing::Not(StartsWith("map"))) << sql;
    for (const size_t piece_keys : {1000, 37, 2})
      EXPECT_EQ(Run(query, piece_keys), expected) << sql;
  }

  std::vector<client::KeyValue> pairs_;
  env::ManualClock clock_;
  store::Mapper mapper_{{.heap_bytes = 0}, &clock_, nullptr};
  client::QuerySummary summary_;
};

TEST_F(ExecutionTest, AggregatesOfPiecesEqualThoseOfAllKeys) {
  Make all;
  for (auto field : {&Query::sum, &Query::avg, &Query::min, &Query::max}) {
    all.Count().With(field, "value->>'total'");
  }
  const std::string list =
      "count(*), sum(value->>'total'), avg(value->>'total'), min(value->>'total'), "
      "max(value->>'total') FROM kv";
  ExpectSame(all, "SELECT " + list);
  ExpectSame(Make(all).With(&Query::where, "0"), "SELECT " + list + " WHERE 0");
  ExpectSame(all.With(&Query::group_by, "value->>'country'"),
             "SELECT value->>'country', " + list + " GROUP BY 1");
  EXPECT_THAT(summary_.columns, ElementsAre("country", "count", "sum(total)", "avg(total)",
                                            "min(total)", "max(total)"));
  ExpectSame(Make().Count(), "SELECT count(*) FROM kv");
  ExpectSame(Make().With(&Query::avg, "value->>'n', size"),
             "SELECT avg(value->>'n'), avg(size) FROM kv");
  ExpectSame(Make().With(&Query::group_by, "value->>'n' % 2 AS c2, lower(value->>'country') AS c1"),
             "SELECT DISTINCT value->>'n' % 2, lower(value->>'country') FROM kv ORDER BY 1, 2");
}

TEST_F(ExecutionTest, GroupsAreSortedAndLimitedOnlyInTheEnd) {
  const Make sums = Make()
                        .With(&Query::group_by, "value->>'country'")
                        .With(&Query::sum, "value->>'total'")
                        .Limit(3);
  for (const char* order : {"2 desc", "sum DESC", "sum(total) DESC", "\"SUM(total)\" DESC",
                            "sum(value->>'total') DESC NULLS LAST, country"}) {
    ExpectSame(Make(sums).With(&Query::order_by, order),
               "SELECT value->>'country', sum(value->>'total') FROM kv GROUP BY 1 "
               "ORDER BY 2 DESC LIMIT 3");
  }
}

TEST_F(ExecutionTest, DistinctValuesCountOnceOverAllPieces) {
  Make query = Make()
                   .Count()
                   .With(&Query::count_distinct, "value->>'total', value->>'n'")
                   .With(&Query::sum, "size");
  const std::string list =
      "count(*), count(DISTINCT value->>'total'), count(DISTINCT value->>'n'), sum(size) FROM kv";
  ExpectSame(query, "SELECT " + list);
  ExpectSame(Make(query).With(&Query::where, "0"), "SELECT " + list + " WHERE 0");
  ExpectSame(query.With(&Query::group_by, "value->>'country'"),
             "SELECT value->>'country', " + list + " GROUP BY 1");
}

TEST_F(ExecutionTest, HavingSeesWholeGroups) {
  const Make groups = Make()
                          .With(&Query::group_by, "value->>'n'")
                          .Count()
                          .With(&Query::sum, "value->>'total'")
                          .With(&Query::order_by, "sum DESC")
                          .Limit(3);
  for (const char* having :
       {"count >= 43 AND sum > 1.5e3 AND n != 2", "COUNT(*)>=43 and sum(total)>1500 and \"n\"<>2",
        "count(*) >= 43 AND abs(sum(value->>\"total\")) > 1500 AND value->>'n' != 2 -- so"}) {
    ExpectSame(Make(groups).With(&Query::having, having),
               "SELECT value->>'n' n, count(*) c, sum(value->>'total') s FROM kv GROUP BY 1 "
               "HAVING c >= 43 AND s > 1500 AND n != 2 ORDER BY 3 DESC LIMIT 3");
  }
  for (const char* wrong : {"max(size) > 1", "avg(n) > 1", "size > 1"}) {
    EXPECT_THAT(Run(Make(groups).With(&Query::having, wrong), 9),
                HasSubstr("it can use the columns n, count, sum(total)"));
  }
  EXPECT_THAT(Run(Make().With(&Query::having, "1"), 9), StartsWith("having: "));
}

TEST_F(ExecutionTest, PartsOfKeysAndValues) {
  pairs_ = {{"shop/7/x", R"(12,"a,""b""",,-0.5)"
                         "\r\n"}};
  const std::pair<const char*, const char*> cases[] = {{"part(key, '/', 2)", "3:7"},
                                                       {"part(key, '/', -1)", "3:x"},
                                                       {"part(key, '/', 4)", "5:"},
                                                       {"part(key, '/', -4)", "5:"},
                                                       {"part(key, '7/', 1)", "3:shop/"},
                                                       {"csv(value, 2)", "3:a,\"b\""},
                                                       {"csv(value, 3)", "3:"},
                                                       {"number(csv(value, -1))", "2:-0.5"},
                                                       {"number(csv(value, 1))", "1:12"},
                                                       {"number(key)", "5:"},
                                                       {"number(' +12 ')", "1:12"},
                                                       {"number('5e-1')", "2:0.5"},
                                                       {"number('inf')", "5:"},
                                                       {"number('0x10')", "5:"},
                                                       {"number('1e')", "5:"},
                                                       {"number('')", "5:"},
                                                       {"number('12 apples')", "5:"},
                                                       {"csv(key, 2, '/')", "3:7"},
                                                       {"key REGEXP '^shop/[0-9]+/'", "1:1"},
                                                       {"key REGEXP '^7'", "1:0"},
                                                       {"regexp_extract(key, '/(\\d)/')", "3:7"},
                                                       {"regexp_extract(key, 'h.p')", "3:hop"},
                                                       {"regexp_extract(key, 'y')", "5:"},
                                                       {"csv(ttl, 1)", "5:"}};
  for (const auto& [expression, expected] : cases) {
    EXPECT_EQ(Run(Make().With(&Query::select, expression), 9), std::string(expected) + " \n")
        << expression;
  }
}

TEST_F(ExecutionTest, NumbersAreNotComparedOrSortedAsText) {
  const auto is_refused = HasSubstr("write number(value)");
  pairs_ = {{"a", "9"}, {"b", "10"}, {"c", "100"}, {"d", "25"}};
  for (const char* where :
       {"value > 20", "20<=value", "(value) NOT BETWEEN -1 AND 5", "size > 0 AND value<.5",
        "size < value", "value > length(key)", "+value > 20", "value > (SELECT 20)"}) {
    EXPECT_THAT(Run(Make().With(&Query::where, where), 2), is_refused) << where;
  }
  for (const char* where :
       {"value IN (100, 25)", "value + 0 > 20", "20 < value + 0", "1 * value > 20",
        "CAST(value AS INT) > 20", "number(value) > 20", "csv(value, 1) > 20",
        "20 < trim(kv.value)", "ifnull(value, 0) BETWEEN 20 AND 100",
        "part(value, '/', 1) NOT IN (9, 10)", "value > '10' AND value < 2 || '6'"}) {
    EXPECT_EQ(Run(Make().With(&Query::where, where).With(&Query::select, "key"), 2), "3:c \n3:d \n")
        << where;
  }
  for (auto field : {&Query::min, &Query::max, &Query::order_by}) {
    EXPECT_THAT(Run(Make().With(field, "value"), 2), is_refused);
  }
  EXPECT_EQ(Run(Make().With(&Query::max, "number(value), CAST(value AS TEXT), key"), 2),
            "1:100 3:9 3:d \n");
  EXPECT_THAT(Run(Make().With(&Query::group_by, "value AS v").With(&Query::having, "v >= 50"), 2),
              is_refused);
  for (const auto& [map, reduce] :
       {std::pair("SELECT key FROM kv WHERE kv.value > 20", ""),
        {"SELECT max(value) AS m FROM kv", ""},
        {"SELECT value v FROM kv", "SELECT max(v) FROM mapped"},
        {"SELECT value v FROM kv", "SELECT v FROM mapped WHERE v > 20"},
        {"SELECT * FROM kv", "SELECT * FROM mapped ORDER BY ttl DESC, value"}}) {
    EXPECT_THAT(Run(Make().With(&Query::map, map).With(&Query::reduce, reduce), 2),
                HasSubstr("write number("))
        << map;
  }
  pairs_.push_back({"e", "none"});
  for (auto field : {&Query::order_by, &Query::sum, &Query::avg}) {
    EXPECT_THAT(Run(Make().With(field, "value"), 2), is_refused);
  }
  EXPECT_EQ(Run(Make().With(&Query::avg, "number(value)"), 2), "2:36.0 \n");
}

TEST_F(ExecutionTest, AMemberThatIsComparedWithANumberCountsAsOne) {
  pairs_ = {{"a", R"({"s":"9","o":{"s":9},"l":["x"]})"},
            {"b", R"({"s":"100","o":{"s":"100"},"l":["b"]})"},
            {"c", R"({"s":"n/a","o":{},"l":[]})"}};
  for (const char* where :
       {"value->>'s' > 20", "value->'o'->>'s' > 20", "json_extract(value, '$.o.s') = 100",
        "20 < iif(value->>'s' = 100, '21', '3')", "value->>'s' IN (1, '100')",
        "value->'l'->>0 = lower(key)"}) {
    EXPECT_EQ(Run(Make().With(&Query::where, where).With(&Query::select, "key"), 2), "3:b \n")
        << where;
  }
  EXPECT_THAT(Run(Make().With(&Query::group_by, "value->>'s'").With(&Query::having, "s > 20"), 2),
              StartsWith("having: value->>'s' has numbers as text"));
}

TEST_F(ExecutionTest, RowsAreInTheOrderOfKeysUnlessAnotherIsGiven) {
  ExpectSame(Make(), "SELECT key, value FROM kv");
  ExpectSame(Make().With(&Query::select, "size AS c2, substr(key, 2, 2) AS c1 -- a, b").Limit(0),
             "SELECT 1 WHERE 0");
  ExpectSame(Make().With(&Query::select, "-size AS c2, *, 'a, (b' || \"c\" /* , */"),
             "SELECT -size, key, value, 'a, (bc' FROM kv");
  ExpectSame(Make()
                 .With(&Query::select, "value->>'$.n'")
                 .With(&Query::where, "value->>'n' = 1 OR size > 40 -- a comment")
                 .With(&Query::order_by, "n DESC, value->>'total' NULLS LAST")
                 .Limit(70),
             "SELECT value->>'n' FROM kv WHERE value->>'n' = 1 OR size > 40 "
             "ORDER BY 1 DESC, value->>'total' NULLS LAST, key LIMIT 70");
  ExpectSame(Make().With(&Query::select, "key").With(&Query::order_by, "size DESC").Limit(9),
             "SELECT key FROM kv ORDER BY size DESC, key LIMIT 9");
}

TEST_F(ExecutionTest, ALimitInTheOrderOfKeysEndsTheMapEarly) {
  ExpectSame(Make().With(&Query::where, "value->>'n' = 6").Limit(2),
             "SELECT key, value FROM kv WHERE key IN ('k006', 'k013')");
  EXPECT_EQ(summary_.keys, 14u);
}

TEST_F(ExecutionTest, ALimitKeepsTheOrderOfBinaryKeys) {
  pairs_ = {{"a\xff", "v"}, {"b", "v"}, {"c\xff", "v"}};
  ExpectSame(Make(), "SELECT key, value FROM kv");
  ExpectSame(Make().With(&Query::order_by, "value").Limit(2), "SELECT key, value FROM kv LIMIT 2");
}

TEST_F(ExecutionTest, TextInDoubleQuotesIsNeverTakenForAColumn) {
  pairs_ = {{"a", R"({"size":3,"seat":"c1","x1":"it's"})"}};
  const Make query = Make()
                         .With(&Query::sum, "value ->> \"size\"")
                         .With(&Query::where, R"(value->>"seat" = "c1" AND value->>"x1" = "it's")")
                         .With(&Query::order_by, "SUM( value->>'size' )");
  EXPECT_EQ(Run(query, 9), "1:3 \n");
  EXPECT_EQ(Run(Make().With(&Query::map, R"(SELECT "value"->>"size" AS n FROM kv)"), 9), "1:3 \n");
  EXPECT_THAT(Run(Make().With(&Query::where, "key = \"size\""), 9), HasSubstr("single quotes"));
  for (auto field : {&Query::group_by, &Query::order_by}) {
    EXPECT_THAT(Run(Make().With(field, "-\"s\""), 9), HasSubstr("is the same for all keys"));
  }
}

TEST_F(ExecutionTest, TheSummaryNamesTheLeastKeyThatIsNotJson) {
  pairs_.push_back({"z", "text"});
  pairs_.push_back({"a", ""});
  EXPECT_EQ(Run(Make().With(&Query::max, "value->>'n'"), 1), "1:6 \n");
  EXPECT_EQ(summary_.not_json, 2u);
  EXPECT_EQ(summary_.not_json_key, "a");
}

TEST_F(ExecutionTest, WhatWouldSeeOnlyOnePieceIsRefused) {
  for (const char* expression :
       {"count(*)", "row_number() OVER ()", "(SELECT max(size) FROM kv)", "1 + max(size)"}) {
    for (auto field : {&Query::select, &Query::where, &Query::group_by, &Query::order_by}) {
      EXPECT_THAT(Run(Make().With(field, expression), 9), HasSubstr("an expression sees one pair"))
          << expression;
    }
  }
  EXPECT_THAT(Run(Make().With(&Query::group_by, "key collate nocase"), 9), HasSubstr("COLLATE"));
}

TEST_F(ExecutionTest, AnErrorNamesItsFieldAndItsOffset) {
  const Make map = Make().With(&Query::map, "SELECT key FROM kv");
  const std::pair<Make, std::string> cases[] = {
      {Make().With(&Query::select, "key,  1 + sise"), "10 select: no such column: sise"},
      {Make().With(&Query::where, "size >"), "6 where: the expression is incomplete"},
      {Make().With(&Query::where, "size, key"), "-1 where: join conditions with AND or OR"},
      {Make().With(&Query::where, " "), "-1 where: it has no expression"},
      {Make().With(&Query::sum, "size,"), "-1 sum: an item of the list is empty"},
      {Make().With(&Query::order_by, "3"), "-1 order_by: there are columns 1 to 2"},
      {Make().Count().With(&Query::order_by, "size"),
       "0 order_by: it must name one of the columns"},
      {Make().With(&Query::sum, "size, ttl").With(&Query::order_by, "sum"),
       "-1 order_by: sum means"},
      {Make().Count().With(&Query::select, "key"), "-1 select: with groups or aggregates"},
      {Make(map).Limit(1), "-1 map: conditions, columns"},
      {Make().With(&Query::map, "SELECT key FORM kv"), "16 map: near \"kv\": syntax error"},
      {Make().With(&Query::map, "SELECT key, key FROM kv"), "-1 map: duplicate column name"},
      {Make().With(&Query::reduce, "SELECT 1"), "-1 reduce: it needs a map statement"},
      {Make(map).With(&Query::reduce, "SELECT \"kye\" FROM mapped"), "7 reduce: no such column"},
      {Make(map).With(&Query::reduce, "DELETE FROM mapped"), "-1 reduce: it must be one SELECT"}};
  for (const auto& [query, error] : cases) {
    const absl::Status status = Execution::Open(query, {}).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << error;
    EXPECT_THAT(
        fmt::format("{} {}", sql::OffsetOf(status).value_or(-1), std::string(status.message())),
        StartsWith(error));
  }
}

}  // namespace
}  // namespace flotilla::query
