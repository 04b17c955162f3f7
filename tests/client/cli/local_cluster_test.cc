// `flotilla up` and `down`, with processes that are only told of.
#include "client/cli/local/local_cluster.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>
#include <fstream>
#include <tuple>
#include <utility>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using testing::CliHarness;
using testing::CliResult;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::IsSupersetOf;
using ::testing::Not;
using ::testing::Pair;
using ::testing::SizeIs;

class LocalClusterTest : public ::testing::Test {
 protected:
  LocalClusterTest()
      : directory_(::testing::TempDir() + "local_cluster_" +
                   ::testing::UnitTest::GetInstance()->current_test_info()->name()) {
    std::filesystem::remove_all(directory_);
    // As a new PD does.
    cli_.cluster().CountIdsFrom(1);
  }
  ~LocalClusterTest() override { std::filesystem::remove_all(directory_); }

  // Only the servers; local_web_test.cc has the rest.
  CliResult Up(const std::vector<std::string>& more = {}) {
    std::vector<std::string> line = {"up",    "--data",   directory_, "--port-base",
                                     "20000", "--detach", "--no-web"};
    line.insert(line.end(), more.begin(), more.end());
    return cli_.Run(line);
  }
  CliResult Down() { return cli_.Run({"down", "--data", directory_}); }

  const std::string directory_;
  CliHarness cli_;
};

TEST_F(LocalClusterTest, ATransactionalClusterStaysOne) {
  EXPECT_THAT(Up({"--transactional"}).err, HasSubstr("requires --api-version 1"));
  const auto flagged = [this] {
    return std::ranges::count_if(cli_.processes().running, [](const auto& process) {
      return std::ranges::count(process.second, "--transactional") == 1;
    });
  };
  ASSERT_EQ(Up({"--api-version", "1", "--transactional"}).code, ExitCode::kOk);
  EXPECT_EQ(flagged(), 3);
  ASSERT_EQ(Down().code, ExitCode::kOk);
  ASSERT_EQ(Up().code, ExitCode::kOk);
  EXPECT_EQ(flagged(), 3);
}

TEST_F(LocalClusterTest, UpStartsEverythingAndDownStopsIt) {
  cli_.cluster().BeforePd("pdpb.PD/GetAllStores", [this] {
    cli_.cluster().AddPdError(absl::FailedPreconditionError("cluster is not bootstrapped"));
  });
  const CliResult up = Up();
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, HasSubstr("PD is at 127.0.0.1:20000"));
  EXPECT_THAT(cli_.processes().running, SizeIs(6));
  EXPECT_FALSE(cli_.processes().catches) << "it does not stay";
  EXPECT_TRUE(std::filesystem::exists(directory_ + "/cluster.json"));
  EXPECT_TRUE(std::filesystem::exists(directory_ + "/logs"));
  const CliResult down = Down();
  EXPECT_EQ(down.code, ExitCode::kOk);
  EXPECT_THAT(down.out, HasSubstr("store-1 (pid 103) stopped"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
  // Stores first.
  EXPECT_GE(cli_.processes().signals.front().first, 103);
  EXPECT_EQ(Down().out, "nothing was running\n");
}

TEST_F(LocalClusterTest, CommandsNameDirectoriesPortsAndPd) {
  ASSERT_EQ(Up({"--pds", "1", "--store-flag=--a=1", "--api-version", "1"}).code, ExitCode::kOk);
  const auto stores = cli_.processes().FindByProgram("flotilla-store");
  ASSERT_EQ(stores.size(), 3u);
  EXPECT_THAT(stores[1].arguments, Contains(directory_ + "/store-2"));
  EXPECT_THAT(stores[1].arguments, Contains("127.0.0.1:20102"));
  EXPECT_THAT(stores[1].arguments, Contains("127.0.0.1:20000"));
  EXPECT_THAT(stores[1].arguments, Contains("--a=1"));
}

TEST_F(LocalClusterTest, UpOnTheSameDirectoryBringsTheSameClusterBack) {
  ASSERT_EQ(Up({"--stores", "3", "--pds", "1", "--store-flag=--a=1"}).code, ExitCode::kOk);
  ASSERT_EQ(Down().code, ExitCode::kOk);
  const CliResult again = Up();
  EXPECT_EQ(again.code, ExitCode::kOk) << again.err;
  EXPECT_THAT(again.out, HasSubstr("holds a cluster of 1 PD member and 3 stores"));
  EXPECT_THAT(cli_.processes().running, SizeIs(4));
  EXPECT_THAT(cli_.processes().running.rbegin()->second, Contains("--a=1"));
}

TEST_F(LocalClusterTest, StoresAreNamedByTheIdsThatPdGives) {
  cli_.cluster().CountIdsFrom(7);
  ASSERT_EQ(Up({"--stores", "2"}).code, ExitCode::kOk);
  const auto stores = cli_.processes().FindByProgram("flotilla-store");
  ASSERT_EQ(stores.size(), 2u);
  EXPECT_THAT(stores[0].arguments, IsSupersetOf({directory_ + "/store-7", std::string("7"),
                                                 std::string("127.0.0.1:20101")}));
  EXPECT_THAT(stores[1].arguments, IsSupersetOf({directory_ + "/store-8", std::string("8"),
                                                 std::string("127.0.0.1:20102")}));
}

// Its directories are numbered in the order of their start, and PD gave the ids.
TEST_F(LocalClusterTest, AClusterWhoseStoreIdsPdChoseStartsGrowsAndStops) {
  std::filesystem::create_directories(directory_);
  std::ofstream file(directory_ + "/cluster.json");
  file << R"({"format": 1, "pd_address": "127.0.0.1:20000", "stores": 2, "pds": 1,
              "port_base": 20000, "api_version": 2, "pd_flags": [], "store_flags": ["--a=1"],
              "processes": [)";
  const char* separator = "";
  for (const auto& [name, port, status_port] :
       {std::tuple("pd-1", 20000, 20251), {"store-1", 20101, 20201}, {"store-2", 20102, 20202}}) {
    file << separator << R"({"name": ")" << name << R"(", "pid": 0, "address": "127.0.0.1:)" << port
         << R"(", "status_address": "127.0.0.1:)" << status_port << R"(", "data": ")" << directory_
         << "/" << name << R"(", "log": ")" << directory_ << "/logs/" << name << R"(.log"})";
    separator = ", ";
  }
  file << "]}";
  file.close();
  cli_.cluster().CountIdsFrom(1005);
  cli_.cluster().MoveStore(1, "127.0.0.1:20102");
  const CliResult up = Up({"--stores", "3"});
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  const auto stores = cli_.processes().FindByProgram("flotilla-store");
  ASSERT_EQ(stores.size(), 3u);
  EXPECT_THAT(stores[1].arguments, Contains(directory_ + "/store-2"));
  EXPECT_THAT(stores[1].arguments, Contains("--a=1"));
  EXPECT_THAT(stores[0].arguments, Not(Contains("--store-id")));
  EXPECT_THAT(up.out, HasSubstr("store 1 is in " + directory_ + "/store-2\n"));
  EXPECT_THAT(stores[2].arguments,
              IsSupersetOf({directory_ + "/store-1005", std::string("127.0.0.1:20103")}));
  EXPECT_THAT(Down().out, HasSubstr("store-1005 (pid 103) stopped"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, ARemovedStoreStaysAway) {
  ASSERT_EQ(Up({"--pds", "1"}).code, ExitCode::kOk);
  ASSERT_EQ(Down().code, ExitCode::kOk);
  cli_.cluster().Bury(2);
  const CliResult up = Up();
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, HasSubstr("store-2 was removed from the cluster: it is not started, and " +
                                directory_ + "/store-2 may be deleted"));
  EXPECT_THAT(up.out, HasSubstr("healthy: 1 PD member and 2 stores"));
  EXPECT_THAT(cli_.processes().running, SizeIs(3));
  // A new one in its place has an id, and so a directory, of its own.
  cli_.cluster().AddStore(4);
  ASSERT_EQ(Up({"--stores", "3"}).code, ExitCode::kOk);
  EXPECT_THAT(cli_.processes().running.rbegin()->second, Contains(directory_ + "/store-4"));
  ASSERT_EQ(Down().code, ExitCode::kOk);
  EXPECT_THAT(Up().out, Not(HasSubstr("was removed"))) << "it was said once";
}

TEST_F(LocalClusterTest, ALostStoreIsReplaced) {
  ASSERT_EQ(Up({"--pds", "1"}).code, ExitCode::kOk);
  ASSERT_EQ(Down().code, ExitCode::kOk);
  cli_.cluster().DeclareLost(2);
  cli_.cluster().CountIdsFrom(4);
  cli_.cluster().AddStore(4);
  // Meanwhile PD makes the lost replica anew.
  cli_.processes().on_pause = [this, is_made = false]() mutable {
    if (std::exchange(is_made, true)) return;
    cli_.cluster().MovePeer(1, 2, 4);
    cli_.cluster().Bury(2);
  };
  const CliResult up = Up();
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, HasSubstr("store-2 was declared lost: a new store is started in its place, "
                                "and " +
                                directory_ + "/store-2 may be deleted"));
  EXPECT_THAT(up.out, HasSubstr("healthy: 1 PD member and 3 stores"));
  const auto stores = cli_.processes().FindByProgram("flotilla-store");
  ASSERT_EQ(stores.size(), 3u);
  EXPECT_THAT(stores[2].arguments, Contains(directory_ + "/store-4"));
}

TEST_F(LocalClusterTest, ARemovedMemberOfPdStaysAway) {
  ASSERT_EQ(Up({"--stores", "1"}).code, ExitCode::kOk);
  ASSERT_EQ(Down().code, ExitCode::kOk);
  std::vector<membership::v1::MemberDetail>& known = cli_.steering().membership.members;
  known.erase(known.begin() + 1);
  cli_.probe().pd_plans["127.0.0.1:2379"].set_cluster_id(42);
  // It ends by itself when it is started.
  cli_.processes().dies_at_start = "/pd-2";
  const CliResult up = Up();
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, HasSubstr("pd-2 was removed from the cluster"));
  ASSERT_EQ(Down().code, ExitCode::kOk);
  cli_.processes().dies_at_start = "";
  ASSERT_EQ(Up().code, ExitCode::kOk);
  const auto members = cli_.processes().FindByProgram("flotilla-pd");
  ASSERT_EQ(members.size(), 2u);
  EXPECT_THAT(members[0].arguments,
              Contains("pd-1=127.0.0.1:20000,pd-2=127.0.0.1:20001,pd-3=127.0.0.1:20002"))
      << "the founders stay";
  const auto stores = cli_.processes().FindByProgram("flotilla-store");
  EXPECT_THAT(stores[0].arguments, Contains("127.0.0.1:20000,127.0.0.1:20002"));
}

// PD went on without pd-2 and pd-3. The one still has its old data, the other one was emptied.
TEST_F(LocalClusterTest, MembersOfARecoveredPdJoinAgain) {
  ASSERT_EQ(Up({"--stores", "1"}).code, ExitCode::kOk);
  ASSERT_EQ(Down().code, ExitCode::kOk);
  std::vector<membership::v1::MemberDetail>& known = cli_.steering().membership.members;
  const membership::v1::MemberDetail emptied = known[2];
  known.resize(1);
  cli_.probe().pd_plans["127.0.0.1:2379"].mutable_position()->set_recovered_at_ms(5);
  cli_.processes().dies_at_start = "/pd-2";
  cli_.processes().on_pause = [&] {
    if (known.size() == 1) known.push_back(emptied);
  };
  const CliResult up = Up();
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, HasSubstr("healthy: 2 PD members and 1 store in"));
  EXPECT_THAT(up.out, HasSubstr("note: pd-2 is not running: PD was recovered without it, and its "
                                "data are out of date. Empty " +
                                directory_ + "/pd-2 and run `flotilla up` again"));
  EXPECT_THAT(up.out, Not(HasSubstr("was removed")));
  EXPECT_THAT(cli_.processes().running, SizeIs(3));
  EXPECT_THAT(Up().err, HasSubstr("its cluster is running; `flotilla down --data " + directory_ +
                                  "` stops it. pd-2 is not running"));
  // As it says.
  cli_.processes().dies_at_start = "";
  known.push_back(emptied);
  known.back().mutable_member()->set_name("pd-2");
  ASSERT_EQ(Up().code, ExitCode::kOk);
  EXPECT_THAT(cli_.processes().running, SizeIs(4));
}

TEST_F(LocalClusterTest, AnotherUsersClusterIsRefused) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  cli_.processes().foreign.insert(102);
  const CliResult down = Down();
  EXPECT_EQ(down.code, ExitCode::kFailed);
  EXPECT_THAT(down.err, HasSubstr("pd-3 (pid 102) belongs to the user somebody"));
  EXPECT_THAT(cli_.processes().signals, IsEmpty());
  EXPECT_THAT(cli_.processes().running, SizeIs(6));
}

TEST_F(LocalClusterTest, ARelativeDirectoryIsNamedInFull) {
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::create_directories(directory_);
  std::filesystem::current_path(directory_);
  const CliResult up = cli_.Run({"up", "--data", "new/c", "--port-base", "20000", "--detach"});
  std::filesystem::current_path(before);
  EXPECT_THAT(up.out, HasSubstr("flotilla down --data " + directory_ + "/new/c\n")) << up.err;
  EXPECT_THAT(cli_.processes().running[100], Contains(directory_ + "/new/c/pd-1"));
}

TEST_F(LocalClusterTest, AnEmptyNameIsNotTheRootDirectory) {
  for (const char* command : {"up", "down"}) {
    const CliResult result = cli_.Run({command, "--data", ""});
    EXPECT_EQ(result.code, ExitCode::kUsage);
    EXPECT_THAT(result.err, HasSubstr("--data: it names no directory"));
  }
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, ASymbolicLinkIsTheSameCluster) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  const std::string link = directory_ + "_link";
  std::filesystem::remove(link);
  std::filesystem::create_directory_symlink(directory_, link);
  const CliResult down = cli_.Run({"down", "--data", link + "/"});
  std::filesystem::remove(link);
  EXPECT_THAT(down.out, HasSubstr("pd-1 (pid 100) stopped"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, ProcessesAreFoundHoweverTheirDirectoryIsWritten) {
  ASSERT_EQ(Up({"--pds", "1", "--stores", "1"}).code, ExitCode::kOk);
  std::filesystem::create_directories(directory_ + "/store-1");
  cli_.processes().running[101] = {"/x/flotilla-store",
                                   "--data-dir=" + directory_ + "/logs/../store-1"};
  EXPECT_THAT(Down().out, HasSubstr("store-1 (pid 101) stopped"));
}

TEST_F(LocalClusterTest, ProcessesAreFoundThoughTheirDirectoryWasMoved) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  const std::string moved = directory_ + "_moved";
  std::filesystem::remove_all(moved);
  std::filesystem::rename(directory_, moved);
  const CliResult down = cli_.Run({"down", "--data", moved});
  std::filesystem::remove_all(moved);
  EXPECT_THAT(down.out, HasSubstr("store-1 (pid 103) stopped"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, AFileThatCannotBeReadIsNotAMissingCluster) {
  std::filesystem::create_directories(directory_ + "/cluster.json");
  const CliResult down = Down();
  EXPECT_EQ(down.code, ExitCode::kFailed);
  EXPECT_THAT(down.err, HasSubstr("/cluster.json cannot be read: Is a directory"));
  EXPECT_THAT(Up().err, HasSubstr("/cluster.json cannot be read"));
}

TEST_F(LocalClusterTest, DownEndsThoughAProcessDoesNot) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  cli_.processes().stubborn.insert(104);
  cli_.processes().undead.insert(104);
  const CliResult down = Down();
  EXPECT_EQ(down.code, ExitCode::kFailed);
  EXPECT_THAT(down.out, HasSubstr("store-2 (pid 104) was killed and still has not exited"));
}

TEST_F(LocalClusterTest, UpAddsStoresToAClusterThatRuns) {
  ASSERT_EQ(Up({"--stores", "1", "--pds", "1", "--store-flag=--a=1"}).code, ExitCode::kOk);
  ASSERT_THAT(cli_.processes().running, SizeIs(2));
  const CliResult grown = Up({"--stores", "3"});
  EXPECT_EQ(grown.code, ExitCode::kOk) << grown.err;
  EXPECT_THAT(grown.out, HasSubstr("healthy: 1 PD member and 3 stores"));
  EXPECT_THAT(cli_.processes().running, SizeIs(4));
  EXPECT_THAT(cli_.processes().running.rbegin()->second, Contains(directory_ + "/store-3"));
  EXPECT_THAT(cli_.processes().running.rbegin()->second, Contains("--a=1"));
  EXPECT_EQ(Down().code, ExitCode::kOk);
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, AddedStoresStayThoughTheClusterIsNotHealthy) {
  ASSERT_EQ(Up({"--stores", "1", "--pds", "1"}).code, ExitCode::kOk);
  cli_.probe().dead.insert("store-1");
  const CliResult grown = Up({"--stores", "3", "--healthy-within", "12"});
  EXPECT_EQ(grown.code, ExitCode::kUnhealthy);
  EXPECT_THAT(grown.err, HasSubstr("waiting for a healthy cluster: store 1 at store-1 does not"));
  EXPECT_THAT(grown.err, HasSubstr("not healthy after 12 s: store 1 at store-1 does not answer"));
  EXPECT_THAT(grown.err, HasSubstr("No server was stopped; `flotilla status` shows when"));
  EXPECT_THAT(cli_.processes().running, SizeIs(4));
  EXPECT_THAT(cli_.processes().signals, IsEmpty());
}

TEST_F(LocalClusterTest, AddedStoresStayThoughAnOldOneEnds) {
  ASSERT_EQ(Up({"--stores", "2", "--pds", "1"}).code, ExitCode::kOk);
  cli_.processes().running.erase(101);
  cli_.processes().dies_at_start = "store-1";
  const CliResult grown = Up({"--stores", "3"});
  EXPECT_EQ(grown.code, ExitCode::kUnhealthy);
  EXPECT_THAT(grown.err, HasSubstr("store-1 has exited"));
  EXPECT_THAT(cli_.processes().running, SizeIs(3));
}

TEST_F(LocalClusterTest, UpTakesNobodyAway) {
  ASSERT_EQ(Up({"--pds", "1"}).code, ExitCode::kOk);
  const CliResult fewer = Up({"--stores", "2"});
  EXPECT_EQ(fewer.code, ExitCode::kFailed);
  EXPECT_THAT(fewer.err, HasSubstr("a cluster of 3 stores, not 2; `flotilla store remove`"));
  const CliResult members = Up({"--pds", "3"});
  EXPECT_EQ(members.code, ExitCode::kFailed);
  EXPECT_THAT(members.err, HasSubstr("a cluster of 1 PD member, not 3; `flotilla-pd --join`"));
  EXPECT_THAT(cli_.processes().running, SizeIs(4));
}

TEST_F(LocalClusterTest, UpStartsOnlyWhatIsMissing) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  cli_.processes().running.erase(104);
  ASSERT_EQ(Up().code, ExitCode::kOk);
  EXPECT_THAT(cli_.processes().running, SizeIs(6));
  EXPECT_THAT(cli_.processes().running.rbegin()->second, Contains(directory_ + "/store-2"));
}

TEST_F(LocalClusterTest, UpRefusesWhatIsInUse) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  const CliResult twice = Up();
  EXPECT_EQ(twice.code, ExitCode::kFailed);
  EXPECT_THAT(twice.err, HasSubstr("is in use: its cluster is running"));
  EXPECT_THAT(cli_.processes().running, SizeIs(6)) << "and nothing was stopped";
}

TEST_F(LocalClusterTest, UpRefusesATakenPort) {
  cli_.processes().taken_ports.insert(20102);
  const CliResult result = Up();
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("port 20102, which store-2 needs, is taken"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, UpRefusesADirectoryOfSomethingElse) {
  std::filesystem::create_directories(directory_);
  std::ofstream(directory_ + "/file") << "x";
  EXPECT_THAT(Up().err, HasSubstr("is not empty and holds no cluster"));
  std::ofstream(directory_ + "/cluster.json") << "{}";
  EXPECT_EQ(Up().code, ExitCode::kMismatch);
}

TEST_F(LocalClusterTest, AMissingProgramIsNamed) {
  cli_.processes().missing_programs.insert("flotilla-store");
  const CliResult result = Up();
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("there is no program flotilla-store"));
  EXPECT_THAT(cli_.processes().running, IsEmpty()) << "what was started is stopped again";
}

TEST_F(LocalClusterTest, AProcessThatDiesEndsTheStart) {
  cli_.processes().dies_at_start = "store-3";
  const CliResult result = Up();
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("store-3 has exited"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, AClusterThatDoesNotBecomeHealthyIsStopped) {
  cli_.probe().dead.insert("store-2");
  const CliResult result = Up({"--healthy-within", "3"});
  EXPECT_EQ(result.code, ExitCode::kUnavailable);
  EXPECT_THAT(result.err, HasSubstr("not healthy after 3 s: store 2 at store-2 does not answer"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, UpWaitsForAnElectionThatOutlastsACall) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  ASSERT_EQ(cli_.Run({"down", "--data", directory_}).code, ExitCode::kOk);
  cli_.steering().membership.timeouts = 30;
  const CliResult result = Up();
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_EQ(cli_.steering().membership.timeouts, 0);
}

TEST_F(LocalClusterTest, StatusFailsIfTheLeaderDoesNotReportItsMembers) {
  ASSERT_EQ(cli_.Run({"status"}).code, ExitCode::kOk);
  for (const int timeouts : {1, 1000}) {
    cli_.steering().membership.timeouts = timeouts;
    EXPECT_EQ(cli_.Run({"status"}).code, ExitCode::kUnavailable) << timeouts;
  }
}

TEST_F(LocalClusterTest, InTheForegroundAnInterruptStopsAll) {
  cli_.processes().interrupt_after_pauses = 3;
  const CliResult result =
      cli_.Run({"up", "--data", directory_, "--port-base", "20000", "--stores", "3"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_TRUE(cli_.processes().catches);
  EXPECT_THAT(result.out, HasSubstr("HTTP API: http://127.0.0.1:20100/\nCtrl-C stops it"));
  EXPECT_THAT(result.out, HasSubstr("web (pid 106) stopped"));
  EXPECT_THAT(result.out, HasSubstr("pd-1 (pid 100) stopped"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, OnlyWhatDoesNotStopInTimeIsKilledAndSo) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  cli_.processes().stubborn.insert(104);
  const CliResult result = cli_.Run({"down", "--data", directory_, "--kill-after", "2"});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.out, HasSubstr("store-2 (pid 104) did not stop in time and was killed"));
  EXPECT_THAT(cli_.processes().signals, Contains(Pair(104, SIGKILL)));
  EXPECT_THAT(cli_.processes().signals, ::testing::Not(Contains(Pair(103, SIGKILL))));
}

TEST_F(LocalClusterTest, DownFindsAProcessThatWasStartedByHand) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  const std::vector<std::string> command = cli_.processes().running[104];
  cli_.processes().running.erase(104);
  cli_.processes().running[999] = command;
  EXPECT_THAT(Down().out, HasSubstr("store-2 (pid 999) stopped"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalClusterTest, DownWithoutAClusterIsNotFound) {
  EXPECT_EQ(Down().code, ExitCode::kNotFound);
}

TEST_F(LocalClusterTest, AMemberOfAnotherTypeIsNamed) {
  std::filesystem::create_directories(directory_);
  for (const auto& [members, complaint] : std::vector<std::pair<std::string, std::string>>{
           {R"("stores":"3")", "\"stores\" is a string, but must be a whole number"},
           {R"("stores":3,"store_flags":"--x")", "\"store_flags\" is a string"}}) {
    std::ofstream(directory_ + "/cluster.json")
        << "{\"format\":1,\"pds\":1,\"port_base\":20000," << members << "}";
    EXPECT_THAT(Down().err, HasSubstr(complaint));
  }
}

TEST_F(LocalClusterTest, JsonShapes) {
  const Json up = cli_.RunJson({"up", "--data", directory_, "--detach", "--port-base", "20000"});
  EXPECT_EQ(up.at("pd").get<std::string>(), "127.0.0.1:20000");
  EXPECT_EQ(up.at("processes").size(), 6u);
  EXPECT_EQ(up.at("web").at("url").get<std::string>(), "http://127.0.0.1:20100/");
  EXPECT_EQ(up.at("web").at("pid").get<int>(), 106);
  const Json down = cli_.RunJson({"down", "--data", directory_});
  EXPECT_EQ(down.at("stopped").size(), 6u);
  EXPECT_EQ(down.at("web").at("pid").get<int>(), 106);
}

}  // namespace
}  // namespace flotilla::cli
