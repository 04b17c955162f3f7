// The pure parts of the console's backend: places of keys, load, advice and previews.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "absl/strings/str_split.h"
#include "client/web/cluster/advice.h"
#include "client/web/cluster/load_meter.h"
#include "client/web/cluster/overview.h"
#include "client/web/cluster/preview.h"
#include "client/web/cluster/region_table.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::web {
namespace {

using client::KeyCodec;
using steering::v1::Step;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

pdpb::Region RegionOn(uint64_t id, const std::vector<uint64_t>& stores) {
  pdpb::Region region;
  region.mutable_region()->set_id(id);
  for (const uint64_t store : stores) {
    metapb::Peer* const peer = region.mutable_region()->add_peers();
    peer->set_id(id * 10 + store);
    peer->set_store_id(store);
  }
  *region.mutable_leader() = region.region().peers(0);
  return region;
}

// Region 7 is on stores 1 to 3.
PdReport ReportOfStores(uint64_t count) {
  PdReport report;
  for (uint64_t id = 1; id <= count; ++id) report.state.stores.emplace_back().store.set_id(id);
  report.state.regions = {RegionOn(7, {1, 2, 3})};
  report.state.figures[7].set_wanted_voters(3);
  return report;
}

void AddStep(steering::v1::Operator& op, Step::Kind kind, uint64_t from, uint64_t to) {
  op.add_steps("words that are not parsed: store 2");
  Step* const step = op.add_step_details();
  step->set_kind(kind);
  step->set_from_store(from);
  if (to != 0) step->add_to_stores(to);
}

inspection::v1::GetLoadResponse ReadsAt(int64_t uptime_ms, const std::vector<uint64_t>& counts) {
  inspection::v1::GetLoadResponse load;
  load.set_uptime_ms(uptime_ms);
  for (const double bound : {0.001, 0.002}) load.add_bounds(bound);
  load.mutable_reads()->Assign(counts.begin(), counts.end());
  return load;
}

TEST(KeySpacesTest, PlacesBoundariesInKeyspacesAndArcs) {
  std::vector<keyspacepb::KeyspaceMeta> keyspaces(2);
  keyspaces[1].set_id(5);
  (*keyspaces[1].mutable_config())["partitioning"] = "hash";
  const KeySpaces spaces(keyspaces);
  const auto place = [&](const KeyCodec& codec, const char* key, uint32_t arc = 0) {
    const auto found =
        spaces.PlaceOf(codec.ToRegionKey(codec.ToRequestRange({key, ""}, arc).start));
    return fmt::format("{} {} {}", found.space, found.arc, found.key);
  };
  EXPECT_EQ(place(KeyCodec::V2(KeyspaceId(0)), "a\xff"), "0 0 a\\xff");
  EXPECT_EQ(place(KeyCodec::TxnV2(KeyspaceId(0)), "b"), "1 0 b");
  EXPECT_EQ(place(KeyCodec::V2(KeyspaceId(5), 64), "c", 9), "10 9 c");
  EXPECT_EQ(place(KeyCodec::V2(KeyspaceId(6)), ""), "-1 0 r\\0\\0\\x06");
  EXPECT_EQ(spaces.PlaceOf("").space, KeySpaces::kNone);
  EXPECT_EQ(spaces.PlaceOf("garbage").key, "garbage");

  metapb::Region first;
  EXPECT_EQ(spaces.StartOf(first).space, 0);
  first.set_end_key(KeyCodec::TxnV1().ToRegionKey(KeyCodec::V2(KeyspaceId(0)).WholeRange().start));
  EXPECT_EQ(spaces.StartOf(first).space, KeySpaces::kNone);
}

TEST(KeySpacesTest, TheBoundariesOfApiV1ShowWhetherItIsTransactional) {
  std::vector<pdpb::Region> regions(2);
  for (const KeyCodec& codec : {KeyCodec::V1(), KeyCodec::TxnV1()}) {
    regions[1].mutable_region()->set_start_key(codec.ToRegionKey("m"));
    const KeySpaces spaces = KeySpaces::OfApiV1(regions);
    EXPECT_EQ(spaces.PlaceOf(regions[1].region().start_key()).key, "m");
    EXPECT_EQ(spaces.ToJson()[0]["transactional"], codec.encodes_region_keys());
  }
}

TEST(LoadMeterTest, RatesAndQuantilesAreOfTheLastInterval) {
  LoadMeter meter;
  meter.OnReport(ReadsAt(1000, {500, 0, 500}));
  EXPECT_EQ(meter.load().reads.total, 0);
  meter.OnReport(ReadsAt(3000, {680, 20, 500}));
  const RequestRates reads = meter.load().reads;
  EXPECT_EQ(reads.total, 100);
  EXPECT_NEAR(*reads.Quantile(0.45), 0.0005, 1e-9);
  EXPECT_NEAR(*reads.Quantile(0.99), 0.0019, 1e-9);
  meter.OnReport(ReadsAt(4000, {900, 0, 0}));
  EXPECT_EQ(meter.load().reads.total, 0) << "the store has restarted";
}

TEST(LoadMeterTest, AMissedReportLeavesTheLoadUnknownUntilTheNextOne) {
  LoadMeter meter;
  meter.OnReport(ReadsAt(1000, {0, 0, 0}));
  meter.OnReport(absl::DeadlineExceededError(""));
  EXPECT_TRUE(meter.has_failed());
  meter.OnReport(ReadsAt(3000, {200, 0, 0}));
  EXPECT_FALSE(meter.has_failed());
  EXPECT_EQ(meter.load().reads.total, 100);
}

TEST(LoadMeterTest, ARegionIsHotIfItStandsOut) {
  toolkit::ClusterState state;
  for (uint64_t id = 1; id <= 4; ++id) state.regions.push_back(RegionOn(id, {1}));
  const auto is_hot = [&](const std::vector<double>& rates) {
    inspection::v1::GetLoadResponse load;
    for (const double rate : rates) {
      auto* const region = load.add_regions();
      region->set_region_id(load.regions_size());
      region->set_read_keys_per_second(rate);
    }
    LoadMeters meters;
    meters[1].OnReport(load);
    return BusyRegionsToJson(state, meters)[0]["hot"] == true;
  };
  EXPECT_TRUE(is_hot({10, 900, 10}));
  EXPECT_FALSE(is_hot({900, 900, 900, 900}));
  EXPECT_FALSE(is_hot({50}));
  state.regions.resize(100);
  EXPECT_FALSE(is_hot({900, 900, 900, 900})) << "the other regions are idle";
  EXPECT_FALSE(is_hot({900, 450, 450, 1, 1, 1, 1, 1})) << "the first is about to split";
  EXPECT_TRUE(is_hot({900, 200, 200}));
  for (const uint64_t id : {1, 2, 3}) state.figures[id].set_approximate_keys(id == 1 ? 4500 : 1000);
  EXPECT_FALSE(is_hot({900, 200, 200})) << "each key has the same load";
}

TEST(LoadMeterTest, TheOnlyRegionOfASpaceIsNotHot) {
  const KeySpaces spaces(std::vector<keyspacepb::KeyspaceMeta>(1));
  inspection::v1::GetLoadResponse load;
  load.add_regions()->set_region_id(7);
  load.mutable_regions(0)->set_read_keys_per_second(900);
  LoadMeters meters;
  load.add_regions()->set_region_id(8);
  load.mutable_regions(1)->set_read_keys_per_second(1);
  meters[1].OnReport(load);
  toolkit::ClusterState state;
  state.regions = {RegionOn(7, {1}), RegionOn(8, {1})};
  for (const KeyCodec& next : {KeyCodec::TxnV2(KeyspaceId(0)), KeyCodec::V2(KeyspaceId(0))}) {
    const std::string border = next.ToRegionKey(next.ToRequestKey("m"));
    state.regions[0].mutable_region()->set_end_key(border);
    state.regions[1].mutable_region()->set_start_key(border);
    EXPECT_EQ(BusyRegionsToJson(state, meters, spaces)[0]["hot"], border[0] == 'r');
  }
}

TEST(LoadMeterTest, ErrorsFollowTheReleasedColumnsOfASample) {
  LoadMeter meter;
  inspection::v1::GetLoadResponse load = ReadsAt(1000, {0, 0, 0});
  load.mutable_errors()->set_writes(10);
  meter.OnReport(load);
  load.set_uptime_ms(3000);
  load.mutable_errors()->set_writes(410);
  (*load.mutable_errors()->mutable_kinds())["not_leader"] = 400;
  meter.OnReport(load);
  EXPECT_EQ(toolkit::DumpJson(SampleToJson(5, meter.load())), "[5,0,0,null,null,null,null,0,200]");
  EXPECT_EQ(meter.errors().at("not_leader"), 200);
}

TEST(OverviewTest, AStoreIsKnownBeforeItsFirstSample) {
  Overview overview({});
  overview.OnReport(ReportOfStores(3));
  EXPECT_EQ(overview.SamplesOf(3).value_or("unknown"), "[]");
}

TEST(OverviewTest, AnOutageIsSeenSoonIfPdLosesItsMajorityTogetherWithTheStores) {
  PdReport report = ReportOfStores(3);
  for (toolkit::StoreState& store : report.state.stores) {
    store.store.set_address(fmt::format("store:{}", store.store.id()));
    store.detail.set_ping_age_ms(100);
    report.state.members.emplace_back().address = fmt::format("pd:{}", store.store.id());
  }
  report.state.members[0].is_leader = true;
  Overview overview({});
  overview.OnReport(report);
  for (const char* address : {"store:2", "store:3", "pd:2", "pd:3"}) {
    overview.OnHealth(address, absl::UnavailableError("not reachable"));
  }
  EXPECT_THAT(overview.TakeUpdate(report.asked_at), HasSubstr(R"("no_quorum":[])"))
      << "while PD answers, only this web server may be cut off";
  const env::Instant later = report.asked_at + std::chrono::seconds(2);
  overview.AddSample(later, 0);
  EXPECT_THAT(overview.TakeUpdate(later), HasSubstr(R"("no_quorum":[7])"));
}

TEST(AdviceTest, EveryProblemHasACauseAndARemedy) {
  for (int kind = 0; kind <= static_cast<int>(toolkit::Problem::Kind::kGap); ++kind) {
    toolkit::Json advice =
        ProblemToJson({static_cast<toolkit::Problem::Kind>(kind), "x", 4, {9}}, {}, {});
    EXPECT_NE(advice["cause"], "");
    EXPECT_NE(advice["remedy"], "");
    EXPECT_THAT(advice["command"].get<std::string>(), ::testing::MatchesRegex("[-a-z0-9. ]+"));
  }
}

TEST(AdviceTest, TheCliAcceptsEverySuggestedCommand) {
  // Each command ends after parsing: `up` at a directory with other files, the others without PD.
  const std::string directory = ::testing::TempDir() + "advice_commands";
  std::filesystem::create_directories(directory + "/other");
  cli::testing::CliHarness harness;
  harness.probe().down_pds.insert("pd:1");
  harness.SitAtTerminal();
  for (int kind = 0; kind <= static_cast<int>(toolkit::Problem::Kind::kGap); ++kind) {
    const std::string command =
        ProblemToJson({static_cast<toolkit::Problem::Kind>(kind), "x", 4, {9}}, {},
                      {ProgramFor({"pd:1"}), directory})["command"];
    const std::vector<std::string> words = absl::StrSplit(command, ' ');
    ASSERT_EQ(words.front(), "flotilla");
    const cli::testing::CliResult result = harness.Run({words.begin() + 1, words.end()});
    EXPECT_NE(result.code, cli::ExitCode::kUsage) << command << ": " << result.err;
  }
  std::filesystem::remove_all(directory);
}

TEST(AdviceTest, TheCommandForADeadServerRestartsIt) {
  toolkit::ClusterState state = ReportOfStores(2).state;
  state.members.resize(2);
  for (size_t i = 0; i < 2; ++i) {
    state.members[i].address = fmt::format("pd{}:2379", i);
    state.stores[i].store.set_address(fmt::format("store{}:20160", i));
    state.members[i].health = state.stores[i].health = absl::UnavailableError("");
  }
  std::vector<std::string> restarts;
  for (const toolkit::Problem& problem : toolkit::Diagnose(state)) {
    const toolkit::Json packaged = ProblemToJson(problem, state, {});
    const std::string remedy = packaged["remedy"];
    if (!remedy.starts_with("Restart")) continue;
    restarts.push_back(remedy.substr(remedy.rfind(" on ") + 4) + " " +
                       packaged["command"].get<std::string>());
    EXPECT_EQ(ProblemToJson(problem, state, {.local_cluster = "/ann's $data"})["command"],
              R"(flotilla up --data '/ann'\''s $data' --detach)");
  }
  EXPECT_THAT(restarts, ::testing::UnorderedElementsAre(
                            "pd0: sudo systemctl restart flotilla-pd",
                            "pd1: sudo systemctl restart flotilla-pd",
                            "pd0, pd1: sudo systemctl restart flotilla-pd",
                            "store0: sudo systemctl restart flotilla-store",
                            "store1: sudo systemctl restart flotilla-store",
                            "store0, store1: sudo systemctl restart flotilla-store"));
}

TEST(AdviceTest, CommandsNameAllMembersOfPd) {
  EXPECT_EQ(ProgramFor({"127.0.0.1:2379"}), "flotilla");
  EXPECT_EQ(ProgramFor({"a:1", "b:2"}), "flotilla --pd a:1,b:2");
  EXPECT_EQ(ProgramFor({"[::1]:1"}), "flotilla --pd '[::1]:1'");
}

TEST(AdviceTest, ANoteSaysWhatThePlanLacks) {
  PdReport report = ReportOfStores(4);
  EXPECT_EQ(PlanNote(report), "PD has not been asked yet.");
  report.is_complete = true;
  report.operators.mutable_plan()->set_counted_at_ms(-1);
  EXPECT_THAT(PlanNote(report), HasSubstr("still counting"));
  report.operators.mutable_plan()->set_counted_at_ms(1000);
  report.operators.set_now_ms(3000);
  EXPECT_EQ(PlanNote(report), "");
  report.operators.set_now_ms(41'000);
  EXPECT_THAT(PlanNote(report), HasSubstr("40 s ago"));
}

TEST(AdviceTest, PlannedWorkIsThePlanOfPd) {
  PdReport report = ReportOfStores(4);
  const auto plan = [&](const char* scheduler, const char* desc, uint64_t region) {
    steering::v1::PlannedOperator* const planned = report.operators.mutable_plan()->add_operators();
    planned->set_scheduler(scheduler);
    planned->set_desc(desc);
    planned->add_region_ids(region);
    return planned;
  };
  plan("replica-checker", "make-up-replica", 7);
  plan("replica-checker", "spread-replicas", 8)->set_blocker("paused");
  plan("balance-leader", "balance-leader", 7)->set_is_partial(true);
  const toolkit::Json list = PlannedWorkToJson(report);
  ASSERT_EQ(list.size(), 3u);
  EXPECT_EQ(list[0]["what"], "make-up-replica");
  EXPECT_EQ(list[1]["what"], "spread-replicas");
  EXPECT_EQ(list[1]["blocker"], "replica-checker is paused");
  EXPECT_EQ(list[2]["blocker"], "not blocked: balance-leader starts it in its next round");
  EXPECT_EQ(list[2]["partial"], true);
}

TEST(AdviceTest, AnOperatorIsBlockedByTheStoresThatItNeeds) {
  PdReport report = ReportOfStores(40);
  steering::v1::Operator* const op = report.operators.add_running();
  op->set_region_id(7);
  AddStep(*op, Step::ADD_LEARNER, 0, 40);
  AddStep(*op, Step::REMOVE_PEER, 2, 0);
  const auto blocker_without = [&](size_t store) {
    report.state.stores[store - 1].health = absl::UnavailableError("");
    return RunningOperatorsToJson(report)[0].value("blocker", "");
  };
  EXPECT_EQ(blocker_without(2), "");
  EXPECT_EQ(blocker_without(40), "store 40 does not answer");
  op->set_steps_done(1);
  EXPECT_EQ(blocker_without(2), "") << "a replica is removed without its store";
  EXPECT_EQ(blocker_without(1), "its leader's store 1 does not answer");
}

class PreviewTest : public ::testing::Test {
 protected:
  PreviewTest() {
    facts_.region = RegionOn(7, {1, 2, 3});
    facts_.size.set_approximate_bytes(2048);
    for (uint64_t id = 1; id <= 4; ++id) {
      facts_.stores[id].mutable_store()->set_id(id);
      facts_.stores[id].set_state("up");
      facts_.stores[id].set_peers(id);
    }
  }

  RegionToChange facts_;
};

TEST_F(PreviewTest, DescribesTheStepsOfPdInTheirOrder) {
  steering::v1::Operator move;
  AddStep(move, Step::ADD_LEARNER, 0, 4);
  AddStep(move, Step::TRANSFER_LEADER, 1, 3);
  AddStep(move, Step::OTHER, 0, 4);
  AddStep(move, Step::REMOVE_PEER, 1, 0);
  facts_.stores[4].mutable_settings()->set_cordoned(true);
  const Preview preview = *PreviewOperator(facts_, 4, move);
  EXPECT_THAT(preview.effects,
              ElementsAre(::testing::AllOf(HasSubstr("a snapshot of about 2.0 KiB"),
                                           HasSubstr("Store 4 then has 5 replicas instead of 4")),
                          HasSubstr("Store 3 takes over the region's requests from store 1"),
                          HasSubstr("Store 1 deletes its replica"), HasSubstr("may undo this")));
  EXPECT_THAT(preview.warnings, ElementsAre("Store 4 is cordoned."));
}

TEST_F(PreviewTest, WarnsOfLittleRoomOnADiskThatPdAccepts) {
  steering::v1::Operator move;
  AddStep(move, Step::ADD_LEARNER, 0, 4);
  facts_.stores[4].mutable_stats()->set_capacity(1 << 20);
  facts_.stores[4].mutable_stats()->set_available(1024);
  EXPECT_THAT(PreviewOperator(facts_, 4, move)->warnings,
              ElementsAre("Store 4 has only 1.0 KiB free."));
}

TEST_F(PreviewTest, RefusesWhatCannotBeDone) {
  const auto refusal = [](const absl::StatusOr<Preview>& p) { return p.status().ToString(); };
  EXPECT_THAT(refusal(PreviewOperator(facts_, 1, steering::v1::Operator())),
              HasSubstr("nothing to do"));
  EXPECT_THAT(refusal(PreviewSplit(facts_, "k", "k", 8)), HasSubstr("is in region 8"));
  EXPECT_THAT(refusal(PreviewSplit(facts_, "", "", 7)), HasSubstr("begins at this key"));
}

}  // namespace
}  // namespace flotilla::web
