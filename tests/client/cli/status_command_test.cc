// `flotilla status`, once and with --watch.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>

#include "common/errors/errors.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using testing::CliHarness;
using testing::CliResult;
using ::testing::HasSubstr;
using ::testing::Not;

size_t Count(const std::string& text, const std::string& part) {
  size_t count = 0;
  for (size_t at = text.find(part); at != text.npos; at = text.find(part, at + 1)) ++count;
  return count;
}

TEST(StatusCommandTest, OneStoreForThreeReplicasIsNotWell) {
  CliHarness cli;
  EXPECT_EQ(cli.Run({"status"}).code, ExitCode::kOk);
  cli.steering().wanted_voters = 5;
  const CliResult result = cli.Run({"status"});
  EXPECT_EQ(result.code, ExitCode::kUnhealthy);
  EXPECT_THAT(result.out, HasSubstr("! 3 stores cannot hold the 5 replicas"));
  EXPECT_THAT(result.out, Not(HasSubstr("all is well")));
  EXPECT_FALSE(cli.RunJson({"status"}, ExitCode::kUnhealthy).at("healthy").get<bool>());
}

TEST(StatusCommandTest, ItNamesTheSameSlowDiskAsDebugServers) {
  CliHarness cli;
  const std::string text = "store 2 at s2 takes 40 ms to sync its Raft log";
  EXPECT_THAT(cli.Run({"debug", "servers"}).out, Not(HasSubstr("Raft log")));
  cli.steering().health.add_findings()->set_text(text);
  EXPECT_THAT(cli.Run({"status"}).out, HasSubstr(text));
  EXPECT_THAT(cli.Run({"debug", "servers"}).out, HasSubstr(text));
}

TEST(UpgradeCheckTest, ItNamesTheRemedyAtOnceIfTheClusterIsTooOld) {
  CliHarness cli;
  cli.probe().refusal = errors::kClusterVersionTooOld.Status("stop all servers");
  const env::Instant begun = cli.clock().Now();
  const CliResult result = cli.Run({"upgrade", "check", "--wait", "10m"});
  EXPECT_NE(result.code, ExitCode::kOk);
  EXPECT_THAT(result.err, HasSubstr("stop all servers"));
  EXPECT_EQ(cli.clock().Now(), begun);
}

TEST(StatusCommandTest, AHotKeyIsShownAsItsUserKnowsIt) {
  CliHarness cli;
  EXPECT_TRUE(cli.RunJson({"status"}).at("hot_keys").empty());
  registry::v1::HotKey& key = cli.steering().hot_keys.emplace_back();
  key.set_region_id(4);
  key.set_key(cli.cluster().codec().ToRegionKey(cli.cluster().codec().ToRequestKey("counter")));
  key.set_requests_per_second(12'345);
  key.set_bytes_per_second(3 << 20);
  const CliResult result = cli.Run({"status"});
  EXPECT_EQ(result.code, ExitCode::kOk) << "the cluster does what it can";
  EXPECT_THAT(result.out, HasSubstr("note: the key counter of keyspace DEFAULT is hot: about "
                                    "12,345 requests and 3.0 MiB a second"));
  const Json status = cli.RunJson({"status"});
  const Json& shown = status.at("hot_keys")[0];
  EXPECT_EQ(shown.at("key").get<std::string>(), "counter");
  EXPECT_EQ(shown.at("region").get<int64_t>(), 4);
}

TEST(StatusCommandTest, ItShowsTheLastBackupAndFailedSchedules) {
  CliHarness cli;
  EXPECT_THAT(cli.Run({"status"}).out, HasSubstr("\nno backup yet; "));
  EXPECT_TRUE(cli.RunJson({"status"}).at("last_backup").is_null());
  backup::v1::GetJobsResponse& backups = cli.steering().backups;
  backups.set_now_ms(4 * 3'600'000);
  backup::v1::LastBackup& last = *backups.mutable_jobs()->mutable_last_backup();
  last.set_location("s3://b/prod");
  last.set_time_ms(3'600'000);
  last.set_has_everything(true);
  backup::v1::ScheduleState& state = *backups.mutable_jobs()->add_schedules();
  state.mutable_schedule()->set_name("daily");
  state.mutable_last_run()->set_member("pd-1");
  state.mutable_last_run()->set_error("no space");
  backups.add_plans();
  const CliResult result = cli.Run({"status"});
  EXPECT_EQ(result.code, ExitCode::kOk) << "the cluster itself is healthy";
  EXPECT_THAT(result.out, HasSubstr("\nlast backup 3 h ago, to s3://b/prod\n"));
  EXPECT_THAT(result.out, HasSubstr("note: the backup of schedule daily has failed on PD member "
                                    "pd-1: no space\n"));
  EXPECT_EQ(cli.RunJson({"status"}).at("last_backup").at("age_ms"), 3 * 3'600'000);
}

TEST(StatusCommandTest, ARedactedBundleLacksTheErrorsOfLogsAndMirrors) {
  CliHarness cli;
  backup::v1::GetJobsResponse& backups = cli.steering().backups;
  backups.mutable_jobs()->add_schedules()->mutable_last_log_failure()->set_error("secret");
  backups.add_plans()->set_has_failing_log(true);
  backups.mutable_jobs()->add_mirrors()->add_troubles("the raw keys are not mirrored: secret");
  EXPECT_THAT(
      cli.Run({"debug", "bundle", ::testing::TempDir() + "bundle.tar.gz"}).out,
      AllOf(HasSubstr("has failed"), HasSubstr("are not mirrored"), Not(HasSubstr("secret"))));
}

TEST(StatusCommandTest, ReplicasThatShareAHostOrZoneAreNoted) {
  CliHarness cli;
  EXPECT_THAT(cli.Run({"status"}).out, Not(HasSubstr("share one")));
  for (const uint64_t id : {1, 2, 3}) {
    auto& labels = *cli.steering().settings[id].mutable_labels();
    labels["zone"] = "a";
    labels["host"] = id == 3 ? "y" : "x";
  }
  const std::string out = cli.Run({"status"}).out;
  EXPECT_THAT(out, HasSubstr("note: all replicas of 1 region share one zone (a)"));
  EXPECT_THAT(out, HasSubstr("note: most replicas of 1 region share one host (x)"));
}

// As with the certificate of a store.
TEST(StatusCommandTest, WithoutTheRightToReadKeysThereAreNoHotKeys) {
  CliHarness cli;
  cli.steering().hot_keys.emplace_back().set_region_id(4);
  cli.cluster().BeforePd("flotilla.steering.v1.Steering/GetHotKeys", [&cli] {
    cli.cluster().AddPdError(absl::PermissionDeniedError("takes a client or an administrator"));
  });
  EXPECT_TRUE(cli.RunJson({"status"}).at("hot_keys").empty());
}

TEST(StatusCommandTest, TheClockOfThisMachineDoesNotMatter) {
  CliHarness cli;
  cli.steering().silent_ms = {{1, 4000}, {2, 0}, {3, 0}};
  cli.clock().Advance(std::chrono::hours(24));
  const Json status = cli.RunJson({"status"});
  EXPECT_EQ(status.at("stores")[0].at("heartbeat_age_ms").get<int64_t>(), 4000);
}

TEST(StatusCommandTest, StoresGetAMomentToReportToANewLeaderOfPd) {
  CliHarness cli;
  cli.steering().silent_ms = {{1, -1}, {2, -1}, {3, -1}};
  int looks = 0;
  cli.steering().before_look = [&] {
    if (++looks == 3) cli.steering().silent_ms.clear();
  };
  const CliResult result = cli.Run({"status"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_THAT(result.out, Not(HasSubstr("never")));
  EXPECT_EQ(looks, 3);
}

TEST(StatusCommandTest, AStoreGetsThreeSecondsToReport) {
  CliHarness cli;
  cli.steering().silent_ms = {{1, 0}, {2, 0}, {3, -1}};
  const env::Instant begun = cli.clock().Now();
  EXPECT_THAT(cli.Run({"status"}).out, HasSubstr("never"));
  EXPECT_EQ(cli.clock().Now() - begun, std::chrono::seconds(3));
  cli.Run({"store", "show", "3"});
  EXPECT_EQ(cli.clock().Now() - begun, std::chrono::seconds(6));
}

TEST(StatusCommandTest, WatchedThroughAPipeItIsOneBlockAfterTheOther) {
  CliHarness cli;
  cli.processes().interrupt_after_pauses = 2;
  const CliResult result = cli.Run({"status", "--watch"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_EQ(Count(result.out, "all is well"), 3u);
  EXPECT_THAT(result.out, Not(HasSubstr("\x1b")));
  EXPECT_TRUE(cli.processes().catches);

  cli.processes().interrupt_after_pauses = 1;
  std::istringstream lines(cli.Run({"status", "--watch", "--json"}).out);
  int objects = 0;
  for (std::string line; std::getline(lines, line); ++objects) {
    const auto json = toolkit::ParseJson(line);
    ASSERT_TRUE(json.ok()) << line;
    EXPECT_TRUE(json->at("healthy").get<bool>());
  }
  EXPECT_EQ(objects, 2);
}

TEST(StatusCommandTest, OnATerminalItIsOverwrittenInPlaceAndFits) {
  CliHarness cli;
  cli.UseTerminal();
  cli.processes().terminal = {.rows = 6, .columns = 30};
  cli.processes().interrupt_after_pauses = 1;
  const std::string out = cli.Run({"status", "-w", "--interval", "5s"}).out;
  EXPECT_THAT(out, Not(HasSubstr("\x1b[2J"))) << "a cleared screen flickers";
  const size_t second = out.rfind("\x1b[H");
  ASSERT_NE(second, out.npos);
  const std::string frame = out.substr(second + 3);
  EXPECT_EQ(std::count(frame.begin(), frame.end(), '\n'), 5) << "the last row stays free";
  EXPECT_EQ(Count(frame, "\x1b[K\n"), 5u);
  EXPECT_TRUE(frame.ends_with("\x1b[J"));
  std::istringstream lines(frame);
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 30u + 3) << line;
}

TEST(StatusCommandTest, AWatchGoesOnWhileTheClusterDoesNot) {
  CliHarness cli;
  cli.cluster().AddPdError(absl::UnavailableError("no leader"));
  cli.processes().interrupt_after_pauses = 1;
  const CliResult result = cli.Run({"status", "--watch"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_THAT(result.out, HasSubstr("! no leader"));
  EXPECT_THAT(result.out, HasSubstr("all is well"));
}

}  // namespace
}  // namespace flotilla::cli
