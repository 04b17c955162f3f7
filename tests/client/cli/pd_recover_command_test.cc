// `flotilla pd recover` against members that plan as the test says.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/cli/recover/pd_recovery.h"
#include "client/toolkit/table.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using pdrecovery::v1::PlanResponse;
using testing::CliHarness;
using testing::CliResult;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class PdRecoverCommandTest : public ::testing::Test {
 protected:
  // A member whose log ends at this index.
  PlanResponse& Add(const std::string& name, uint64_t index) {
    PlanResponse& plan = cli_.probe().pd_plans[name + ":1"];
    plan.mutable_member()->set_name(name);
    plan.mutable_member()->set_address(name + ":1");
    plan.set_cluster_id(42);
    plan.set_source(PlanResponse::DISK);
    plan.mutable_position()->set_index(index);
    plan.mutable_limits()->set_next_id(1'005'000);
    auto* lost = plan.add_given_up();
    lost->set_name("pd-9");
    lost->set_address("pd-9:1");
    return plan;
  }
  CliResult Run(std::vector<std::string> more) {
    std::vector<std::string> arguments = {"--pd", "pd-1:1,pd-2:1", "pd", "recover"};
    arguments.insert(arguments.end(), more.begin(), more.end());
    return cli_.Run(arguments);
  }

  CliHarness cli_;
};

TEST_F(PdRecoverCommandTest, ThePlanChangesNothing) {
  Add("pd-2", 7);
  const CliResult result = Run({});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out,
              HasSubstr("pd-2 at pd-2:1 would become the only PD member of cluster 42"));
  EXPECT_THAT(result.out, HasSubstr("to remove:   pd-9 at pd-9:1"));
  EXPECT_THAT(result.out, HasSubstr("start at 1,005,000"));
  EXPECT_THAT(result.out, HasSubstr("nothing was changed; --apply does it"));
  EXPECT_THAT(cli_.probe().pd_applied, IsEmpty());
}

TEST_F(PdRecoverCommandTest, TheMemberWithTheLatestStateGoesOnAndOthersJoinIt) {
  Add("pd-1", 7);
  Add("pd-2", 8);
  EXPECT_EQ(Run({"--apply"}).code, ExitCode::kFailed) << "nobody agreed";
  EXPECT_THAT(cli_.probe().pd_applied, IsEmpty());
  const CliResult result = Run({"--apply", "--yes"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(cli_.probe().pd_applied, ElementsAre("pd-2:1 goes on", "pd-1:1 joins"));
  EXPECT_THAT(result.out, HasSubstr("pd-2 leads PD of cluster 42"));
}

TEST_F(PdRecoverCommandTest, AnEmptyMemberIsWaitedForUntilItHasLeftItsOwnCluster) {
  Add("pd-1", 7).set_is_unused(true);
  Add("pd-2", 8);
  const CliResult result = Run({"--apply", "--yes"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(cli_.last_options().pd_addresses, ElementsAre("pd-1:1"));
}

TEST_F(PdRecoverCommandTest, AnEmptyMemberThatNeverRestartsOnlyCausesAWarning) {
  Add("pd-1", 7).set_is_unused(true);
  Add("pd-2", 8);
  Add("pd-9", 6).set_is_unused(true);
  cli_.probe().down_pds = {"pd-1:1"};
  const CliResult result = Run({"--apply", "--yes", "--wait", "5"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(cli_.probe().pd_applied,
              ElementsAre("pd-2:1 goes on", "pd-1:1 joins", "pd-9:1 joins"));
  EXPECT_THAT(result.err, HasSubstr("warning: pd-1 at pd-1:1 does not follow PD yet"));
  EXPECT_THAT(result.err, HasSubstr("empty its data directory"));
  EXPECT_THAT(result.err, Not(HasSubstr("pd-9 at pd-9:1 does not follow")));
  EXPECT_THAT(cli_.last_options().pd_addresses, ElementsAre("pd-9:1")) << "checked after the wait";

  cli_.processes().interrupt_after_pauses = 0;
  const CliResult stopped = Run({"--apply", "--yes"});
  EXPECT_NE(stopped.code, ExitCode::kOk);
  EXPECT_THAT(stopped.err, HasSubstr("interrupted"));
}

TEST_F(PdRecoverCommandTest, MembersThatOthersNameAreAskedToo) {
  Add("pd-1", 7);
  Add("pd-9", 9);
  EXPECT_THAT(Run({}).out, HasSubstr("pd-9 at pd-9:1 would become"));
}

TEST_F(PdRecoverCommandTest, WhereThereIsALeaderNothingIsDone) {
  Add("pd-1", 9);
  PlanResponse& led = Add("pd-2", 7);
  led.set_leader("pd-2");
  led.set_refusal("PD has a leader, member pd-2: nothing is to be recovered");
  const CliResult result = Run({"--apply", "--yes"});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("PD has a leader"));
  EXPECT_THAT(cli_.probe().pd_applied, IsEmpty());
}

TEST_F(PdRecoverCommandTest, ARefusalThatEndsByItselfIsWaitedFor) {
  PlanResponse& plan = Add("pd-1", 9);
  plan.set_refusal("no store has reported to this member yet");
  plan.set_is_temporary(true);
  const CliResult result = Run({"--apply", "--yes", "--wait", "5"});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("no store has reported"));
  EXPECT_GT(cli_.probe().pd_plan_requests.size(), 5u);
}

TEST_F(PdRecoverCommandTest, WithoutAMemberItSaysWhatToStart) {
  const CliResult result = Run({"--wait", "1"});
  EXPECT_EQ(result.code, ExitCode::kUnavailable);
  EXPECT_THAT(result.err, HasSubstr("pd-1:1: connection refused"));
  EXPECT_THAT(result.err, HasSubstr("start one with an empty data directory"));
}

TEST_F(PdRecoverCommandTest, KeyspacesAreRefusedIfTheMetadataAreLeft) {
  Add("pd-1", 7);
  EXPECT_THAT(Run({"--keyspace", "4=users", "--apply", "--yes"}).err,
              HasSubstr("--keyspace does not apply"));
  EXPECT_TRUE(cli_.probe().pd_applied.empty());
}

TEST_F(PdRecoverCommandTest, WhatPeopleSayOfAPdWithoutACopy) {
  Add("pd-1", 0);
  // The test's clock begins in 1970.
  const CliResult result = Run({"--keyspace", "3=orders,partitioning=hash,arcs=16", "--keyspace",
                                "4=users", "--timestamps-above", "1970-05-01T12:00:00Z"});
  ASSERT_EQ(result.code, ExitCode::kOk) << result.err;
  const auto& request = cli_.probe().pd_plan_requests.back();
  ASSERT_EQ(request.keyspaces_size(), 2);
  EXPECT_EQ(request.keyspaces(0).id(), 3u);
  EXPECT_EQ(request.keyspaces(0).name(), "orders");
  EXPECT_EQ(request.keyspaces(0).config().at("arcs"), "16");
  EXPECT_THAT(Run({"--keyspace", "orders"}).err, HasSubstr("is not of the form ID=NAME"));
  EXPECT_NE(Run({"--keyspace", "3=orders,partitioning=magic"}).code, ExitCode::kOk);
}

TEST(PdRecoveryTest, TimestampsAreReadInAnyForm) {
  constexpr int64_t kNow = 1'777'636'800'000;  // 2026-05-01 12:00:00 UTC.
  EXPECT_EQ(*ParseTimestampFloor("now", kNow), kNow);
  EXPECT_EQ(*ParseTimestampFloor("1777636800000", kNow), kNow);
  EXPECT_EQ(*ParseTimestampFloor("2026-05-01T12:00:00Z", kNow), kNow);
  EXPECT_EQ(*ParseTimestampFloor(std::to_string((kNow << 18) + 5), kNow), kNow + 1);
  EXPECT_THAT(ParseTimestampFloor("yesterday", kNow).status().ToString(), HasSubstr("yesterday"));
  EXPECT_FALSE(ParseTimestampFloor("2226-05-01T12:00:00Z", kNow).ok());
  EXPECT_FALSE(ParseTimestampFloor("-5", kNow).ok());
  EXPECT_EQ(toolkit::UtcText(kNow), "2026-05-01 12:00:00");
}

}  // namespace
}  // namespace flotilla::cli
