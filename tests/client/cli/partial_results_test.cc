// A command that reports on a part says so, and its counts mean what their headings say.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using ::testing::HasSubstr;

TEST(PartialResultsTest, RegionListNamesItsLimitAndItsKeyspace) {
  testing::CliHarness cli;
  cli.cluster().Split("m");
  EXPECT_EQ(cli.RunJson({"region", "list", "--limit", "1"}).value("more", false), true);
  EXPECT_THAT(cli.Run({"region", "list", "--limit", "1"}).err, HasSubstr("more regions than"));
  EXPECT_FALSE(cli.RunJson({"region", "list", "--limit", "2"}).contains("more"));
  EXPECT_EQ(cli.Run({"region", "list", "--all"}).err, "");
}

TEST(PartialResultsTest, RegionCheckCoversRegionsThatSplitMeanwhile) {
  testing::CliHarness cli;
  bool has_split = false;
  cli.cluster().BeforePd("pdpb.PD/GetRegionByID", [&] {
    if (!std::exchange(has_split, true)) cli.cluster().Split("m");
  });
  EXPECT_EQ(cli.RunJson({"region", "check", "--all"}).at("equal"), 2);
}

TEST(PartialResultsTest, AuditNamesItsLimit) {
  testing::CliHarness cli;
  for (uint64_t id = 1; id <= 3; ++id) cli.steering().audit_log.emplace_back().set_id(id);
  const Json cut = cli.RunJson({"audit", "--limit", "2"});
  EXPECT_EQ(cut.at("entries").size(), 2u);
  EXPECT_EQ(cut.value("more", false), true);
  EXPECT_FALSE(cli.RunJson({"audit", "--limit", "3"}).contains("more"));
}

TEST(PartialResultsTest, OperatorHistoryNamesItsLimit) {
  testing::CliHarness cli;
  for (const char* store : {"2", "3"}) cli.Run({"region", "transfer-leader", "1", store});
  const Json cut = cli.RunJson({"operator", "history", "--limit", "1"});
  EXPECT_EQ(cut.at("operators").size(), 1u);
  EXPECT_EQ(cut.value("more", false), true);
  EXPECT_FALSE(cli.RunJson({"operator", "history", "--limit", "2"}).contains("more"));
}

TEST(PartialResultsTest, AWatchSaysThatTheTerminalIsTooSmall) {
  testing::CliHarness cli;
  cli.UseTerminal();
  cli.processes().terminal = {.rows = 6, .columns = 100};
  cli.processes().interrupt_after_pauses = 0;
  EXPECT_THAT(cli.Run({"status", "--watch"}).out, HasSubstr("more lines do not fit"));
}

TEST(PartialResultsTest, BenchCountsOperationsAfterTheWarmUp) {
  testing::CliHarness cli;
  cli.UseRealTime();
  const Json json = cli.RunJson(
      {"bench", "--workload", "write", "--count", "5", "--warm-up", "50ms", "--rate", "200"});
  EXPECT_EQ(json.at("operations"), 5);
}

TEST(PartialResultsTest, BenchDeletesNoKeysThatItDidNotCreate) {
  testing::CliHarness cli;
  cli.Run({"kv", "put", "bench/000000000005-mine", "v"});
  const testing::CliResult result =
      cli.Run({"bench", "--workload", "d", "--keys", "5", "--count", "400", "--seed", "1"});
  EXPECT_THAT(result.err, HasSubstr("were kept"));
  EXPECT_EQ(cli.Run({"kv", "get", "bench/000000000005-mine"}).out, "v\n");
}

TEST(PartialResultsTest, BenchLoadsItsKeysBesideOthersAndReportsMisses) {
  testing::CliHarness cli;
  cli.Run({"kv", "put", "bench/mine", "v"});
  std::vector<std::string> read = {"bench", "--workload", "read", "--keys", "1", "--count", "3"};
  EXPECT_EQ(cli.RunJson(read).at("not_found"), 0);
  read.emplace_back("--no-load");
  EXPECT_THAT(cli.Run(read).out, HasSubstr("3 reads found no key"));
}

}  // namespace
}  // namespace flotilla::cli
