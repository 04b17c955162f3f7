// `flotilla txn`, `lock` and the transactional workloads of `bench`, on the store's own commands.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <future>
#include <sstream>

#include "tests/client/cli/cli_harness.h"
#include "tests/client/sdk/txn/txn_fixture.h"

namespace flotilla::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class TxnCliTest : public client::testing::TxnFixture {
 protected:
  using Words = std::vector<std::string>;
  using Loss = client::testing::Loss;

  TxnCliTest() { cli_.UseTransactions(&world_.AddClient()); }

  // The command blocks, so it gets a thread. While only backoffs are pending, the world's time
  // passes no faster than real time.
  testing::CliResult Run(const Words& words, const std::string& input = "") {
    constexpr std::chrono::milliseconds kStep(1);
    auto result = std::async(std::launch::async, [&] { return cli_.Run(words, input); });
    while (true) {
      if (world_.executor.RunOnce()) continue;
      const auto next = world_.executor.next_deadline();
      const bool is_due = next && *next - world_.clock.Now() <= kStep;
      if (!is_due && result.wait_for(kStep) == std::future_status::ready) break;
      world_.clock.Advance(kStep);
    }
    Settle();
    return result.get();
  }
  Json RunJson(Words words, ExitCode expected = ExitCode::kOk, const std::string& input = "") {
    words.emplace_back("--json");
    const testing::CliResult result = Run(words, input);
    EXPECT_EQ(result.code, expected) << result.out << result.err;
    return toolkit::ParseJson(result.out).value();
  }

  // Readline reads the process's own standard input, and keeps its history in $HOME.
  testing::CliResult Type(const std::string& keys) {
    const std::unique_ptr<FILE, int (*)(FILE*)> typed(std::tmpfile(), &std::fclose);
    std::fputs(keys.c_str(), typed.get());
    std::rewind(typed.get());
    const int input = dup(STDIN_FILENO);
    dup2(fileno(typed.get()), STDIN_FILENO);
    setenv("HOME", ::testing::TempDir().c_str(), 1);
    cli_.SitAtTerminal();
    const testing::CliResult result = Run({"txn"});
    dup2(input, STDIN_FILENO);
    close(input);
    return result;
  }

  client::Transaction Holding(const Words& keys) {
    client::Transaction txn =
        Begin({.mode = client::TxnMode::kPessimistic, .lock_ttl = std::chrono::hours(1)}, &other_);
    EXPECT_TRUE(BatchGetForUpdate(txn, keys).ok());
    return txn;
  }
  // Leaves locks of "a", the primary key, and "x": the client crashes while it commits "a".
  void CrashInCommit(Loss loss) {
    world_.Inject("Commit", Crashing(loss));
    Write({"a", "x"}, "new", client::testing::kTwoPhase).IgnoreError();
  }

  testing::CliHarness cli_;
};

TEST_F(TxnCliTest, AScriptWithoutBeginIsOneTransaction) {
  Given({"b", "x"}, "old");
  const auto result =
      Run({"txn"},
          "put a 1\ninsert n 'two words'\nsavepoint s\ndelete a x\nrollback to s\n"
          "delete b\nget n b\nscan --reverse --limit 2\nscan --end n --keys-only\n");
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out,
              StartsWith("n\ttwo words\nb (not found)\nx\told\nn\ttwo words\na\ncommitted at "));
  EXPECT_THAT(result.err, HasSubstr("more rows than --limit 2"));
  EXPECT_EQ(All(), "a=1 n=two words x=old");
}

TEST_F(TxnCliTest, APasteIsReadLineByLine) {
  Type("\x1b[200~begin\rput a 1\rput b 2\rcommit\rput c 3\r\x1b[201~\n");
  EXPECT_EQ(All(), "a=1 b=2 c=3");
}

TEST_F(TxnCliTest, OnATerminalAWrongLineFailsItsTransaction) {
  const testing::CliResult result = Type(
      "begin\nput a 1\nput b two words\nput c 1\ncommit\n"
      "begin pesimistic\nput d 1\ncommit\n"
      "putt e 1\nput f 1\n");
  EXPECT_THAT(result.err, HasSubstr("the transaction has failed; nothing was written"));
  EXPECT_EQ(All(), "f=1");
}

TEST_F(TxnCliTest, NothingRunsIfAnyLineIsWrong) {
  const auto result = Run({"txn"}, "begin\nput a 1\ncommit\nput b\n");
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("line 4: "));
  EXPECT_EQ(Run({"txn", "--check"}, "put a 1\n").code, ExitCode::kOk);
  EXPECT_THAT(Run({"txn", "/no/such.txn"}).err, HasSubstr("/no/such.txn"));
  EXPECT_EQ(All(), "");
}

TEST_F(TxnCliTest, AFailureEndsTheScriptAndKeepsEarlierCommits) {
  const auto result = Run({"txn"},
                          "put a 1\nbegin\nput b 1\nrollback\n"
                          "begin\nput c 1\ninsert a 2\ncommit\nput d 1\n");
  EXPECT_EQ(result.code, ExitCode::kNotSwapped);
  EXPECT_THAT(result.err,
              HasSubstr("line 7: key \"a\" already exists; the script had committed 1"));
  EXPECT_EQ(All(), "a=1");
}

TEST_F(TxnCliTest, ReadsAtATimestamp) {
  const Json first =
      RunJson({"txn", "--commit-mode", "2pc"}, ExitCode::kOk, "put a 1").at("results").at(0);
  EXPECT_EQ(first.at("mode"), "2pc");
  const std::string at = " --at " + first.at("commit_ts").dump() + "\n";
  Given({"a"}, "2");
  const auto result = Run({"txn"}, "get a" + at + "get a\nbegin" + at + "scan\ncommit\n");
  EXPECT_THAT(result.out, StartsWith("a\t1\na\t2\na\t1\nread at ")) << result.err;
}

TEST_F(TxnCliTest, AConflictHasItsOwnExitCodeAndReleasesTheLocks) {
  const client::Transaction holder = Holding({"x"});
  const Json json = RunJson({"txn", "--pessimistic", "--lock-wait", "0"}, ExitCode::kConflict,
                            "get a for update\nget x for update\nput a 1\n");
  EXPECT_EQ(json.at("results").at(0).at("found"), false);
  EXPECT_THAT(json.at("error").at("message").get<std::string>(), StartsWith("line 2: "));
  EXPECT_EQ(json.at("error").at("txn").at("key"), "x");
  EXPECT_EQ(json.at("error").at("txn").at("other_start_ts"), holder.start_ts());
  EXPECT_EQ(world_.LockCount(), 1u);

  kvrpcpb::KeyError conflict;
  conflict.mutable_conflict()->set_conflict_ts(5);
  world_.Inject("Prewrite", {.key_error = conflict});
  EXPECT_EQ(Run({"txn"}, "put a 1").code, ExitCode::kConflict);
}

TEST_F(TxnCliTest, ALostAnswerIsUndetermined) {
  client::ClientOptions options;
  options.timeout = std::chrono::milliseconds(60);
  cli_.UseTransactions(&world_.AddClient(options));
  world_.Inject("Prewrite", {.loss = Loss::kAnswer}, 100);
  const auto result = Run({"txn"}, "put a 1");
  EXPECT_EQ(result.code, ExitCode::kUndetermined);
  EXPECT_THAT(result.err, HasSubstr("undetermined: commit: "));
}

TEST_F(TxnCliTest, NothingIsCommittedAfterTheOutputFailed) {
  std::ostringstream broken;
  broken.setstate(std::ios::badbit);
  cli_.SetOutput(&broken);
  EXPECT_EQ(Run({"txn"}, "get a\nput a 1").code, ExitCode::kFailed);
  EXPECT_EQ(All(), "");
}

TEST_F(TxnCliTest, LockListShowsHoldersAndWaiters) {
  EXPECT_EQ(Run({"lock", "list"}).out, "there are no locks\n");
  const client::Transaction holder = Holding({"a", "x"});
  const std::string key = world_.cluster.codec().ToRequestKey("x");
  std::vector<std::string> asked;
  cli_.probe().list_waiters = [&](const std::string& address, const auto& request) {
    txn::v1::ListWaitersResponse response;
    asked.push_back(address);
    if (asked.size() > 1 || key < request.range().start_key() || key >= request.range().end_key())
      return response;
    deadlock::WaitForEntry& entry = *response.add_waiters();
    entry.set_key(key);
    entry.set_txn(77);
    entry.set_wait_for_txn(holder.start_ts());
    return response;
  };
  const Json json = RunJson({"lock", "list", "--prefix", "x"});
  ASSERT_EQ(json.at("locks").size(), 1u);
  EXPECT_EQ(json.at("locks").at(0).at("primary"), "a");
  EXPECT_EQ(json.at("locks").at(0).at("kind"), "pessimistic");
  EXPECT_EQ(json.at("locks").at(0).at("transaction"), holder.start_ts());
  EXPECT_EQ(json.at("waiters").at(0).at("key"), "x");
  EXPECT_EQ(json.at("waiters").at(0).at("transaction"), 77);
  ASSERT_EQ(asked.size(), 3u);

  cli_.probe().dead.insert(asked[1]);
  const auto result = Run({"lock", "list", "--limit", "1"});
  EXPECT_THAT(result.out, HasSubstr("more than --limit 1"));
  EXPECT_THAT(result.err, HasSubstr("no answer from store 2"));
}

TEST_F(TxnCliTest, TimestampsAreAlsoStrings) {
  const Json commit = RunJson({"txn"}, ExitCode::kOk, "put a 1").at("results").at(0);
  EXPECT_EQ(commit.value("commit_ts_str", ""), commit.at("commit_ts").dump());
  const client::Transaction holder = Holding({"a"});
  const Json lock = RunJson({"lock", "list"}).at("locks").at(0);
  EXPECT_EQ(lock.value("transaction_str", ""), std::to_string(holder.start_ts()));
}

TEST_F(TxnCliTest, LockCommandsNameTheKeyspaceThatTheyCover) {
  EXPECT_THAT(Run({"lock", "list"}).err, HasSubstr("covers keyspace DEFAULT only"));
  EXPECT_EQ(RunJson({"lock", "resolve", "--all"}).value("keyspace", ""), "DEFAULT");
}

TEST_F(TxnCliTest, KeyspaceDeleteCountsTransactionalKeys) {
  Given({"a", "x"}, "v");
  Run({"keyspace", "create", "mine"});
  EXPECT_THAT(Run({"keyspace", "delete", "mine"}).err,
              HasSubstr("with 0 keys and 2 transactional keys"));
}

TEST_F(TxnCliTest, AnExpiredLockIsShownUnchangedAndResolvedWithoutForce) {
  Given({"x"}, "old");
  CrashInCommit(Loss::kRequest);
  world_.RunFor(std::chrono::seconds(10));
  const Json json = RunJson({"lock", "show", "x"});
  EXPECT_EQ(json.at("lock").at("state"), "expired");
  EXPECT_EQ(json.at("versions").at(0).at("value"), "old");
  EXPECT_EQ(world_.LockCount(), 2u);
  EXPECT_EQ(RunJson({"lock", "resolve", "a"}).at("locks").at(0).at("outcome"), "removed");
  EXPECT_EQ(RunJson({"lock", "show", "x"}).at("lock").at("state"), "rolled_back");
  EXPECT_EQ(RunJson({"lock", "resolve", "--all"}).at("resolved"), 1);
  EXPECT_EQ(world_.LockCount(), 0u);
  EXPECT_EQ(All(), "x=old");
  EXPECT_EQ(Run({"lock", "show", "never"}).code, ExitCode::kNotFound);
}

TEST_F(TxnCliTest, ShowPrintsTheLockOfAKeyWithTooManyVersions) {
  for (int i = 0; i < 3; ++i) Given({"a"}, std::string(400, 'v'));
  const client::Transaction holder = Holding({"a"});
  world_.max_answer_bytes = 1000;
  const Json json = RunJson({"lock", "show", "a"});
  EXPECT_EQ(json.at("lock").at("state"), "unknown");
  EXPECT_EQ(json.at("more"), true);
}

TEST_F(TxnCliTest, ForceKeepsACommittedTransactionWhole) {
  CrashInCommit(Loss::kAnswer);
  EXPECT_EQ(RunJson({"lock", "show", "x"}).at("lock").at("state"), "committed");
  EXPECT_THAT(Run({"lock", "resolve", "x", "--force", "--yes"}).out, HasSubstr("committed"));
  EXPECT_EQ(world_.LockCount(), 0u);
  EXPECT_EQ(All(), "a=new x=new");
}

TEST_F(TxnCliTest, ARunningTransactionNeedsForceAndConfirmation) {
  const client::Transaction holder = Holding({"a", "x"});
  const client::Transaction bystander = Holding({"b"});
  EXPECT_EQ(RunJson({"lock", "show", "x"}).at("lock").at("state"), "running");
  EXPECT_EQ(Run({"lock", "resolve"}).code, ExitCode::kUsage);
  EXPECT_EQ(RunJson({"lock", "resolve", "--all"}, ExitCode::kConflict).at("running"), 3);
  const Words force = {"lock", "resolve", "--force", "--transaction",
                       std::to_string(holder.start_ts())};
  EXPECT_THAT(Run(force).err, HasSubstr("2 locks of 1 transaction"));
  cli_.SitAtTerminal();
  EXPECT_EQ(Run(force, "no\n").code, ExitCode::kFailed);
  EXPECT_EQ(world_.LockCount(), 3u);
  EXPECT_EQ(Run(force, "yes\n").code, ExitCode::kOk);
  EXPECT_EQ(world_.LockCount(), 1u);
}

TEST_F(TxnCliTest, BenchRunsEachWorkloadInTransactions) {
  for (const std::string name : {"a", "b", "c", "d", "e", "f", "write", "snapshot"}) {
    const Json json = RunJson({"bench", "--transactional", "--workload", name, "--keys", "20",
                               "--count", "20", "--concurrency", "2", "--seed", "1"});
    EXPECT_EQ(json.at("operations"), 20) << name;
    EXPECT_EQ(json.at("not_found"), 0) << name;
    uint64_t writes = 0;
    for (const auto& [operation, part] : json.at("by_operation").items()) {
      if (operation != "read" && operation != "scan")
        writes += part.at("operations").get<uint64_t>();
    }
    EXPECT_EQ(json.at("commit_modes").at("1pc"), writes) << name;
    EXPECT_EQ(All(), "") << "the keys are deleted after " << name;
  }
  EXPECT_TRUE(cli_.cluster().entries().empty());
}

TEST_F(TxnCliTest, BenchLoadsVersionsAndChecksItsOptions) {
  const Json json = RunJson({"bench", "--transactional", "--workload", "read", "--latest", "--keys",
                             "2", "--versions", "5", "--count", "4", "--keep"});
  EXPECT_EQ(json.at("not_found"), 0);
  const Json versions = RunJson({"lock", "show", "bench/000000000001"}).at("versions");
  EXPECT_EQ(std::count_if(versions.begin(), versions.end(),
                          [](const Json& one) { return one.at("kind") == "put"; }),
            5);
  EXPECT_THAT(Run({"bench", "--workload", "bank", "--keys", "2"}).err, HasSubstr("no balance"));
  for (const Words& words : {Words{"bench", "--pessimistic"}, Words{"bench", "--read-from", "any"},
                             Words{"bench", "--workload", "bank", "--keys", "1"}}) {
    EXPECT_EQ(Run(words).code, ExitCode::kUsage) << words[1];
  }
}

TEST_F(TxnCliTest, BankCountsCommitsAndConflictsAndChecksTheSum) {
  world_.cluster.Split("bench/000000000002");
  Words bank = {"bench", "--workload",    "bank", "--keys", "4", "--count",
                "20",    "--concurrency", "3",    "--seed", "1"};
  const Json json = RunJson(bank);
  EXPECT_EQ(json.at("commits"), 20);
  EXPECT_GT(json.at("conflicts"), 0);
  EXPECT_GT(json.at("commit_modes").at("async"), 0);
  EXPECT_EQ(json.at("sum_after"), 4000);
  bank.insert(bank.end(), {"--pessimistic", "--commit-mode", "2pc"});
  EXPECT_THAT(Run(bank).out, HasSubstr("commits 20 (1pc 0; async 0; 2pc 20)"));
}

TEST_F(TxnCliTest, BankNoticesALostAccount) {
  Given({"bench/000000000000", "bench/000000000001"}, "10");
  // The transfer's own commit is the only write.
  world_.Inject("Prewrite", {.after = [this] {
                  const auto batch = world_.engine.NewBatch();
                  const client::KeyCodec& codec = world_.cluster.codec();
                  batch->DeleteRange(
                      engine::ColumnFamily::kWrite,
                      codec.ToRegionRange(codec.ToRequestRange({"bench/000000000001", "c"})));
                  EXPECT_TRUE(world_.engine.Write(*batch).ok());
                }});
  const auto result = Run({"bench", "--workload", "bank", "--keys", "2", "--count", "1"});
  EXPECT_EQ(result.code, ExitCode::kMismatch);
  EXPECT_THAT(result.err, HasSubstr("2 accounts held 20 before the run, 1 hold"));
}

// The name of the store's error has to cross the boundary of the client library.
TEST_F(TxnCliTest, LockShowLeavesOutVersionsThatExceedAnAnswer) {
  for (int i = 0; i < 3; ++i) Given({"a"}, std::string(100, 'v'));
  world_.max_answer_bytes = 150;
  EXPECT_THAT(Run({"lock", "show", "a"}).out, HasSubstr("the versions are not listed"));
}

}  // namespace
}  // namespace flotilla::cli
