// `flotilla recover` against stores that hold what the test says.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using recovery::v1::Replica;
using recovery::v1::Revival;
using testing::CliHarness;
using testing::CliResult;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Region 1 has replicas on the stores 1 to 3. The last two are gone.
class RecoverCommandTest : public ::testing::Test {
 protected:
  RecoverCommandTest() {
    for (const uint64_t store : {2, 3}) cli_.cluster().StopStore(store);
    Replica replica;
    *replica.mutable_region() = RegionAtPd();
    replica.set_peer_id(RegionAtPd().peers(0).id());
    replica.set_term(6);
    replica.set_last_term(6);
    replica.set_last_index(30);
    replica.set_commit_index(28);
    cli_.probe().replicas["store-1"].push_back(replica);
    // The second step makes it whole, and PD hears of it.
    cli_.probe().on_revive = [this](const std::string&, const Revival& revival) {
      if (cli_.probe().revived.size() < 2) return std::string();
      for (const uint64_t store : {2, 3}) cli_.cluster().MovePeer(revival.region_id(), store, 0);
      *cli_.probe().replicas["store-1"][0].mutable_region() = RegionAtPd();
      return std::string();
    };
  }
  metapb::Region RegionAtPd() { return cli_.cluster().regions()[0].region(); }
  bool IsGivenUp(uint64_t store) {
    return cli_.cluster().stores()[store - 1].physically_destroyed();
  }

  CliHarness cli_;
};

TEST_F(RecoverCommandTest, ThePlanChangesNothing) {
  const CliResult result = cli_.Run({"recover", "--lost-stores", "2,3"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out, HasSubstr("1: 6/30 (28)"));
  EXPECT_THAT(result.out, HasSubstr("recovers from store 1"));
  EXPECT_THAT(result.out, HasSubstr("the latest writes"));
  EXPECT_THAT(result.out, HasSubstr("nothing was changed; --apply does it"));
  const Json json = cli_.RunJson({"recover", "--lost-stores", "2,3", "--plan"});
  const Json& region = json.at("regions")[0];
  EXPECT_EQ(region.at("region").get<int64_t>(), 1);
  EXPECT_EQ(region.at("step").get<std::string>(), "revive");
  EXPECT_EQ(region.at("from_store").get<int64_t>(), 1);
  EXPECT_EQ(region.at("uncertain_entries").get<int64_t>(), 2);
  EXPECT_THAT(cli_.probe().revived, IsEmpty());
  EXPECT_FALSE(IsGivenUp(2));
}

TEST_F(RecoverCommandTest, ItIsDoneOnlyWhenAgreedTo) {
  const CliResult refused = cli_.Run({"recover", "--lost-stores", "2,3", "--apply"});
  EXPECT_EQ(refused.code, ExitCode::kFailed);
  EXPECT_THAT(refused.err, HasSubstr("Permanently declared lost: stores 2, 3"));
  EXPECT_THAT(refused.err, HasSubstr("pass --yes"));
  EXPECT_FALSE(IsGivenUp(2));
  const CliResult result = cli_.Run({"recover", "--lost-stores", "2,3", "--apply", "--yes"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out, HasSubstr("1 region recovered"));
  EXPECT_TRUE(IsGivenUp(2) && IsGivenUp(3));
  EXPECT_THAT(cli_.probe().revived, ElementsAre("store-1/1", "store-1/1"));
  EXPECT_EQ(RegionAtPd().peers_size(), 1);
  // Once more does nothing.
  EXPECT_THAT(cli_.Run({"recover", "--lost-stores", "2,3", "--apply", "--yes"}).out,
              HasSubstr("nothing to recover"));
}

TEST_F(RecoverCommandTest, TheReportNamesTheRegions) {
  const Json json = cli_.RunJson({"recover", "--lost-stores", "2,3", "--apply", "--yes"});
  ASSERT_EQ(json.at("regions").size(), 1u);
  const Json& region = json.at("regions")[0];
  EXPECT_EQ(region.at("region").get<int64_t>(), 1);
  EXPECT_EQ(region.at("may_be_lost").get<std::string>(), "latest");
  EXPECT_EQ(region.at("lost_stores").size(), 2u);
}

TEST_F(RecoverCommandTest, AStoreThatSpeaksIsNotLost) {
  cli_.cluster().StartStore(3);
  const CliResult plan = cli_.Run({"recover", "--lost-stores", "2,3"});
  EXPECT_EQ(plan.code, ExitCode::kOk);
  EXPECT_THAT(plan.out, HasSubstr("--apply would be refused now: PD heard of store 3"));
  const CliResult apply = cli_.Run({"recover", "--lost-stores", "2,3", "--apply", "--yes"});
  EXPECT_EQ(apply.code, ExitCode::kFailed);
  EXPECT_THAT(apply.err, HasSubstr("PD heard of store 3"));
  EXPECT_FALSE(IsGivenUp(2));
  EXPECT_EQ(cli_.Run({"recover", "--lost-stores", "2,9"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli_.Run({"recover"}).code, ExitCode::kUsage);
}

TEST_F(RecoverCommandTest, NothingIsTouchedWhereAMajorityIsLeft) {
  const CliResult result = cli_.Run({"recover", "--lost-stores", "3", "--apply", "--yes"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out, HasSubstr("nothing to recover"));
  EXPECT_FALSE(IsGivenUp(3));
}

TEST_F(RecoverCommandTest, WhatIsNotDoneInTimeIsSaid) {
  cli_.probe().on_revive = [](const std::string&, const Revival&) { return "it is busy"; };
  const CliResult result =
      cli_.Run({"recover", "--lost-stores", "2,3", "--apply", "--yes", "--wait", "3"});
  EXPECT_EQ(result.code, ExitCode::kUnavailable);
  EXPECT_THAT(result.err, HasSubstr("not recovered yet: 1 region; run the same command again"));
  EXPECT_THAT(result.err, HasSubstr("region 1: it is busy"));
}

TEST_F(RecoverCommandTest, WhereNothingIsLeftAnEmptyRegionIsMadeOnRequest) {
  cli_.probe().replicas.clear();
  const CliResult kept = cli_.Run({"recover", "--lost-stores", "2,3", "--apply", "--yes"});
  EXPECT_EQ(kept.code, ExitCode::kFailed);
  EXPECT_THAT(kept.out, HasSubstr("1 region without any replica"));
  std::vector<metapb::Region> created;
  cli_.probe().on_create = [&](const std::string& address, const metapb::Region& region) {
    EXPECT_EQ(address, "store-1");
    created.push_back(region);
    for (const uint64_t store : {2, 3}) cli_.cluster().MovePeer(1, store, 0);
  };
  const CliResult result =
      cli_.Run({"recover", "--lost-stores", "2,3", "--apply", "--yes", "--create-empty"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  ASSERT_EQ(created.size(), 1u);
  EXPECT_EQ(created[0].peers_size(), 1);
  EXPECT_NE(created[0].id(), created[0].peers(0).id());
  EXPECT_GT(created[0].region_epoch().version(), 1u);
}

}  // namespace
}  // namespace flotilla::cli
