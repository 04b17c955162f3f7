// rqlite's API: its JSON, groups of writes, failures and guards. tests/web/sql_test.py has real
// clusters and transfers.
#include "client/web/sql/routes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <future>
#include <regex>

#include "absl/strings/escaping.h"
#include "tests/client/sql/sql_world.h"
#include "tests/client/web/test_server.h"
#include "tests/support/await.h"

namespace flotilla::web::testing {
namespace {

using nlohmann::json;
using sql::testing::Query;
using ::testing::HasSubstr;
using Loss = client::testing::TxnFault::Loss;

constexpr char kEndless[] = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) ";

class SqlRoutesTest : public ::testing::Test {
 protected:
  SqlRoutesTest() { Execute({"CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE)"}); }

  Reply Send(const std::string& target, const std::string& body, Role role = Role::kWrite) {
    Headers headers = server_.As(role);
    headers.emplace_back("Content-Type", "application/json");
    return server_.Send("POST", target, body, headers);
  }
  // The array of results.
  std::string Post(const std::string& target, const std::string& body, Role role = Role::kWrite) {
    const Reply reply = Send(target, body, role);
    EXPECT_EQ(reply.status, 200) << reply.body;
    const std::string brief =
        std::regex_replace(reply.body, std::regex(R"(,"error_v2":\{.*?\}\})"), "");
    return brief.substr(brief.find('['), brief.rfind(']') + 1 - brief.find('['));
  }
  std::string Execute(const std::vector<std::string>& sql, const std::string& query = "") {
    return Post("/db/execute" + query, json(sql).dump());
  }
  std::string Select(const std::string& sql, const std::string& query = "") {
    return Post("/db/query" + query, json::array({sql}).dump(), Role::kRead);
  }
  std::string Names() { return Query(*other_.Connect(), "SELECT name FROM t ORDER BY name"); }
  int Metric(const std::string& name) {
    const std::string text = server_.Send("GET", "/metrics", "", server_.As(Role::kRead)).body;
    return std::stoi(text.substr(text.find("\n" + name + " ") + name.size() + 2));
  }
  // Runs `requests` as one group, by holding the writer up until all of them wait.
  std::vector<std::string> AsGroup(const std::vector<std::vector<std::string>>& requests) {
    std::promise<void> go_on;
    std::promise<void> is_held;
    auto holder = std::async(std::launch::async, [&] {
      world_.Do([&](auto&) {
        is_held.set_value();
        go_on.get_future().wait();
      });
    });
    is_held.get_future().wait();
    std::vector<std::future<std::string>> replies;
    for (const auto& request : requests) {
      replies.push_back(std::async(std::launch::async, [&] { return Execute(request); }));
      // The writer takes one. Waiting for each keeps them in order, so that a request can be shown
      // not to affect a later one.
      EXPECT_TRUE(Await(std::chrono::minutes(1), [&] {
        return Metric("flotilla_web_sql_waiting_writes") == std::ssize(replies) - 1;
      }));
    }
    go_on.set_value();
    std::vector<std::string> results;
    for (auto& reply : replies) results.push_back(reply.get());
    return results;
  }

  sql::testing::SqlWorld world_;
  client::TxnClient* const client_ = world_.AddProcess().client;
  sql::testing::Process& other_ = world_.AddProcess();
  TestServer server_{[](Router& router, const Services& services) {
                       AddSqlRoutes(
                           router, services,
                           {.max_result_bytes = 1 << 20, .max_loaded_script_bytes = 1 << 20});
                     },
                     {.login = true, .transactions = client_}};
};

TEST_F(SqlRoutesTest, ResultsHaveRqlitesForm) {
  EXPECT_EQ(Post("/db/execute", R"j(["INSERT INTO t(name) VALUES(\"a\")", "", "CREATE TABLE u(x)",
      ["INSERT INTO t VALUES(?, ?)", 7, "b"], ["INSERT INTO t(name) VALUES(:n)", {"n": "c"}],
      "DELETE FROM t WHERE 0", "INSERT INTO t VALUES(9, 'd') RETURNING id"])j"),
            R"([{"last_insert_id":1,"rows_affected":1},{},{"last_insert_id":7,"rows_affected":1},)"
            R"({"last_insert_id":8,"rows_affected":1},{},)"
            R"({"columns":["id"],"types":["integer"],"values":[[9]]}])");
  EXPECT_EQ(Execute({"UPDATE t SET name = upper(name)"}), R"([{"rows_affected":4}])");
  EXPECT_EQ(Select("SELECT *, 0.1 r, NULL n FROM t LIMIT 1"),
            R"([{"columns":["id","name","r","n"],"types":["integer","text","real",""],)"
            R"("values":[[1,"A",0.1,null]]}])");
  EXPECT_EQ(Select("SELECT id FROM t WHERE 0"), R"([{"columns":["id"],"types":["integer"]}])");
  EXPECT_EQ(Select("SELECT id FROM t LIMIT 1", "?associative&qualify_columns"),
            R"([{"types":{"t.id":"integer"},"rows":[{"t.id":1}]}])");
  EXPECT_EQ(Send("/db/query?pretty", R"(["SELECT '[\"' a WHERE 0", ";"])").body,
            "{\n    \"results\": [\n        {\n            \"columns\": [\n                \"a\"\n"
            "            ],\n            \"types\": [\n                \"\"\n            ]\n"
            "        },\n        {}\n    ]\n}\n");
  const json failed = Send("/db/execute?timings", R"j(["INSERT INTO t VALUES(1, 'x')"])j").Json();
  EXPECT_EQ(failed["results"][0]["error"], "UNIQUE constraint failed: t.id");
  EXPECT_EQ(failed["results"][0]["error_v2"]["sqlite"]["extended_code"], 1555);
  EXPECT_TRUE(failed["time"].is_number());
}

TEST_F(SqlRoutesTest, ValuesKeepTheirTypes) {
  Execute({"CREATE TABLE v(b BLOB, yes BOOLEAN, at DATETIME, n INTEGER, s TEXT)"});
  Post("/db/execute", R"j([
      ["INSERT INTO v VALUES(?,?,?,?,?)", [0,255], true, "2024-01-02 03:04:05.5",
       9007199254740993, "a\u0000'); DROP TABLE v;--"],
      ["INSERT INTO v VALUES(?,?,?,?,CAST(x'ff' AS TEXT))", "x'6869'", false, 86400, null],
      ["INSERT INTO v VALUES(?,2,'soon',1e999,'')", []]])j");
  EXPECT_THAT(Select("SELECT * FROM v"),
              HasSubstr(R"([["AP8=",true,"2024-01-02T03:04:05.5Z",9007199254740993,)"
                        R"("a\u0000'); DROP TABLE v;--"],["aGk=",false,"1970-01-02T00:00:00Z",)"
                        "null,\"\xef\xbf\xbd\"],[\"\",true,\"soon\",9e999,\"\"]]"));
  EXPECT_THAT(Select("SELECT b FROM v", "?blob_array"), HasSubstr("[[[0,255]],[[104,105]],[[]]]"));
  EXPECT_THAT(Post("/db/query", R"([["SELECT ?, ?", 1]])"), HasSubstr("not enough args"));
  EXPECT_THAT(Post("/db/query", R"([["SELECT ?", 1, 2]])"), HasSubstr("too many args"));
}

TEST_F(SqlRoutesTest, InvalidRequestsAreRefusedWhole) {
  for (const std::string body :
       {"", "[]", "{}", "[1]", R"j(["INSERT INTO t(name) VALUES('a')", ["SELECT ?", [256]]])j",
        R"([["SELECT :a", {"a": 1, "a": 2}]])"}) {
    EXPECT_EQ(Send("/db/execute", body).status, 400) << body;
  }
  for (const std::string query :
       {"db_timeout=5x", "db_timeout=1h", "trasaction", "db=a/b", "q=1"}) {
    EXPECT_EQ(Send("/db/execute?" + query, R"(["SELECT 1"])").status, 400) << query;
  }
  EXPECT_EQ(Send("/db/execute?db=none", R"j(["CREATE TABLE t(x)"])j").status, 404);
  EXPECT_EQ(Names(), "");
}

TEST_F(SqlRoutesTest, StatusesAreThoseOfRqlite) {
  Execute({"INSERT INTO t(name) VALUES('a')"});
  EXPECT_THAT(Post("/db/execute", R"(["DELETE FROM t\u0000 WHERE 0"])"), HasSubstr("a NUL"));
  EXPECT_EQ(Post("/db/execute?queue&wait", "[]"), "[]");
  EXPECT_EQ(Names(), "a");
  EXPECT_EQ(Send("/db/execute", "nonsense").Header("connection"), "close");
  EXPECT_EQ(Send("/db/execute", R"(["SELECT 1"])", Role::kRead).Header("connection"), "close");
}

TEST_F(SqlRoutesTest, ATextBeyondTheLimitIsAnErrorAndNotNull) {
  EXPECT_THAT(Select("SELECT printf('%s%s', x, x) FROM (SELECT hex(zeroblob(1.5e6)) x)"),
              HasSubstr("can have 4 MiB"));
  EXPECT_THAT(Select("SELECT format('%.*c', 5e6, 'x')"), HasSubstr("can have 4 MiB"));
  EXPECT_THAT(Select("SELECT printf(NULL), ifnull(printf(''), '')"), HasSubstr(R"([[null,""]])"));
}

TEST_F(SqlRoutesTest, ATransactionIsAllOrNothingAndOtherRequestsGoOnAfterErrors) {
  const std::vector<std::string> sql = {"INSERT INTO t(name) VALUES('a')", "nonsense",
                                        "INSERT INTO t(name) VALUES('b')"};
  EXPECT_EQ(json::parse(Execute(sql, "?transaction")).size(), 2u);
  EXPECT_THAT(Execute({sql[0], "COMMIT", "nonsense"}, "?transaction"), HasSubstr("not authorized"));
  EXPECT_THAT(Execute({"BEGIN", sql[0]}), HasSubstr("rolled back"));
  EXPECT_EQ(Names(), "");
  EXPECT_EQ(json::parse(Execute(sql)).size(), 3u);
  EXPECT_EQ(Names(), "a;b");
  EXPECT_THAT(Execute(sql, "?queue"), HasSubstr("UNIQUE constraint failed: t.name"));
  EXPECT_EQ(Execute({"DELETE FROM t"}, "?queue"), "[]");
  EXPECT_EQ(Names(), "");
}

TEST_F(SqlRoutesTest, TheRequestsOfAGroupShareACommitButNothingElse) {
  Execute({"CREATE TABLE child(p REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
           "INSERT INTO t VALUES(1, 'old')"});
  const auto results = AsGroup({{"INSERT INTO t(name) VALUES('a')"},
                                {"INSERT OR ROLLBACK INTO t VALUES(50, 'undone'), (1, 'clash')"},
                                {"PRAGMA foreign_keys=ON", "INSERT INTO child VALUES(404)"},
                                {"CREATE TEMP TABLE t(name)", "PRAGMA query_only=ON"},
                                {"BEGIN", "INSERT INTO t(name) VALUES('left open')"},
                                {"VACUUM"},
                                {"INSERT INTO t(name) VALUES('b' || last_insert_rowid())"},
                                {"INSERT INTO child VALUES(405)"}});
  EXPECT_THAT(results[2], HasSubstr("FOREIGN KEY constraint failed"));
  EXPECT_EQ(results[5], "[{}]");
  EXPECT_EQ(Names(), "a;b0;old");
  EXPECT_EQ(Query(*other_.Connect(), "SELECT p FROM child; PRAGMA integrity_check"), "405;ok");

  const int groups = Metric("flotilla_web_sql_groups_total");
  AsGroup(std::vector(20, std::vector<std::string>{"INSERT INTO child VALUES(1)"}));
  EXPECT_LT(Metric("flotilla_web_sql_groups_total") - groups, 20);
}

TEST_F(SqlRoutesTest, AfterAConflictTheGroupRunsAgainOnTheNewData) {
  const auto rival = other_.Connect();
  ASSERT_EQ(Query(*rival, "BEGIN; INSERT INTO t(name) VALUES('rival'); CREATE TABLE r(x)"), "");
  world_.set_is_patient(true);
  auto reply = std::async(std::launch::async, [this] {
    return Execute({"INSERT INTO t(name) SELECT 'after ' || count(*) FROM t", "CREATE TABLE s(x)"});
  });
  ASSERT_TRUE(Await(std::chrono::minutes(1),
                    [&] { return Metric("flotilla_web_sql_conflicts_total") > 0; }));
  EXPECT_EQ(Query(*rival, "COMMIT"), "");
  world_.set_is_patient(false);
  EXPECT_EQ(reply.get(), R"([{"last_insert_id":2,"rows_affected":1},{}])");
  EXPECT_EQ(Names(), "after 1;rival");
}

TEST_F(SqlRoutesTest, AWriteTakesEffectOnceWhateverIsLost) {
  for (const Loss loss : {Loss::kRequest, Loss::kAnswer, Loss::kDelayed}) {
    world_.SpoilNextCommit({.loss = loss});
    EXPECT_THAT(Execute({"INSERT INTO t(name) SELECT count(*) FROM t"}),
                HasSubstr("rows_affected"));
    world_.Do([](auto& world) { world.DeliverDelayed(); });
  }
  EXPECT_EQ(Names(), "0;1;2");
}

TEST_F(SqlRoutesTest, AnUndeterminedWriteHasNoStatusThatClientsRetry) {
  client::testing::TxnWorld* world = nullptr;
  world_.Do([&world](auto& it) { world = &it; });
  world_.SpoilNextCommit({.loss = Loss::kAnswer, .after = [&] { world->Crash(*client_); }});
  const Reply reply = Send("/db/execute", R"j(["INSERT INTO t(name) VALUES('a')"])j");
  EXPECT_EQ(reply.status, 200);
  EXPECT_THAT(reply.Json()["error"].get<std::string>(), HasSubstr("undetermined"));
  EXPECT_EQ(reply.Json()["results"][0]["error"], reply.Json()["error"]);
  EXPECT_EQ(Send("/db/execute", R"(["DELETE FROM t"])").status, 503);
  EXPECT_EQ(Send("/db/query", R"(["SELECT * FROM t"])").status, 503);
}

TEST_F(SqlRoutesTest, ReadsSeeEveryAcknowledgedWriteUnlessTheLevelIsNone) {
  const auto rival = other_.Connect();
  for (int i = 1; i <= 5; ++i) {
    ASSERT_EQ(Query(*rival, "INSERT INTO t DEFAULT VALUES"), "");
    const std::string count = "[[" + std::to_string(i) + "]]";
    EXPECT_THAT(Select("SELECT count(*) FROM t"), HasSubstr(count));
    EXPECT_THAT(Select("SELECT count(*) FROM t", "?level=none&freshness=1ns"), HasSubstr(count));
  }
  world_.Do([](auto& world) {
    MutexLock lock(world.mutex);
    const auto gets = world.template Sent<kvrpcpb::GetRequest>();
    EXPECT_TRUE(gets.back().context().replica_read());
  });
}

TEST_F(SqlRoutesTest, TheRoleReadChangesNothing) {
  EXPECT_EQ(Send("/db/execute", R"(["SELECT 1"])", Role::kRead).status, 403);
  EXPECT_EQ(Send("/db/load", "DROP TABLE t", Role::kRead).status, 403);
  const sql::Head before = other_.head();
  for (const std::string path : {"/db/query", "/db/request"}) {
    for (const std::string sql : {"DROP TABLE t", "PRAGMA user_version=1", "VACUUM", "ANALYZE",
                                  "SELECT 1; INSERT INTO t DEFAULT VALUES", "BEGIN IMMEDIATE"}) {
      EXPECT_THAT(Post(path, json::array({sql}).dump(), Role::kRead),
                  HasSubstr("attempt to change"))
          << sql;
    }
  }
  EXPECT_EQ(other_.head(), before);
  EXPECT_THAT(Post("/db/request", R"(["INSERT INTO t DEFAULT VALUES", "SELECT id FROM t"])"),
              HasSubstr("[[1]]"));
}

TEST_F(SqlRoutesTest, BasicCarriesTheTokenAndCanNameTheDatabase) {
  const auto status = [this](const std::string& target, const std::string& credentials) {
    return server_
        .Send("GET", target, "", {{"Authorization", "Basic " + absl::Base64Escape(credentials)}})
        .status;
  };
  const std::string token = server_.token(Role::kRead);
  EXPECT_EQ(status("/db/query?q=SELECT+1", "mary:" + token), 200);
  EXPECT_EQ(status("/db/query?q=SELECT+1", "mary:wrong"), 401);
  EXPECT_EQ(status("/db/query?q=SELECT+1", "db.shop:" + token), 404);
  EXPECT_EQ(status("/metrics", "mary:" + token), 401);
}

TEST_F(SqlRoutesTest, SqlReachesNeitherFilesNorTheProcess) {
  const std::string path = ::testing::TempDir() + "flotilla-must-not-exist.db";
  for (const std::string& sql : std::vector<std::string>{
           "ATTACH 'file:" + path + "?vfs=unix' AS a", "VACUUM INTO 'file:" + path + "?vfs=unix'",
           "ATTACH 'file:' || '" + path + "?vfs=unix' AS a", "SELECT load_extension('none')",
           "SELECT fts3_tokenizer('simple')", "PRAGMA hard_heap_limit=1",
           "PRAGMA writable_schema=ON", "PRAGMA Schema_Version=5",
           "SELECT * FROM pragma_soft_heap_limit"}) {
    EXPECT_THAT(Execute({sql}), ::testing::ContainsRegex("not authorized|authorization denied"))
        << sql;
  }
  EXPECT_FALSE(std::filesystem::exists(path));
  EXPECT_EQ(Execute({"CREATE VIRTUAL TABLE words USING fts5(w)",
                     "CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO words "
                     "VALUES(json_quote(new.name)); END",
                     "INSERT INTO t(name) VALUES('found')"})
                .find("error"),
            std::string::npos);
  EXPECT_THAT(Select("SELECT count(*) FROM words('found')"), HasSubstr("[[1]]"));
  EXPECT_THAT(Execute({"DELETE FROM words_data"}), HasSubstr("may not be modified"));
}

TEST_F(SqlRoutesTest, RunawayStatementsEndAtTheirLimitsWithoutEffect) {
  const std::string endless = kEndless;
  EXPECT_THAT(Select(endless + "SELECT count(*) FROM n", "?db_timeout=20ms"),
              HasSubstr("query timeout"));
  EXPECT_THAT(Execute({endless + "INSERT INTO t SELECT i, i FROM n"}, "?db_timeout=20ms"),
              HasSubstr("execute timeout"));
  EXPECT_THAT(Select("SELECT length(randomblob(1e9))"), HasSubstr("can have 4 MiB"));
  EXPECT_THAT(Select(endless + "SELECT hex(zeroblob(1e5)) FROM n", "?db_timeout=10m"),
              HasSubstr("can have 1 MiB"));
  EXPECT_THAT(Execute({endless + "INSERT INTO t SELECT i, i FROM n LIMIT 40 RETURNING "
                                 "hex(zeroblob(1e5))"},
                      "?db_timeout=10m"),
              HasSubstr("can have 1 MiB"));
  std::string columns = "1";
  for (int i = 0; i < 200; ++i) columns += ", zeroblob(4e6 + " + std::to_string(i) + ") || ''";
  EXPECT_THAT(Select("SELECT " + columns, "?db_timeout=10m"), HasSubstr("can use 512 MiB"));
  EXPECT_EQ(Names(), "");
  EXPECT_THAT(Execute({"INSERT INTO t DEFAULT VALUES"}), HasSubstr("rows_affected"));
}

TEST_F(SqlRoutesTest, CallsThatCouldNotBeInterruptedAreRefused) {
  EXPECT_THAT(Select("SELECT trim(hex(zeroblob(1e6)), hex(zeroblob(1e6)))"), HasSubstr("too long"));
  EXPECT_THAT(
      Execute({"CREATE INDEX trimmed ON t(trim(name, 'x'))", "INSERT INTO t VALUES(1, 'xa')",
               "SELECT instr(name, 'a') FROM t WHERE trim(name, 'x') = 'a'"}),
      HasSubstr("[[2]]"));
}

TEST_F(SqlRoutesTest, AnErrorHasItsOffsetOrThatOfItsStatement) {
  const json results =
      Send("/db/execute", R"j(["SELECT 1; SELECT 2 + nope", "SELECT 1;SELECT json('{')"])j").Json();
  EXPECT_EQ(results["results"][0]["error_v2"]["offset"], 21);
  EXPECT_EQ(results["results"][1]["error_v2"]["offset"], 9);
}

TEST_F(SqlRoutesTest, LoadedScriptsShareABudget) {
  const auto load = [this](size_t bytes) {
    return Send("/db/load", "INSERT INTO t DEFAULT VALUES; --" + std::string(bytes, '.')).status;
  };
  EXPECT_EQ(load(1 << 20), 503);
  EXPECT_EQ(load(1 << 19), 200);
  // Parsed, they are larger than their body.
  EXPECT_EQ(Send("/db/execute", json(std::vector<std::string>(20'000)).dump()).status, 503);
  EXPECT_THAT(Select("SELECT count(*) FROM t"), HasSubstr("[[1]]"));
}

TEST_F(SqlRoutesTest, AWriteThatEndsAfterItsDeadlineIsNotReportedAsTimedOut) {
  std::string slow = "0";
  for (int i = 0; i < 40; ++i) slow += " + length(randomblob(1e6))";
  const std::string results =
      Execute({"INSERT INTO t(name) VALUES(" + slow + ")"}, "?db_timeout=20ms");
  EXPECT_EQ(Names(), results.find("timeout") == results.npos ? "40000000" : "") << results;
}

TEST_F(SqlRoutesTest, ARequestEndsAtItsLimitsHoweverManyStatementsItHas) {
  EXPECT_EQ(Execute(std::vector<std::string>(100, "nonsense"), "?db_timeout=1ns"),
            R"([{"error":"execute timeout"}])");
  Execute({"CREATE TABLE wide(" + std::string(100'000, 'x') + ")"});
  const Reply reply = Send("/db/query?db_timeout=10m",
                           json(std::vector<std::string>(100, "SELECT * FROM wide")).dump());
  EXPECT_LT(reply.body.size(), 2u << 20);
  EXPECT_THAT(reply.body.substr(reply.body.size() - 300), HasSubstr("can have 1 MiB"));
}

TEST_F(SqlRoutesTest, ARequestSeesTheNewestSchemaButNothingOfEarlierRequests) {
  ASSERT_EQ(Query(*other_.Connect(), "ALTER TABLE t ADD COLUMN more"), "");
  EXPECT_THAT(Execute({"INSERT INTO t VALUES(1, 'a', 2)", "SELECT changes(), total_changes()"}),
              HasSubstr("[[1,1]]"));
  EXPECT_THAT(Select("SELECT changes(), total_changes()"), HasSubstr("[[0,0]]"));
  ASSERT_EQ(Query(*other_.Connect(), "CREATE TABLE n(x UNIQUE)"), "");
  EXPECT_THAT(Select("PRAGMA index_list(n)"), HasSubstr("sqlite_autoindex_n_1"));
  Execute({"PRAGMA temp.user_version=7"});
  EXPECT_THAT(Select("PRAGMA temp.user_version"), HasSubstr("[[0]]"));
}

TEST_F(SqlRoutesTest, TheServerStopsWhileAStatementRuns) {
  const int hits = Metric("flotilla_web_sql_cache_hits_total");
  auto reply = std::async(std::launch::async, [this] {
    return Send("/db/execute?db_timeout=10m",
                json::array({"INSERT INTO t DEFAULT VALUES",
                             std::string(kEndless) + "SELECT max(i) FROM n"})
                    .dump());
  });
  ASSERT_TRUE(Await(std::chrono::minutes(1),
                    [&] { return Metric("flotilla_web_sql_cache_hits_total") > hits; }));
  server_.web().Stop();
  EXPECT_NE(reply.get().status, 200);
  EXPECT_EQ(Query(*other_.Connect(), "SELECT count(*) FROM t"), "0");
}

}  // namespace
}  // namespace flotilla::web::testing
