// The members of PD, as an operator sees and changes them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using testing::CliHarness;
using testing::CliResult;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(PdMemberCommandsTest, TheListTellsRolesHealthAndLag) {
  CliHarness cli;
  auto& members = cli.steering().membership.members;
  members[1].set_lag_entries(1234);
  members[1].set_answers(false);
  members[2].set_role(membership::v1::LEARNER);
  cli.probe().dead.insert("127.0.0.1:2381");
  const CliResult list = cli.Run({"pd", "member", "list"});
  EXPECT_EQ(list.code, ExitCode::kOk) << list.err;
  EXPECT_THAT(list.out, HasSubstr("pd-1     1  127.0.0.1:2379  leader    serving"));
  EXPECT_THAT(list.out, HasSubstr("follower  unreachable from the leader  1,234"));
  EXPECT_THAT(list.out, HasSubstr("learner   not reachable"));
  EXPECT_THAT(list.out, Not(HasSubstr("gets a vote when")));
  members[2].set_is_ready(true);
  EXPECT_THAT(cli.Run({"pd", "member", "list"}).out, HasSubstr("gets a vote when"));
  const Json json = cli.RunJson({"pd", "member", "list"});
  const Json& second = json.at("members")[1];
  EXPECT_EQ(second.at("lag_entries").get<int64_t>(), 1234);
  EXPECT_FALSE(second.at("answers_leader").get<bool>());
  EXPECT_TRUE(second.at("healthy").get<bool>());
}

TEST(PdMemberCommandsTest, ARemovalAsksAndWaitsUntilTheMemberIsGone) {
  CliHarness cli;
  const CliResult asked = cli.Run({"pd", "member", "remove", "pd-3"});
  EXPECT_EQ(asked.code, ExitCode::kFailed);
  EXPECT_THAT(asked.err, HasSubstr("pd-3 at 127.0.0.1:2381 will be removed from PD permanently"));
  EXPECT_EQ(cli.steering().membership.members.size(), 3u);
  const CliResult removed = cli.Run({"pd", "member", "remove", "pd-3", "--yes"});
  EXPECT_EQ(removed.out, "pd-3 has left PD\n") << removed.err;
  EXPECT_EQ(cli.Run({"pd", "member", "remove", "2", "--yes", "--no-wait"}).out,
            "pd-2 is leaving PD\n");
  const CliResult unknown = cli.Run({"pd", "member", "remove", "pd-9", "--yes"});
  EXPECT_EQ(unknown.code, ExitCode::kNotFound);
  EXPECT_THAT(unknown.err, HasSubstr("PD has no member pd-9; it has pd-1"));
}

TEST(PdMemberCommandsTest, ARefusalTellsPdsReason) {
  CliHarness cli;
  cli.steering().membership.refusal = "the members that stay would have no majority";
  const CliResult refused = cli.Run({"pd", "member", "remove", "pd-3", "--yes"});
  EXPECT_EQ(refused.code, ExitCode::kFailed);
  EXPECT_THAT(refused.err, HasSubstr("the members that stay would have no majority"));
}

TEST(PdMemberCommandsTest, ATransferIsAskedForUntilTheMemberLeads) {
  CliHarness cli;
  EXPECT_EQ(cli.Run({"pd", "member", "transfer-leader", "pd-2"}).out, "pd-2 leads PD\n");
  EXPECT_TRUE(cli.steering().membership.members[1].is_leader());
  EXPECT_EQ(cli.Run({"pd", "member", "transfer-leader", "pd-3", "--no-wait"}).out,
            "pd-3 will lead PD\n");
  EXPECT_EQ(cli.RunJson({"pd", "member", "transfer-leader", "pd-3"}).at("id").get<int64_t>(), 3);
}

TEST(PdMemberCommandsTest, TheHelpTellsHowOneIsAdded) {
  CliHarness cli;
  EXPECT_THAT(cli.Run({"pd", "member", "--help"}).out, HasSubstr("flotilla-pd --name pd-4"));
  EXPECT_THAT(cli.Run({"pd", "member", "remove", "--help"}).out, HasSubstr("Examples:"));
}

}  // namespace
}  // namespace flotilla::cli
