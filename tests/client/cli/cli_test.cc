// The command line as a whole: global options, usage, lists, status, completion.
#include "client/cli/cli.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fstream>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using ::testing::AllOf;
using testing::CliHarness;
using testing::CliResult;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(CliTest, WrongUsageIsTwo) {
  CliHarness cli;
  for (const std::vector<std::string>& line :
       std::vector<std::vector<std::string>>{{},
                                             {"nonsense"},
                                             {"kv"},
                                             {"kv", "get"},
                                             {"kv", "get", "a", "b"},
                                             {"--wrong", "status"},
                                             {"kv", "put", "k", "v", "--ttl", "-1"},
                                             {"--api-version", "3", "status"},
                                             {"region", "show", "x"},
                                             {"completion", "tcsh"},
                                             {"up"},
                                             {"bench", "--workload", "q"}}) {
    EXPECT_EQ(cli.Run(line).code, ExitCode::kUsage) << ::testing::PrintToString(line);
  }
}

TEST(CliTest, HelpSaysExitCodesAndEscapes) {
  CliHarness cli;
  const CliResult result = cli.Run({"help", "options"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_THAT(result.out, HasSubstr("Exit codes: 0 success"));
  EXPECT_THAT(result.out, HasSubstr("\\xHH"));
  EXPECT_EQ(cli.Run({"kv", "get", "--help"}).code, ExitCode::kOk);
  EXPECT_THAT(cli.Run({"--version"}).out, HasSubstr("flotilla "));
}

TEST(CliTest, ExamplesCanBeTypedAsTheyAre) {
  EXPECT_THAT(CliHarness().Run({"cert", "--help"}).out,
              AllOf(HasSubstr("flotilla cert --dir"), Not(HasSubstr("flotilla flotilla"))));
}

TEST(CliTest, PdComesFromFlagThenVariableThenDefault) {
  CliHarness cli;
  cli.Run({"keyspace", "list"});
  EXPECT_THAT(cli.last_options().pd_addresses, ElementsAre("127.0.0.1:2379"));
  cli.variables()["FLOTILLA_PD"] = "a:1,b:2";
  cli.Run({"keyspace", "list"});
  EXPECT_THAT(cli.last_options().pd_addresses, ElementsAre("a:1", "b:2"));
  cli.Run({"keyspace", "list", "--pd", "c:3"});
  EXPECT_THAT(cli.last_options().pd_addresses, ElementsAre("c:3"));
  EXPECT_EQ(cli.last_options().transport, client::Transport::kBatch);
  cli.Run({"keyspace", "list", "--unary"});
  EXPECT_EQ(cli.last_options().transport, client::Transport::kUnary);
}

TEST(CliTest, AMisspeltCommandIsNamed) {
  CliHarness cli;
  for (const auto& words : std::vector<std::vector<std::string>>{
           {"nonsense"}, {"--json", "nonsense", "x"}, {"kv", "nonsense"}}) {
    const CliResult result = cli.Run(words);
    EXPECT_EQ(result.code, ExitCode::kUsage);
    EXPECT_THAT(result.err, HasSubstr("there is no command 'nonsense'"));
  }
  EXPECT_THAT(cli.Run({"kv"}).err, HasSubstr("required"));
  EXPECT_THAT(cli.Run({"kv", "get"}).err, HasSubstr("key is required"));
}

TEST(CliTest, RegionsAreListedWithUserKeys) {
  CliHarness cli;
  const uint64_t right = cli.cluster().Split("m\n");
  cli.cluster().TransferLeader(right, 2);
  const CliResult table = cli.Run({"region", "list"});
  EXPECT_EQ(table.code, ExitCode::kOk);
  EXPECT_THAT(table.out, HasSubstr("m\\n"));
  EXPECT_THAT(table.out, HasSubstr("1 2* 3"));
  const Json json = cli.RunJson({"region", "list"});
  const Json& regions = json.at("regions");
  ASSERT_EQ(regions.size(), 2u);
  EXPECT_EQ(regions[0].at("end_key").get<std::string>(), "m\\n");
  EXPECT_EQ(regions[1].at("leader_store").get<int64_t>(), 2);
  EXPECT_EQ(regions[1].at("peers").size(), 3u);
  EXPECT_EQ(cli.RunJson({"region", "key", "z"}).at("id").get<int64_t>(),
            static_cast<int64_t>(right));
  EXPECT_EQ(cli.RunJson({"region", "show", "1"}).at("id").get<int64_t>(), 1);
  EXPECT_EQ(cli.Run({"region", "show", "4711"}).code, ExitCode::kNotFound);
}

TEST(CliTest, RegionsAreListedWithTheirSizesAndTraffic) {
  CliHarness cli;
  cli.Run({"kv", "put", "k", "value"});
  const Json region = cli.RunJson({"region", "list"}).at("regions")[0];
  EXPECT_EQ(region.at("approximate_keys").get<int64_t>(), 1);
  EXPECT_GT(region.at("approximate_bytes").get<int64_t>(), 5);
  EXPECT_TRUE(region.contains("written_bytes_per_second"));
  EXPECT_THAT(cli.Run({"region", "list"}).out, HasSubstr("RECORDS"));
  cli.steering().unheard = {1};
  EXPECT_FALSE(cli.RunJson({"region", "show", "1"}).contains("approximate_keys")) << "not known";
}

TEST(CliTest, ASplitWaitsForRegionsThatPdDoesNotKnowYet) {
  CliHarness cli;
  cli.cluster().BeforePd("pdpb.PD/GetRegion", [&] {
    cli.cluster().AddPdError(absl::NotFoundError("PD knows no such region"));
  });
  EXPECT_EQ(cli.RunJson({"region", "split", "m"}).at("regions").size(), 2u);
}

TEST(CliTest, ASplitGoesOnAfterAnAnswerThatWasLost) {
  CliHarness cli;
  client::testing::Script lost;
  lost.rpc_error = absl::UnavailableError("connection reset");
  lost.apply_first = true;
  cli.cluster().AddScript(0, lost);
  const CliResult result = cli.Run({"region", "split", "d", "m"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_EQ(cli.cluster().regions().size(), 3u);
}

TEST(CliTest, ManyRegionsAreListedInParts) {
  CliHarness cli;
  for (int i = 1; i < 2500; ++i) cli.cluster().Split(std::to_string(10'000 + i));
  for (const auto& [limit, count] : {std::pair("0", 2500), std::pair("2000", 2000),
                                     std::pair("1500", 1500), std::pair("3000", 2500)}) {
    const Json json = cli.RunJson({"region", "list", "--limit", limit});
    const Json& regions = json.at("regions");
    ASSERT_EQ(regions.size(), static_cast<size_t>(count));
    EXPECT_EQ(regions[1001].at("start_key").get<std::string>(), "11001");
    EXPECT_TRUE(regions[1001].contains("approximate_keys"));
  }
  const std::string table = cli.Run({"region", "list"}).out;
  EXPECT_EQ(std::count(table.begin(), table.end(), '\n'), 2501);
  EXPECT_EQ(table.find("REGION", 20), table.npos) << "one line of titles";
}

TEST(CliTest, RegionsAreSplit) {
  CliHarness cli;
  const Json json = cli.RunJson({"region", "split", "m", "d"});
  EXPECT_EQ(json.at("regions").size(), 3u);
  EXPECT_EQ(cli.RunJson({"region", "list"}).at("regions").size(), 3u);
  EXPECT_THAT(cli.Run({"region", "split", "--key", "m"}).out, HasSubstr("nothing to split"));
  EXPECT_EQ(cli.Run({"region", "split", ""}).code, ExitCode::kFailed);
}

TEST(CliTest, ASplitWaitsBrieflyUntilPdKnowsItsParts) {
  CliHarness cli;
  cli.cluster().FreezePd();
  int pauses = 0;
  cli.processes().on_pause = [&] {
    if (++pauses == 3) cli.cluster().ThawPd();
  };
  EXPECT_EQ(cli.Run({"region", "split", "m"}).code, ExitCode::kOk);
  EXPECT_EQ(pauses, 3);
  cli.cluster().FreezePd();
  const env::Instant start = cli.clock().Now();
  EXPECT_EQ(cli.Run({"region", "split", "t"}).code, ExitCode::kOk) << "PD gets no heartbeat";
  EXPECT_LT(cli.clock().Now() - start, std::chrono::seconds(6));
}

TEST(CliTest, AThousandSplitsTakeAFewRequests) {
  CliHarness cli;
  std::vector<std::string> words = {"region", "split"};
  for (int i = 0; i < 1000; ++i) words.push_back("k" + std::to_string(1000 + i));
  EXPECT_EQ(cli.RunJson(words).at("regions").size(), 1001u);
  const std::vector<std::string> requests = cli.cluster().requests();
  // Eight, and seven that are refused first: the route is that of before the last split.
  EXPECT_LT(std::count_if(requests.begin(), requests.end(),
                          [](const std::string& name) { return name.starts_with("SplitRegion"); }),
            20);
  EXPECT_LT(cli.cluster().pd_calls("GetRegion"), 10);
}

TEST(CliTest, Keyspaces) {
  CliHarness cli;
  EXPECT_THAT(cli.Run({"keyspace", "list"}).out, HasSubstr("DEFAULT"));
  EXPECT_EQ(cli.RunJson({"keyspace", "create", "mine"}).at("name").get<std::string>(), "mine");
  EXPECT_EQ(cli.Run({"keyspace", "create", "mine"}).code, ExitCode::kFailed);
  EXPECT_EQ(cli.RunJson({"keyspace", "list"}).at("keyspaces").size(), 2u);
  for (const char* name : {"a", "b", "c"}) cli.Run({"keyspace", "create", name});
  EXPECT_EQ(cli.RunJson({"keyspace", "list"}).at("keyspaces").size(), 5u) << "pages";
  EXPECT_EQ(cli.Run({"kv", "put", "k", "v", "--keyspace", "mine"}).code, ExitCode::kOk);
}

TEST(CliTest, AKeyspaceIsDeletedWithItsKeysOnlyWhenThatWasMeant) {
  CliHarness cli;
  cli.Run({"keyspace", "create", "mine"});
  cli.Run({"kv", "put", "k", "v", "--keyspace", "mine"});
  const CliResult refused = cli.Run({"keyspace", "delete", "mine"});
  EXPECT_EQ(refused.code, ExitCode::kFailed);
  EXPECT_THAT(refused.err, HasSubstr("Keyspace mine with 1 key will be deleted permanently"));
  EXPECT_THAT(refused.err, HasSubstr("pass --yes"));
  EXPECT_EQ(cli.Run({"keyspace", "delete", "yours", "--yes"}).code, ExitCode::kNotFound);
  const CliResult deleted = cli.Run({"keyspace", "delete", "mine", "--yes", "--progress"});
  EXPECT_EQ(deleted.code, ExitCode::kOk) << deleted.err;
  EXPECT_THAT(deleted.out, HasSubstr("deleted keyspace mine with 1 key\n"));
  EXPECT_THAT(deleted.err, HasSubstr("2 stores still to remove its keys"));
  EXPECT_EQ(cli.Run({"kv", "get", "k", "--keyspace", "mine"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli.Run({"keyspace", "create", "mine"}).code, ExitCode::kOk) << "its name is free";
  EXPECT_EQ(cli.RunJson({"keyspace", "delete", "mine", "--yes"}).at("keys").get<int64_t>(), 1);
}

TEST(CliTest, StoresCountTheirLeaders) {
  CliHarness cli;
  cli.cluster().TransferLeader(cli.cluster().Split("m"), 3);
  const Json json = cli.RunJson({"store", "list"});
  const Json& stores = json.at("stores");
  ASSERT_EQ(stores.size(), 3u);
  EXPECT_EQ(stores[0].at("leaders").get<int64_t>(), 1);
  EXPECT_EQ(stores[1].at("leaders").get<int64_t>(), 0);
  EXPECT_EQ(stores[2].at("peers").get<int64_t>(), 2);
  EXPECT_THAT(cli.Run({"store", "list"}).out, HasSubstr("store-2"));
}

TEST(CliTest, AStoreIsDeclaredLostOnlyWhenThatWasMeant) {
  CliHarness cli;
  const CliResult refused = cli.Run({"store", "declare-lost", "3"});
  EXPECT_EQ(refused.code, ExitCode::kFailed);
  EXPECT_THAT(refused.err, HasSubstr("pass --yes"));
  EXPECT_EQ(cli.Run({"store", "declare-lost", "9", "--yes"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli.Run({"store", "declare-lost"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli.Run({"status"}).code, ExitCode::kOk);

  EXPECT_THAT(cli.Run({"store", "declare-lost", "3", "--yes"}).out,
              HasSubstr("store 3 is declared lost; its replica is being rebuilt"));
  EXPECT_THAT(cli.Run({"status"}).out,
              HasSubstr("store 3 at store-3 was declared lost: 1 replica still to be rebuilt"));
  EXPECT_THAT(cli.Run({"store", "list"}).out, HasSubstr("lost"));
  EXPECT_EQ(cli.RunJson({"store", "declare-lost", "2", "--yes"}).at("replicas").get<int64_t>(), 1);
}

TEST(CliTest, StatusOfAHealthyCluster) {
  CliHarness cli;
  const CliResult result = cli.Run({"status"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_THAT(result.out, HasSubstr("3 PD members, 3 stores, 1 region, version 0.6.0\n"));
  EXPECT_THAT(result.out, HasSubstr("all is well"));
  const Json json = cli.RunJson({"status"});
  EXPECT_TRUE(json.at("healthy").get<bool>());
  EXPECT_EQ(json.at("members").size(), 3u);
  EXPECT_TRUE(json.at("problems").empty());
}

TEST(CliTest, StatusSaysWhatIsWrong) {
  CliHarness cli;
  cli.probe().dead.insert("store-1");
  cli.steering().silent_ms[1] = 15'000;
  // Ctrl-C ends the wait for an election.
  cli.processes().interrupt_after_pauses = 0;
  const CliResult result = cli.Run({"status"});
  EXPECT_EQ(result.code, ExitCode::kUnhealthy);
  EXPECT_THAT(result.out, HasSubstr("! store 1 at store-1 does not answer"));
  EXPECT_THAT(result.out, HasSubstr("! region 1 whose last reported leader is on an unreachable"));
  EXPECT_THAT(cli.Run({"status"}).out, HasSubstr("! region 1 whose replicas cannot elect"));
  cli.cluster().AddPdError(absl::UnavailableError("no PD leader"));
  EXPECT_EQ(cli.Run({"status"}).code, ExitCode::kUnavailable);
}

TEST(CliTest, CompletionScriptsAreOfTheWholeTree) {
  CliHarness cli;
  for (const char* shell : {"bash", "zsh", "fish"}) {
    const CliResult result = cli.Run({"completion", shell});
    EXPECT_EQ(result.code, ExitCode::kOk);
    for (const char* word : {"checksum", "keyspace", "--concurrency", "completion"}) {
      const std::string wanted =
          std::string(shell) == "fish" && word[0] == '-' ? "-l concurrency" : word;
      EXPECT_THAT(result.out, HasSubstr(wanted)) << shell;
    }
  }
}

// What the script for bash offers for the last of `words`, by bash itself.
std::string CompleteInBash(const std::string& words) {
  CliHarness cli;
  const std::string path = ::testing::TempDir() + "/flotilla_completion.bash";
  std::ofstream(path) << cli.Run({"completion", "bash"}).out << "COMP_WORDS=(" << words << ")\n"
                      << "COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _flotilla\n"
                      << "echo \"${COMPREPLY[*]}\"\n";
  std::FILE* pipe = popen(("bash " + path).c_str(), "r");
  char buffer[256] = {};
  const size_t length = std::fread(buffer, 1, sizeof(buffer) - 1, pipe);
  EXPECT_EQ(pclose(pipe), 0);
  return std::string(buffer, length);
}

TEST(CliTest, TheBashScriptCompletes) {
  EXPECT_EQ(CompleteInBash("flotilla kv lo"), "load\n");
  EXPECT_EQ(CompleteInBash("flotilla --pd x region split --ke"), "--key --keyspace\n");
  EXPECT_EQ(CompleteInBash("flotilla placement rule de"), "delete\n");
}

TEST(CliTest, TheBashScriptCompletesValues) {
  EXPECT_EQ(CompleteInBash("flotilla kv load x --format ''"), "tsv jsonl csv deb822\n");
  EXPECT_EQ(CompleteInBash("flotilla kv dump --format = js"), "jsonl\n");
  EXPECT_EQ(CompleteInBash("flotilla status --api-version ''"), "1 2\n");
  EXPECT_EQ(CompleteInBash("flotilla completion z"), "zsh\n");
  EXPECT_EQ(CompleteInBash("flotilla bench --workload ycsb-a"), "ycsb-a\n");
  EXPECT_EQ(CompleteInBash("flotilla kv get --timeout ''"), "\n") << "any time";
  EXPECT_EQ(CompleteInBash("flotilla kv load /etc/debian_vers"), "/etc/debian_version\n");
}

TEST(CliTest, HelpAllHasTheOptionsOfEveryCommand) {
  const std::string help = CliHarness().Run({"--help-all"}).out;
  EXPECT_THAT(help, HasSubstr("flotilla kv load [OPTIONS] file"));
  EXPECT_THAT(help, HasSubstr("--batches"));
  EXPECT_THAT(help, HasSubstr("--spread-over")) << "placement rule set, on the third level";
}

TEST(CliTest, TimesHaveUnits) {
  CliHarness cli;
  EXPECT_EQ(cli.Run({"kv", "put", "k", "v", "--ttl", "5m"}).code, ExitCode::kOk);
  EXPECT_EQ(cli.Run({"kv", "ttl", "k", "--timeout", "2s"}).out, "300 s\n");
  EXPECT_EQ(cli.last_options().timeout, std::chrono::seconds(2));
  EXPECT_EQ(cli.Run({"kv", "put", "k", "v", "--ttl=2d"}).code, ExitCode::kOk);
  EXPECT_EQ(cli.Run({"kv", "ttl", "k"}).out, "172800 s\n");
  EXPECT_EQ(cli.Run({"kv", "put", "k", "v", "--ttl=3 hours", "--timeout=2000000us"}).code,
            ExitCode::kOk);
  EXPECT_EQ(cli.Run({"kv", "ttl", "k"}).out, "10800 s\n");
  EXPECT_EQ(cli.Run({"kv", "put", "k", "v", "--ttl=1h30m"}).code, ExitCode::kOk);
  EXPECT_EQ(cli.Run({"kv", "ttl", "k", "--timeout=1e10"}).out, "5400 s\n") << "for ever";
  for (const auto& [time, complaint] : std::vector<std::pair<std::string, std::string>>{
           {"5x", "\"5x\" is not a duration such as 100ms, 10s or 1h30m"},
           {"-1", "is not a duration"},
           {"5m-1", "is not a duration"},
           {"1h30", "is not a duration"},
           {"1.5.5", "is not a duration"},
           {"", "is not a duration"},
           {"1500ms", "not a whole number of seconds"},
           {"1e99", "is too long"}}) {
    const CliResult result = cli.Run({"kv", "put", "k", "v", "--ttl", time});
    EXPECT_EQ(result.code, ExitCode::kUsage);
    EXPECT_THAT(result.err, HasSubstr(complaint));
    EXPECT_LT(result.err.size(), 200u) << result.err;
  }
}

TEST(CliTest, OutputThatDoesNotArriveIsAFailure) {
  CliHarness cli;
  cli.Run({"kv", "put", "k", "v"});
  std::ofstream full("/dev/full");
  cli.SetOutput(&full);
  for (const std::vector<std::string>& line :
       std::vector<std::vector<std::string>>{{"kv", "get", "k"},
                                             {"kv", "get", "k", "--raw"},
                                             {"kv", "scan"},
                                             {"kv", "dump"},
                                             {"kv", "checksum", "--json"},
                                             {"region", "list"},
                                             {"store", "list"},
                                             {"--help"},
                                             {"--help-all"},
                                             {"--version"},
                                             {"completion", "bash"}}) {
    const CliResult result = cli.Run(line);
    EXPECT_EQ(result.code, ExitCode::kFailed) << ::testing::PrintToString(line);
    EXPECT_THAT(result.err, HasSubstr("No space left on device")) << ::testing::PrintToString(line);
  }
  EXPECT_EQ(cli.Run({"kv", "get", "none"}).code, ExitCode::kNotFound) << "nothing to write";
}

}  // namespace
}  // namespace flotilla::cli
