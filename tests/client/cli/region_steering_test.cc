// `flotilla region move` and its like: what is asked of PD, and what is said when PD goes on, gives
// up, or forgets.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using testing::CliHarness;
using testing::CliResult;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

class RegionSteeringTest : public ::testing::Test {
 protected:
  RegionSteeringTest() { cli_.cluster().AddStore(4); }

  std::vector<uint64_t> StoresOf(const std::string& key) {
    std::vector<uint64_t> stores;
    const metapb::Region region = cli_.cluster().region_of(key);
    for (const metapb::Peer& peer : region.peers()) stores.push_back(peer.store_id());
    return stores;
  }

  CliHarness cli_;
};

TEST_F(RegionSteeringTest, AMoveIsFollowedToItsEnd) {
  const CliResult result = cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out, HasSubstr("region 1 is on store 4 instead of store 2, after 0 s"));
  EXPECT_THAT(result.out, HasSubstr("before  region 1 on stores 1* 2 3"));
  EXPECT_THAT(result.out, HasSubstr("after   region 1 on stores 1* 3 4"));
  EXPECT_THAT(StoresOf("k"), ElementsAre(1, 3, 4));
}

TEST_F(RegionSteeringTest, ProgressTellsTheStep) {
  const CliResult result =
      cli_.Run({"region", "move", "1", "--from", "2", "--to", "4", "--progress"});
  EXPECT_THAT(result.err, HasSubstr("region 1: step 2 of 3: promote it, demote the other (0 s)"));
}

TEST_F(RegionSteeringTest, EachChangeIsAskedForAsMeant) {
  EXPECT_EQ(cli_.Run({"region", "transfer-leader", "1", "3"}).code, ExitCode::kOk);
  EXPECT_EQ(cli_.RunJson({"region", "show", "1"}).at("leader_store").get<int64_t>(), 3);
  EXPECT_EQ(cli_.Run({"region", "add-peer", "1", "--store", "4"}).code, ExitCode::kOk);
  EXPECT_THAT(StoresOf("k"), ElementsAre(1, 2, 3, 4));
  EXPECT_EQ(cli_.Run({"region", "remove-peer", "1", "1", "--yes"}).code, ExitCode::kOk);
  EXPECT_THAT(StoresOf("k"), ElementsAre(2, 3, 4));
  const uint64_t right = cli_.cluster().Split("m");
  const CliResult merged = cli_.Run({"region", "merge", std::to_string(right)});
  EXPECT_EQ(merged.code, ExitCode::kOk) << merged.err;
  EXPECT_THAT(merged.out, HasSubstr("after   region 1 on stores 2 3* 4"));
  EXPECT_EQ(cli_.RunJson({"region", "list"}).at("regions").size(), 1u);
}

TEST_F(RegionSteeringTest, AMergeWaitsForTheReplicasOfEitherHalfOfASplit) {
  for (const char* lagging_key : {"a", "z"}) {
    for (const char* merged_key : {"a", "z"}) {
      cli_.cluster().Split("m");
      const uint64_t lagging = cli_.cluster().region_of(lagging_key).id();
      cli_.cluster().SetCatchingUp(lagging, true);
      cli_.steering().started.clear();
      int pauses = 0;
      cli_.processes().on_pause = [&] {
        if (cli_.steering().started.empty() && ++pauses == 3) {
          cli_.cluster().SetCatchingUp(lagging, false);
        }
      };
      const std::string merged = std::to_string(cli_.cluster().region_of(merged_key).id());
      const CliResult result = cli_.Run({"region", "merge", merged});
      EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
      EXPECT_EQ(pauses, 3) << lagging_key << merged_key;
    }
  }
}

TEST_F(RegionSteeringTest, AMergeLeavesAReplicaThatStaysBehindToPdsRefusal) {
  cli_.cluster().SetCatchingUp(cli_.cluster().Split("m"), true);
  cli_.steering().refusals = {absl::UnknownError("has replicas that are down or catching up")};
  const env::Instant start = cli_.clock().Now();
  const CliResult result = cli_.Run({"region", "merge", "1"});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("down or catching up"));
  EXPECT_LT(cli_.clock().Now() - start, std::chrono::seconds(7));
}

TEST_F(RegionSteeringTest, AMergeDoesNotWaitForTheOtherNeighbour) {
  const std::string middle = std::to_string(cli_.cluster().Split("m"));
  cli_.cluster().SetCatchingUp(cli_.cluster().Split("t"), true);
  cli_.processes().on_pause = [this] { EXPECT_FALSE(cli_.steering().started.empty()); };
  EXPECT_EQ(cli_.Run({"region", "merge", middle, "--into", "1"}).code, ExitCode::kOk);
}

TEST_F(RegionSteeringTest, TheStateAfterwardsHasTheNewReplicaThoughPdRemovesItAgain) {
  cli_.steering().after_success = [this] { cli_.cluster().MovePeer(1, 4, 0); };
  const CliResult result = cli_.Run({"region", "add-peer", "1", "4"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out, HasSubstr("after   region 1 on stores 1* 2 3 4"));
  EXPECT_THAT(result.out, HasSubstr("rules ask for 3 replicas, so PD removes one again"));
}

TEST_F(RegionSteeringTest, JsonSaysBeforeAndAfter) {
  const Json json = cli_.RunJson({"region", "transfer-leader", "1", "2"});
  EXPECT_TRUE(json.at("changed").get<bool>());
  EXPECT_EQ(json.at("before").at("leader_store").get<int64_t>(), 1);
  EXPECT_EQ(json.at("after").at("leader_store").get<int64_t>(), 2);
  EXPECT_EQ(json.at("after").at("stores").size(), 3u);
}

TEST_F(RegionSteeringTest, WhatIsSoAlreadyIsNotDoneAgain) {
  EXPECT_THAT(cli_.Run({"region", "transfer-leader", "1", "1"}).out,
              HasSubstr("nothing to do: store 1 leads region 1 already"));
  EXPECT_FALSE(cli_.RunJson({"region", "transfer-leader", "1", "1"}).at("changed").get<bool>());
}

TEST_F(RegionSteeringTest, WithoutWaitingItSaysWhatHasBegun) {
  const CliResult begun =
      cli_.Run({"region", "move", "1", "--from", "2", "--to", "4", "--no-wait"});
  EXPECT_EQ(begun.code, ExitCode::kOk);
  EXPECT_THAT(begun.out, HasSubstr("PD started operator 1:\n  add a learner\n"));
  EXPECT_THAT(StoresOf("k"), ElementsAre(1, 2, 3));
}

TEST_F(RegionSteeringTest, AReplicaIsNotRemovedUnasked) {
  const CliResult refused = cli_.Run({"region", "remove-peer", "1", "2"});
  EXPECT_EQ(refused.code, ExitCode::kFailed);
  EXPECT_THAT(refused.err, HasSubstr("will have one replica fewer"));
  EXPECT_TRUE(cli_.steering().started.empty());
}

TEST_F(RegionSteeringTest, WhatPdGivesUpFailsWithItsReason) {
  cli_.steering().FailNext("store 4 is down");
  const CliResult result = cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("region 1: timed out after 1 of 3 steps: store 4 is down"));
}

TEST_F(RegionSteeringTest, ANewLeaderOfPdIsAskedAgain) {
  int looks = 0;
  cli_.steering().before_look = [&] {
    if (++looks == 3) cli_.steering().LoseOperators();
  };
  const CliResult result = cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(cli_.steering().started, ElementsAre(1, 1));
  EXPECT_THAT(StoresOf("k"), ElementsAre(1, 3, 4));
}

TEST_F(RegionSteeringTest, ANewLeaderOfPdIsNotAskedForWhatIsDone) {
  int looks = 0;
  cli_.steering().before_look = [&] {
    if (++looks != 2) return;
    cli_.cluster().MovePeer(1, 2, 4);
    cli_.steering().LoseOperators();
  };
  EXPECT_EQ(cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"}).code, ExitCode::kOk);
  EXPECT_THAT(cli_.steering().started, ElementsAre(1));
}

TEST_F(RegionSteeringTest, ANewLeaderOfPdHasToHearOfTheClusterFirst) {
  int looks = 0;
  cli_.steering().before_look = [&] {
    if (++looks != 3) return;
    cli_.steering().LoseOperators();
    cli_.steering().refusals = {absl::UnknownError("PD knows no leader of region 1"),
                                absl::UnknownError("store 4 is not in service")};
  };
  const CliResult result = cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(StoresOf("k"), ElementsAre(1, 3, 4));
}

TEST_F(RegionSteeringTest, WhatANewLeaderOfPdRefusesForGoodFailsSoon) {
  int looks = 0;
  cli_.steering().before_look = [&] {
    if (++looks != 3) return;
    cli_.steering().LoseOperators();
    cli_.steering().refusals.assign(1000, absl::UnknownError("store 4 is not in service"));
  };
  const env::Instant start = cli_.clock().Now();
  const CliResult result = cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("store 4 is not in service"));
  EXPECT_LT(cli_.clock().Now() - start, std::chrono::seconds(40));
}

TEST_F(RegionSteeringTest, AReplicaInTheWayIsNotTakenForAnotherOperator) {
  int looks = 0;
  cli_.steering().before_look = [&] {
    if (++looks != 3) return;
    cli_.steering().LoseOperators();
    cli_.steering().refusals.assign(1000, absl::AlreadyExistsError("store 4 has a replica"));
  };
  const env::Instant start = cli_.clock().Now();
  const CliResult result = cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("store 4 has a replica"));
  EXPECT_LT(cli_.clock().Now() - start, std::chrono::seconds(40));
}

TEST_F(RegionSteeringTest, AScatteredRegionHasAnotherLeader) {
  int looks = 0;
  cli_.steering().before_look = [&] {
    if (++looks != 2) return;
    // Not what was asked for.
    cli_.cluster().MovePeer(1, 3, 4);
    cli_.steering().LoseOperators();
  };
  const CliResult result = cli_.Run({"region", "scatter", "1"});
  EXPECT_THAT(result.out, HasSubstr("region 1 is led by its store with the fewest leaders"));
  EXPECT_THAT(result.out, HasSubstr("after   region 1 on stores 1 2* 4"));
}

TEST_F(RegionSteeringTest, TheDeadlineAndAnInterruptionLeavePdToIt) {
  const CliResult late =
      cli_.Run({"region", "move", "1", "--from", "2", "--to", "4", "--wait", "0"});
  EXPECT_EQ(late.code, ExitCode::kUnavailable);
  EXPECT_THAT(late.err, HasSubstr("region 1 is not changed yet; PD continues in the background"));
  cli_.steering().LoseOperators();
  cli_.processes().interrupt_after_pauses = 0;
  const CliResult stopped = cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"});
  EXPECT_EQ(stopped.code, ExitCode::kFailed);
  EXPECT_THAT(stopped.err, HasSubstr("interrupted; PD continues in the background"));
}

TEST_F(RegionSteeringTest, PdBetweenTwoLeadersIsWaitedFor) {
  int looks = 0;
  cli_.steering().before_look = [&] {
    if (++looks == 2) cli_.cluster().AddPdError(absl::UnavailableError("not leader"));
  };
  EXPECT_EQ(cli_.Run({"region", "move", "1", "--from", "2", "--to", "4"}).code, ExitCode::kOk);
}

TEST_F(RegionSteeringTest, ADeadlineWithoutAWordFromPdSaysSo) {
  int looks = 0;
  cli_.steering().before_look = [&] {
    if (++looks == 2) cli_.cluster().AddPdError(absl::UnavailableError("no member answers"));
  };
  const CliResult result =
      cli_.Run({"region", "move", "1", "--from", "2", "--to", "4", "--wait", "0.01"});
  EXPECT_EQ(result.code, ExitCode::kUnavailable);
  EXPECT_THAT(result.err, HasSubstr("is not changed (could not be verified): no member answers"));
}

TEST_F(RegionSteeringTest, Usage) {
  EXPECT_EQ(cli_.Run({"region", "scatter", "1", "--wait", "1e300"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"region", "move", "1"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"region", "merge"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"region", "merge", "1", "--wait", "1", "--no-wait"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"region", "scatter", "99"}).code, ExitCode::kNotFound);
  const std::string help = cli_.Run({"region", "move", "--help"}).out;
  EXPECT_THAT(help, HasSubstr("Example:\n  flotilla region move 7 --from 1 --to 4\n"));
  EXPECT_THAT(help, HasSubstr("Exit codes"));
}

}  // namespace
}  // namespace flotilla::cli
