// `flotilla ring` and `flotilla keyspace create`: what lies where on a ring, how it is drawn, and
// what another store would move.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>

#include "client/cli/admin/ring.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using client::KeyCodec;
using testing::CliHarness;
using testing::CliResult;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Le;
using ::testing::Not;
using ::testing::SizeIs;

// `arcs` arcs of three replicas each, one after the other on stores of these weights.
Ring MakeRound(uint32_t arcs, const std::vector<double>& weights) {
  Ring ring;
  ring.keyspace = "orders";
  ring.arcs = arcs;
  for (size_t i = 0; i < weights.size(); ++i) {
    RingStore store;
    store.id = i + 1;
    store.weight = weights[i];
    ring.stores.push_back(store);
  }
  for (uint32_t arc = 0; arc < arcs; ++arc) {
    RingPart part;
    part.region = 100 + arc;
    part.begin = arc;
    part.end = arc + 1;
    for (int i = 0; i < 3; ++i) part.stores.push_back((arc + i) % weights.size() + 1);
    part.leader = part.stores.front();
    part.bytes = 10;
    ring.parts.push_back(part);
  }
  CountStores(ring);
  return ring;
}

TEST(RingTest, FairSharesFollowWeightsButNoStoreHoldsAnArcTwice) {
  Ring ring = MakeRound(60, {1, 1, 1, 1});
  for (const RingStore& store : ring.stores) EXPECT_DOUBLE_EQ(store.fair, 45);
  ring.stores[3].weight = 9;
  CountStores(ring);
  EXPECT_DOUBLE_EQ(ring.stores[3].fair, 60) << "not 135 of 180";
  EXPECT_DOUBLE_EQ(ring.stores[0].fair, 40);
  ring.stores[0].is_open = false;
  CountStores(ring);
  EXPECT_DOUBLE_EQ(ring.stores[0].fair, 0);
  EXPECT_DOUBLE_EQ(ring.stores[1].fair, 60);
}

TEST(RingTest, AnArcThatWasSplitBelongsToItsRegionsInParts) {
  client::testing::FakeCluster cluster(KeyCodec::V2(KeyspaceId(7), 4), 3);
  const Ring whole = MakeRing("orders", {cluster.codec(), cluster.regions(), {}, {}});
  ASSERT_THAT(whole.parts, SizeIs(1)) << "PD has not cut it yet";
  EXPECT_DOUBLE_EQ(whole.parts[0].length(), 4);
  cluster.SplitArcs();
  cluster.Split("m");
  const Ring cut = MakeRing("orders", {cluster.codec(), cluster.regions(), {}, {}});
  std::vector<double> lengths;
  for (const RingPart& part : cut.parts) lengths.push_back(part.length());
  std::sort(lengths.begin(), lengths.end());
  EXPECT_THAT(lengths, ElementsAre(0.5, 0.5, 1, 1, 1));
  EXPECT_DOUBLE_EQ(cut.parts.back().end, 4);
}

void AddPlannedMove(steering::v1::GetRingPlanResponse& plan, uint64_t region, uint64_t from,
                    uint64_t to) {
  auto* const move = plan.add_moves();
  move->set_region_id(region);
  move->set_from_store(from);
  move->set_to_store(to);
}

TEST(RingTest, ThePlanOfPdIsAppliedToTheRing) {
  steering::v1::GetRingPlanResponse planned;
  AddPlannedMove(planned, 100, 1, kNewStore);
  AddPlannedMove(planned, 102, 1, 2);
  AddPlannedMove(planned, 999, 1, 2);  // Split off meanwhile.
  (*planned.mutable_leaders())[100] = kNewStore;
  const RingPlan plan =
      ApplyPlan(MakeRound(4, {1, 1, 1, 1}), {.added_weight = 2, .removed_store = 1}, planned);
  EXPECT_DOUBLE_EQ(plan.moved, 2);
  EXPECT_EQ(plan.moved_bytes, 20u);
  EXPECT_DOUBLE_EQ(plan.homeless, 1);
  std::vector<double> held;
  for (const RingStore& store : plan.after.stores) held.push_back(store.held);
  EXPECT_THAT(held, ElementsAre(4, 3, 3, 1));
  EXPECT_DOUBLE_EQ(plan.after.stores.back().led, 1);
}

TEST(RingPictureTest, LeadersGoAroundTheOthers) {
  Ring ring = MakeRound(4, {1, 1, 1, 1});
  const std::string picture = DrawRing(ring, /*has_colour=*/false);
  std::vector<std::string> lines;
  std::istringstream stream(picture);
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  ASSERT_THAT(lines, SizeIs(21));
  EXPECT_THAT(lines, Each(::testing::SizeIs(Le(42u))));
  // Quarters, clockwise from the top: A leads the first, D the last.
  EXPECT_THAT(lines[0], HasSubstr("DDDAAA"));
  EXPECT_THAT(lines[20], HasSubstr("CCCBBB"));
  EXPECT_TRUE(lines[7].starts_with(" DDDDaabb")) << lines[7];
  EXPECT_TRUE(lines[7].ends_with("ccbbAAAA")) << lines[7];
  EXPECT_THAT(lines[9], HasSubstr("  orders  "));
  EXPECT_THAT(lines[10], HasSubstr("  4 arcs  "));
  EXPECT_THAT(picture, Not(HasSubstr("\x1b")));
  EXPECT_THAT(DrawRing(ring, /*has_colour=*/true), HasSubstr("\x1b[38;5;"));
  ring.parts[0].leader = 0;
  EXPECT_THAT(DrawRing(ring, false), HasSubstr("DDD???")) << "PD knows no leader";
}

TEST(RingCommandTest, TheRingIsDrawnWithItsStores) {
  CliHarness cli(KeyCodec::V2(KeyspaceId(7), 8));
  cli.cluster().SplitArcs();
  for (int i = 0; i < 50; ++i) cli.Run({"kv", "put", "key-" + std::to_string(i), "v"});
  const std::vector<pdpb::Region> regions = cli.cluster().regions();
  for (uint64_t i = 0; i < 6; ++i) {
    AddPlannedMove(cli.steering().ring_plan, regions[i].region().id(), i % 3 + 1, kNewStore);
  }
  const CliResult result = cli.Run({"ring", "DEFAULT", "--add", "1"});
  EXPECT_EQ(cli.steering().ring_plan_request.keyspace_id(), 7u);
  EXPECT_EQ(cli.steering().ring_plan_request.added_weight(), 1);
  cli.steering().ring_plan.Clear();
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out, HasSubstr("8 arcs"));
  EXPECT_THAT(result.out, HasSubstr("A      1       1  33.3 %  33.3 %  100.0 %"));
  EXPECT_THAT(result.out, HasSubstr("with one more store of weight 1, 25.0 % of the replicas"));
  std::istringstream lines(result.out);
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 80u) << line;
  EXPECT_THAT(cli.Run({"ring", "DEFAULT", "--list"}).out, HasSubstr("1* 2 3"));
  EXPECT_THAT(cli.Run({"ring", "DEFAULT", "--without", "3"}).out,
              HasSubstr("8 arcs would have one replica fewer"));
  EXPECT_EQ(cli.steering().ring_plan_request.removed_store(), 3u);
  EXPECT_EQ(cli.Run({"ring", "DEFAULT", "--without", "9"}).code, ExitCode::kNotFound);
  // What the stores count and what PD believes is the same here.
  EXPECT_EQ(cli.Run({"ring", "DEFAULT", "--list", "--count"}).out,
            cli.Run({"ring", "DEFAULT", "--list"}).out);
  const Json json = cli.RunJson({"ring", "DEFAULT", "--add", "2"});
  EXPECT_EQ(json.at("parts").size(), 8u);
  EXPECT_EQ(json.at("stores")[0].at("keys").get<int64_t>(), 50);
  EXPECT_TRUE(json.at("plan").at("stores").back().at("id").is_null());
}

TEST(RingCommandTest, TheStoresCountWhatPdHasNoSizesOf) {
  CliHarness cli(KeyCodec::V2(KeyspaceId(7), 8));
  cli.cluster().SplitArcs();
  cli.Run({"kv", "put", "k", "v"});
  for (const pdpb::Region& region : cli.cluster().regions()) {
    cli.steering().unheard.insert(region.region().id());
  }
  EXPECT_THAT(cli.Run({"ring", "DEFAULT"}).out, HasSubstr("--count lets them do it now"));
  const Json json = cli.RunJson({"ring", "DEFAULT", "--count"});
  EXPECT_EQ(json.at("stores")[0].at("keys").get<int64_t>(), 1);
}

TEST(RingCommandTest, APlanIsNotAppliedToARingThatWasReadBeforeItWasCut) {
  CliHarness cli(KeyCodec::V2(KeyspaceId(7), 8));
  const CliResult result = cli.Run({"ring", "DEFAULT", "--add", "1"});
  EXPECT_NE(result.code, ExitCode::kOk);
  EXPECT_THAT(result.err, HasSubstr("no plan yet"));
}

TEST(RingCommandTest, RegionsOfWhichPdHasYetToHearAreNotTakenForEmpty) {
  CliHarness cli(KeyCodec::V2(KeyspaceId(7), 8));
  cli.cluster().SplitArcs();
  for (int i = 0; i < 50; ++i) cli.Run({"kv", "put", "key-" + std::to_string(i), "v"});
  EXPECT_THAT(cli.Run({"ring", "DEFAULT"}).out, Not(HasSubstr("not reported to PD yet")));
  const std::vector<pdpb::Region> regions = cli.cluster().regions();
  cli.steering().unheard = {regions[0].region().id(), regions[3].region().id()};
  EXPECT_THAT(cli.Run({"ring", "DEFAULT"}).out,
              HasSubstr("without 2 regions, which have not reported to PD yet"));
  EXPECT_EQ(cli.RunJson({"ring", "DEFAULT"}).at("regions_without_size").get<int64_t>(), 2);
}

TEST(RingCommandTest, RegionsOfARingAreListedByArc) {
  CliHarness cli(KeyCodec::V2(KeyspaceId(7), 8));
  cli.cluster().SplitArcs();
  EXPECT_EQ(cli.Run({"region", "split", "m"}).code, ExitCode::kOk);
  const std::string list = cli.Run({"region", "list"}).out;
  EXPECT_THAT(list, HasSubstr("  arc 3  "));
  EXPECT_THAT(list, HasSubstr(" m  "));
}

TEST(RingCommandTest, DataSetsGoThereAndBack) {
  CliHarness cli(KeyCodec::V2(KeyspaceId(7), 8));
  cli.cluster().SplitArcs();
  std::string rows;
  for (int i = 0; i < 3000; ++i) rows += "k" + std::to_string(10'000 + i) + "\tv\n";
  EXPECT_EQ(cli.Run({"kv", "load", "-", "--verify"}, rows).code, ExitCode::kOk);
  cli.Run({"region", "split", "k11000", "k12000"});
  EXPECT_EQ(cli.Run({"kv", "dump"}).out, rows) << "in the order of keys";
  EXPECT_EQ(cli.Run({"kv", "checksum"}).out, cli.Run({"kv", "checksum", "--read"}).out);
  EXPECT_EQ(cli.Run({"kv", "load", "-", "--verify"}, rows).code, ExitCode::kOk) << "by reading";
}

TEST(KeyspaceCommandsTest, ThePartitioningIsChosenAtCreation) {
  CliHarness cli;
  EXPECT_THAT(cli.Run({"keyspace", "create", "a"}).out, HasSubstr("partitioned by range\n"));
  EXPECT_THAT(cli.Run({"keyspace", "create", "b", "--partitioning", "hash"}).out,
              HasSubstr("partitioned by hash, 64 arcs\n"));
  const Json json = cli.RunJson(
      {"keyspace", "create", "c", "--partitioning", "hash", "--arcs", "4096", "--replicas", "5"});
  EXPECT_EQ(json.at("partitioning").get<std::string>(), "hash");
  EXPECT_EQ(json.at("arcs").get<int64_t>(), 4096);
  EXPECT_EQ(json.at("config").at("replicas").get<std::string>(), "5");
  const std::string list = cli.Run({"keyspace", "list"}).out;
  EXPECT_THAT(list, HasSubstr("c        enabled  hash, 4,096 arcs         5"));
  EXPECT_EQ(cli.Run({"keyspace", "create", "d", "--arcs", "8"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli.Run({"keyspace", "create", "d", "--partitioning", "hash", "--arcs", "1"}).code,
            ExitCode::kUsage);
  EXPECT_THAT(cli.Run({"ring", "a"}).err, HasSubstr("partitioned by range and has no ring"));
  EXPECT_EQ(cli.Run({"ring", "none"}).code, ExitCode::kNotFound);
}

}  // namespace
}  // namespace flotilla::cli
