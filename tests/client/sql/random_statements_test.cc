// Random statements give the same results on the cluster as on a local database.
#include <fmt/format.h>

#include <array>
#include <vector>

#include "common/env/random.h"
#include "tests/client/sql/sql_fixture.h"

namespace flotilla::sql::testing {
namespace {

constexpr char kContents[] =
    "SELECT count(*), total(k * length(v)), total(unicode(v)), total(unicode(substr(v, -1))) FROM "
    "t";

std::string RandomChange(env::Random& random) {
  const uint64_t key = random.Uniform(400);
  const uint64_t last = key + random.Uniform(random.Chance(0.2) ? 300 : 5);
  const std::string value =
      fmt::format("printf('%.{}c', char({}))", 1 + random.Uniform(random.Chance(0.2) ? 9000 : 200),
                  65 + random.Uniform(26));
  switch (random.Uniform(8)) {
    case 0:
      return fmt::format("DELETE FROM t WHERE k BETWEEN {} AND {}", key, last);
    case 1:
      return fmt::format("UPDATE t SET v = {} WHERE k BETWEEN {} AND {}", value, key, last);
    case 2:
      return random.Chance(0.5) ? "CREATE INDEX IF NOT EXISTS i ON t(v)" : "DROP INDEX IF EXISTS i";
    default:
      // It often violates the primary key halfway.
      return fmt::format(
          "WITH RECURSIVE n(i) AS (SELECT {} UNION ALL SELECT i + 1 FROM n WHERE i < {}) "
          "INSERT OR {} INTO t SELECT i, {} FROM n",
          key, last,
          std::array{"REPLACE", "IGNORE", "ABORT", "FAIL", "ROLLBACK"}[random.Uniform(5)], value);
  }
}

std::vector<std::string> RandomTransaction(env::Random& random) {
  if (random.Chance(0.06)) {
    return {fmt::format("PRAGMA page_size={}; PRAGMA auto_vacuum={}; VACUUM",
                        512 << random.Uniform(8), random.Uniform(2))};
  }
  if (random.Chance(0.6)) return {RandomChange(random)};
  return {"BEGIN",
          RandomChange(random),
          "SAVEPOINT s",
          RandomChange(random),
          kContents,
          random.Chance(0.5) ? "ROLLBACK TO s" : "RELEASE s",
          RandomChange(random),
          random.Chance(0.7) ? "COMMIT" : "ROLLBACK"};
}

class RandomStatementsTest : public ::testing::TestWithParam<int> {};

TEST_P(RandomStatementsTest, EqualALocalDatabase) {
  env::Random random(GetParam());
  SqlWorld world;
  world.Do([](TxnWorld& it) { it.cluster.Split("_sql/default/page/"); });
  // Some processes have tiny caches, and each has several connections.
  std::vector<std::unique_ptr<Connection>> connections;
  std::vector<Process*> processes;
  for (const uint64_t pages : {3, 100, 100'000}) {
    processes.push_back(&world.AddProcess(kDefaultDatabase, pages * kPageBytes));
    for (const char* cache : {"PRAGMA cache_size=2", "PRAGMA cache_size=1000"}) {
      ASSERT_TRUE(connections.emplace_back(processes.back()->Connect())->Execute(cache).ok());
    }
  }
  const auto local =
      Connection::OpenFile("local", SQLITE_OPEN_READWRITE | SQLITE_OPEN_MEMORY).value();
  for (Connection* connection : {local.get(), connections[0].get()}) {
    ASSERT_EQ(Query(*connection, "CREATE TABLE t(k INTEGER PRIMARY KEY, v)"), "");
  }

  // A reader stays on its snapshot for a while, across commits and checkpoints.
  std::unique_ptr<Connection> reader;
  std::string expected_by_reader;
  for (int step = 0; step < 80; ++step) {
    Connection& connection = *connections[random.Uniform(connections.size())];
    for (const std::string& sql : RandomTransaction(random)) {
      ASSERT_EQ(Query(connection, sql), Query(*local, sql)) << step << ": " << sql;
    }
    const std::string expected = Query(*local, kContents);
    ASSERT_EQ(Query(*connections[random.Uniform(connections.size())], kContents), expected) << step;
    if (!random.Chance(0.25)) continue;
    if (reader != nullptr) {
      ASSERT_EQ(Query(*reader, kContents), expected_by_reader) << step;
    }
    reader = processes[random.Uniform(processes.size())]->Connect();
    ASSERT_EQ(Query(*reader, "BEGIN; PRAGMA user_version"), "0");
    expected_by_reader = expected;
  }
  for (Process* process : {processes.back(), &world.AddProcess()}) {
    EXPECT_EQ(Query(*process->Connect(), "PRAGMA integrity_check"), "ok");
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomStatementsTest, ::testing::Range(1, 7));

}  // namespace
}  // namespace flotilla::sql::testing
