#include "store/query/mapper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "common/env/random.h"

namespace flotilla::store {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

// Each look at it takes ten microseconds.
class TickingClock final : public env::Clock {
 public:
  env::Instant Now() const override { return now_ += std::chrono::microseconds(10); }
  int64_t WallMillis() const override { return 0; }

 private:
  mutable env::Instant now_;
};

class MapperTest : public ::testing::Test {
 protected:
  void TearDown() override { sqlite3_hard_heap_limit64(0); }

  // The values with a space behind each, or the error.
  std::string Run(const std::string& sql) {
    response_.Clear();
    status_ = mapper_.Run(sql, piece_, response_);
    if (!status_.ok()) return std::string(status_.message());
    std::string text;
    for (const query::v1::Value& value : response_.values()) {
      text += value.has_integer() ? std::to_string(value.integer())
              : value.has_real()  ? fmt::format("{:#}", value.real())
              : value.has_text()  ? "'" + value.text() + "'"
              : value.has_blob()  ? "blob:" + value.blob()
                                  : "NULL";
      text += ' ';
    }
    return text;
  }

  TickingClock clock_;
  Mapper mapper_{{.time = std::chrono::milliseconds(100), .output_bytes = kMiB}, &clock_, nullptr};
  Piece piece_;
  query::v1::MapResponse response_;
  absl::Status status_;
};

TEST_F(MapperTest, TextIsTextAndOtherBytesAreBlobs) {
  piece_.Add({"a", "Zoë", 7});
  piece_.Add({"b\xff", std::string_view("x\0y", 3)});
  piece_.Add({"c", ""});
  EXPECT_EQ(Run("SELECT typeof(key), typeof(value), size, ttl FROM kv"),
            "'text' 'text' 4 7 'blob' 'blob' 3 NULL 'text' 'text' 0 NULL ");
  EXPECT_EQ(Run("SELECT key FROM kv WHERE value = '' OR value LIKE \"z%\""), "'a' 'c' ");
  EXPECT_EQ(response_.keys(), 3u);
  EXPECT_EQ(response_.bytes(), 11u);
}

TEST_F(MapperTest, ValuesThatAreNotJsonAreLeftOutAndCountedOnce) {
  for (const auto& [key, value] : {std::pair("e", "{oops"), std::pair("b", R"({"n":1})"),
                                   std::pair("c", ""), std::pair("d", "\"\xff\"")}) {
    piece_.Add({key, value});
  }
  for (const char* sql : {"SELECT value->>'n' FROM kv", "SELECT json_extract(value, '$.n') FROM kv",
                          "SELECT j.value FROM kv, json_each(kv.value) j",
                          "SELECT count(*) FROM kv a, kv b WHERE a.value->>'n' = b.value->>'n'"}) {
    EXPECT_EQ(Run(sql), "1 ") << sql;
    EXPECT_EQ(response_.not_json(), 3u) << sql;
    EXPECT_EQ(response_.not_json_key(), "c") << sql;
  }
  for (const char* sql : {"SELECT count(value) FROM kv", "SELECT count(json_array(size)) FROM kv",
                          "SELECT count(json(size)) FROM kv",
                          "SELECT count(iif(json_valid(value), value->>'x' IS NULL, 0)) FROM kv"
                          " WHERE typeof(value) = 'text' OR key = 'd'"}) {
    EXPECT_EQ(Run(sql), "4 ") << sql;
    EXPECT_EQ(response_.not_json(), 0u) << sql;
  }
}

TEST_F(MapperTest, AMalformedObjectIsLeftOutOnlyOnRequest) {
  piece_.Add({"cut", R"( { "n":2)"});
  piece_.Add({"whole", R"({"n":1})"});
  EXPECT_THAT(Run("SELECT sum(value->>'n') FROM kv"), HasSubstr("is malformed JSON"));
  EXPECT_EQ(Run("SELECT sum(value->>'n') FROM kv WHERE json_valid(value)"), "1 ");
}

TEST_F(MapperTest, AnErrorInARowNamesItsKey) {
  piece_.Add({"good", R"({"a":"{}"})"});
  piece_.Add({"bad\n", R"({"a":"text"})"});
  EXPECT_EQ(Run("SELECT value->>'a'->>'b' FROM kv"), R"(malformed JSON, at the key "bad\n")");
}

std::string DrawJson(env::Random& random, int depth) {  // NOLINT(misc-no-recursion)
  const std::vector<std::string> scalars = {
      "null",
      "true",
      "false",
      "0",
      "-0",
      "-17",
      "999999999999999999",
      "-9223372036854775808",
      "9223372036854775808",
      "1e3",
      "2E-2",
      "-0.0",
      "1e999",
      "\"\"",
      "\"Zoë\"",
      R"("a\nb\u00e9")",
      fmt::format("{}.{}", random.Uniform(100000), random.Uniform(1000))};
  const std::vector<std::string> names = {"a", "b", "ab", R"(\u0061)", "a.b", "", "0"};
  if (depth > 0 && random.Chance(0.3 * depth + 0.4)) return scalars[random.Uniform(scalars.size())];
  const bool is_object = random.Chance(0.85);
  std::string json;
  for (uint64_t left = random.Uniform(5); left > 0; --left) {
    json += json.empty() ? "" : random.Chance(0.2) ? " ,\n" : ",";
    if (is_object) json += fmt::format("\"{}\":", names[random.Uniform(names.size())]);
    json += DrawJson(random, depth + 1);
  }
  return is_object ? "{" + json + "}" : "[ " + json + "]";
}

TEST_F(MapperTest, TheShortcutForJsonAgreesWithSqlite) {
  env::Random random(35);
  for (int round = 0; round < 30; ++round) {
    Piece accepted;
    for (int i = 0; i < 200; ++i) {
      std::string json = DrawJson(random, 0);
      if (random.Chance(0.2)) json[random.Uniform(json.size())] = "\"\\,:}]0e.- x"[i % 12];
      piece_ = {};
      piece_.Add({"alone", json});
      if (Run("SELECT value->>'a' FROM kv").find("is malformed JSON") == std::string::npos) {
        accepted.Add({std::to_string(i), json});
      } else {
        ASSERT_EQ(Run("SELECT typeof(value) = 'text' AND json_valid(value) FROM kv"), "0 ") << json;
      }
    }
    piece_ = std::move(accepted);
    for (const char* call : {"{}->>'a'", "{}->>'$.ab'", "json_extract({}, '$.b')", "{}->>'a.b'",
                             "{}->>0", "json_array(json_extract({}, '$.a'))"}) {
      const auto with = [call](const char* argument) {
        return fmt::format(fmt::runtime(call), argument);
      };
      const std::string own = Run(fmt::format("SELECT key, {} FROM kv", with("value")));
      ASSERT_TRUE(status_.ok()) << status_;
      ASSERT_EQ(own,
                Run(fmt::format(
                    "SELECT key, {} FROM kv WHERE json_valid(value) AND typeof(value) = 'text'",
                    with("(value || '')"))))
          << call << " in round " << round;
    }
  }
}

TEST_F(MapperTest, AValueThatWasScannedEarlierIsNotTakenForTheLastOne) {
  piece_.Add({"a", R"({"n":1})"});
  piece_.Add({"b", R"({"n":2})"});
  EXPECT_EQ(Run("SELECT a.value->>'n', b.value->>'n' FROM kv a CROSS JOIN kv b"),
            "1 1 1 2 2 1 2 2 ");
}

TEST_F(MapperTest, OnlyASelectWithListedFunctionsRuns) {
  piece_.Add({"a", "1"});
  for (const char* sql :
       {"", "DELETE FROM kv", "CREATE TABLE t(a)", "ATTACH ':memory:' AS other", "VACUUM",
        "PRAGMA hard_heap_limit=1", "BEGIN", "EXPLAIN SELECT 1", "SELECT 1; SELECT 2", "SELECT ?",
        "SELECT * FROM pragma_database_list", "SELECT * FROM dbstat", "SELECT rowid FROM kv"}) {
    Run(sql);
    EXPECT_TRUE(absl::IsInvalidArgument(status_)) << sql << ": " << status_;
  }
  for (const char* call : {"random()", "randomblob(1)", "load_extension('x')", "changes()",
                           "fts3_tokenizer('simple')", "sqlite_version()", "CURRENT_TIMESTAMP"}) {
    EXPECT_THAT(Run(fmt::format("SELECT {}", call)), HasSubstr("is not available")) << call;
  }
  for (const char* call : {"date()", "datetime('NOW')", "strftime('%s')", "time(0, 'localtime')",
                           "date('now' || char(0))"}) {
    EXPECT_THAT(Run(fmt::format("SELECT {}", call)), HasSubstr("differ between stores")) << call;
  }
  EXPECT_EQ(Run("SELECT date(86400, 'unixepoch'), printf('%05.1f', 2), instr('abc', 'c'), "
                "trim('xax', 'x'), json_array(json_patch('{}', '{\"a\":1}')); -- the end"),
            R"('1970-01-02' '002.0' 3 'a' '[{"a":1}]' )");
}

TEST_F(MapperTest, TimeOutputAndMemoryAreLimited) {
  piece_.Add({"a", "1"});
  const auto endless = [](const char* select) {
    return fmt::format("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) {}",
                       select);
  };
  const std::pair<std::string, const char*> cases[] = {
      {endless("SELECT count(*) FROM n"), "the statement has run for its limit of 0.1 s"},
      {endless("SELECT i FROM n"), "the rows of one piece exceed the limit of 1 MiB"},
      {endless("SELECT zeroblob(1000000) || i FROM n ORDER BY -i"),
       "out of memory: SQL can use 128"},
      {"SELECT length(hex(zeroblob(9000000)))", "string or blob too big: a value or a row can"}};
  for (const auto& [sql, error] : cases) {
    EXPECT_THAT(Run(sql), StartsWith(error));
    EXPECT_TRUE(absl::IsResourceExhausted(status_)) << status_;
    EXPECT_EQ(Run("SELECT value->>'$' FROM kv"), "1 ") << "after " << sql;
  }
}

TEST_F(MapperTest, OneRowWithManyCallsIsLimitedToo) {
  piece_.Add({"a", "1"});
  std::string sum = "0";
  for (int i = 0; i < 200; ++i) sum += fmt::format(" + length(hex(zeroblob(size + 7e6 + {})))", i);
  EXPECT_THAT(Run("SELECT " + sum + " FROM kv"), StartsWith("string or blob too big"));
  EXPECT_EQ(Run("SELECT length(hex(zeroblob(size + 7e6))) FROM kv"), "14000002 ");
  // The limit passes at the third look at the clock.
  Mapper hasty({.time = std::chrono::microseconds(25)}, &clock_, nullptr);
  const absl::Status status =
      hasty.Run("SELECT instr(key, 1), instr(key, 2), instr(key, 3), instr(key, 4) FROM kv", piece_,
                response_);
  EXPECT_TRUE(absl::IsResourceExhausted(status)) << status;
}

TEST_F(MapperTest, OnlyTheWidthsOfAFormatCount) {
  EXPECT_EQ(Run("SELECT printf('%.*f%% %-*s %d', 1, 1234567890.5, 2, 'a', 1700000000)"),
            "'1234567890.5% a  1700000000' ");
}

TEST_F(MapperTest, CallsThatCouldNotBeInterruptedAreRefused) {
  for (const char* call :
       {"instr(a, b)", "replace(a, b, '')", "trim(a, b)", "a LIKE substr(b, -999)",
        "printf('%.*c', 2000000000, 'x')", "format('%.2000000000c', 'x')"}) {
    EXPECT_THAT(Run(fmt::format("SELECT {} FROM (SELECT hex(zeroblob(4000000)) AS a, "
                                "hex(zeroblob(2000000)) || 'x' AS b)",
                                call)),
                HasSubstr(" too l"))
        << call;
  }
}

}  // namespace
}  // namespace flotilla::store
