// The monitor in virtual time, in front of the fake cluster and of servers that the test controls.
#include "client/web/cluster/monitor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <nlohmann/json.hpp>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::web {
namespace {

using inspection::v1::GetLoadResponse;
using inspection::v1::GetReplicaResponse;
using nlohmann::json;
using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

// Each store serves 100 reads a second. Store 1 leads, and store 3 is 7 entries behind.
class ScriptedServers final : public cli::testing::FakeProbe {
 public:
  ScriptedServers(const env::Clock* clock, client::testing::FakeCluster* cluster)
      : clock_(clock), cluster_(cluster) {}

  void CheckHealthAsync(const std::string& address, pdclient::StatusCallback done) override {
    ++calls;
    if (address == hanging) return hung.push_back(std::move(done));
    std::move(done)(CheckHealth(address));
  }
  void GetLoad(const std::string& address, const inspection::v1::GetLoadRequest&,
               pdclient::Callback<GetLoadResponse> done) override {
    ++calls;
    if (address == hanging) return;
    GetLoadResponse load;
    load.set_uptime_ms(uptime_ms());
    load.add_bounds(0.002);
    for (const int64_t count : {uptime_ms() / 10, int64_t{0}}) load.add_reads(count);
    std::move(done)(load);
  }
  void GetReplica(const std::string& address, RegionId,
                  pdclient::Callback<GetReplicaResponse> done) override {
    ++calls;
    if (address == hanging) return;
    if (address == refusing) return std::move(done)(absl::PermissionDeniedError("refused"));
    GetReplicaResponse replica;
    replica.set_uptime_ms(uptime_ms());
    replica.set_last_index(50);
    replica.set_role(cluster_->StoreAt(address) == 1 ? "leader" : "follower");
    (*replica.mutable_messages_sent())["append"] = uptime_ms() / 100;
    const metapb::Region region = cluster_->region_of("a");
    for (const metapb::Peer& peer : region.peers()) {
      if (peer.store_id() == cluster_->StoreAt(address)) replica.set_peer_id(peer.id());
      GetReplicaResponse::Progress* const progress = replica.add_progress();
      progress->set_peer_id(peer.id());
      progress->set_match_index(peer.store_id() == 3 ? 43 : 50);
    }
    std::move(done)(replica);
  }

  int calls = 0;
  std::string hanging;
  std::string refusing;
  std::vector<pdclient::StatusCallback> hung;

 private:
  int64_t uptime_ms() const { return env::Millis(clock_->Now() - env::Instant()); }

  const env::Clock* const clock_;
  client::testing::FakeCluster* const cluster_;
};

// Runs each stage when it was woken or its deadline has come.
class SteppedScheduler final : public env::Scheduler {
 public:
  env::Waker* Add(env::Stage* stage) override {
    entries_.emplace_back().stage = stage;
    return &entries_.back();
  }
  void Start() override {}
  void Stop() override {}
  void Run(env::Instant now) {
    for (bool has_run = true; std::exchange(has_run, false);) {
      for (Entry& entry : entries_) {
        if (!std::exchange(entry.is_woken, false) && entry.stage->next_deadline() > now) continue;
        entry.stage->RunOnce();
        has_run = true;
      }
    }
  }

 private:
  struct Entry final : env::Waker {
    void Wake() override { is_woken = true; }
    env::Stage* stage = nullptr;
    bool is_woken = true;
  };
  std::deque<Entry> entries_;
};

// Merges events as the page does.
struct FakePage {
  Viewer viewer() {
    return {[this](std::string_view event, std::string_view data, const auto& done) {
              last = json::parse(data);
              if (event == "snapshot") state = json::object();
              state.update(last);
              done();
            },
            [this] { return is_closed; }};
  }

  json state;
  json last;
  bool is_closed = false;
};

class MonitorTest : public ::testing::Test {
 protected:
  MonitorTest() {
    cluster_.SetSteering(&steering_);
    monitor_.AddStages(scheduler_);
  }
  void RunFor(env::Duration time) {
    for (const env::Instant end = clock_.Now() + time; clock_.Now() < end;) {
      clock_.Advance(milliseconds(50));
      scheduler_.Run(clock_.Now());
    }
  }
  void Open(FakePage& page) {
    monitor_.Watch(page.viewer());
    RunFor(milliseconds(50));
  }
  std::string AddressOf(int store) const { return cluster_.stores()[store - 1].address(); }
  int Calls() const { return servers_.calls + cluster_.pd_calls("pdpb.PD/ScanRegions"); }

  env::ManualClock clock_;
  client::testing::FakeCluster cluster_{client::KeyCodec::V2(KeyspaceId(0)), 3};
  client::testing::FakeSteering steering_{&cluster_};
  client::testing::FakePdClient pd_{&cluster_};
  client::Admin admin_{&pd_};
  ScriptedServers servers_{&clock_, &cluster_};
  metrics::Registry metrics_;
  SteppedScheduler scheduler_;
  FakePage page_;
  Monitor monitor_{{[this] { return &admin_; }, &servers_, &clock_, &metrics_}};
};

TEST_F(MonitorTest, ShowsThePlanOfPd) {
  steering_.plan.add_operators()->set_desc("balance-leader");
  steering_.plan.set_counted_at_ms(-1);
  Open(page_);
  RunFor(seconds(2));
  EXPECT_EQ(page_.state["scheduling"]["planned"][0]["what"], "balance-leader");
  EXPECT_THAT(page_.state["scheduling"]["plan_note"].get<std::string>(),
              HasSubstr("still counting"));
  steering_.plan.set_counted_at_ms(steering_.wall_ms);
  RunFor(seconds(2));
  EXPECT_EQ(page_.state["scheduling"]["plan_note"], "");
}

TEST_F(MonitorTest, ShowsAFailedStoreAndItsReturnWhileAnotherOneHangs) {
  Open(page_);
  servers_.hanging = AddressOf(1);
  RunFor(seconds(3));
  EXPECT_EQ(page_.state["status"]["problems"], json::array());
  servers_.dead.insert(AddressOf(2));
  RunFor(milliseconds(500));
  EXPECT_EQ(page_.state["stores"][1]["state"], "unreachable");
  const json problem = page_.state["status"]["problems"][0];
  EXPECT_THAT(problem["text"].get<std::string>(), HasSubstr("store 2"));
  EXPECT_EQ(problem["command"], "sudo systemctl restart flotilla-store");
  EXPECT_EQ(page_.state["scheduling"]["planned"], json::array()) << "only PD plans repairs";

  servers_.dead.clear();
  RunFor(milliseconds(500));
  EXPECT_EQ(page_.state["stores"][1]["state"], "up");
  EXPECT_EQ(servers_.hung.size(), 1u) << "calls to a store that hangs do not pile up";
}

TEST_F(MonitorTest, ShowsAnOutageAndItsEnd) {
  steering_.silent_ms = {{2, 15'000}, {3, 15'000}};
  Open(page_);
  servers_.dead = {AddressOf(2), AddressOf(3)};
  RunFor(milliseconds(500));
  EXPECT_EQ(page_.state["outage"]["no_quorum"], json::array({1}));
  EXPECT_EQ(page_.state["outage"]["ranges"][0]["text"], "all raw keys of keyspace DEFAULT");
  servers_.dead.erase(AddressOf(2));
  RunFor(milliseconds(500));
  EXPECT_EQ(page_.state["outage"]["no_quorum"], json::array());
}

TEST_F(MonitorTest, KeepsTheSamplesOfEachStore) {
  RunFor(seconds(600));
  std::vector<absl::StatusOr<std::string>> answers;
  for (const uint64_t store : {2, 9}) {
    monitor_.GetSamples(store, [&](auto samples) { answers.push_back(std::move(samples)); });
  }
  RunFor(milliseconds(50));
  ASSERT_EQ(answers.size(), 2u);
  const json samples = json::parse(answers[0].value());
  EXPECT_EQ(samples.size(), 61u);
  EXPECT_EQ(samples[0][1], 100);
  EXPECT_TRUE(absl::IsNotFound(answers[1].status()));
}

TEST_F(MonitorTest, ViewersDoNotAddToTheLoadAndWithoutThemItIsSmall) {
  const auto calls_in_a_minute = [this] {
    const int before = Calls();
    RunFor(seconds(60));
    return Calls() - before;
  };
  RunFor(seconds(1));
  EXPECT_EQ(calls_in_a_minute(), 3 * 12);
  std::vector<FakePage> pages(20);
  Open(page_);
  monitor_.WatchRegion(RegionId(1), pages[0].viewer());
  RunFor(seconds(1));
  const int with_one = calls_in_a_minute();
  for (size_t i = 1; i < pages.size(); ++i) {
    monitor_.Watch(pages[i].viewer());
    monitor_.WatchRegion(RegionId(1), pages[i].viewer());
  }
  EXPECT_NEAR(calls_in_a_minute(), with_one, 8);
  for (FakePage& page : pages) page.is_closed = true;
  page_.is_closed = true;
  RunFor(seconds(20));
  EXPECT_EQ(calls_in_a_minute(), 3 * 12);
}

TEST_F(MonitorTest, APageGetsTheLastMinutesWhenItOpens) {
  RunFor(seconds(600));
  monitor_.Watch([this] {
    Viewer viewer = page_.viewer();
    viewer.is_closed = [this] { return !page_.state.is_null(); };
    return viewer;
  }());
  RunFor(milliseconds(50));
  const json& samples = page_.state["samples"];
  ASSERT_EQ(samples.size(), 61u);
  EXPECT_EQ(samples[60][0].get<int64_t>() - samples[0][0].get<int64_t>(), 300'000);
  EXPECT_EQ(samples[0][1], 300);
  EXPECT_EQ(samples[0][3], 1) << "the median, in the middle of its bucket";
  EXPECT_EQ(samples[0][5], nullptr);
}

TEST_F(MonitorTest, UpdatesHoldOnlyTheRegionsThatChanged) {
  std::vector<uint64_t> ids;
  for (int i = 100; i < 200; ++i) ids.push_back(cluster_.Split("k" + std::to_string(i)));
  Open(page_);
  EXPECT_EQ(page_.state["regions"]["changed"].size(), 101u);
  page_.state.erase("regions");
  RunFor(seconds(3));
  EXPECT_FALSE(page_.state.contains("regions"));
  cluster_.Merge(ids[50]);
  RunFor(seconds(2));
  EXPECT_EQ(page_.state["regions"]["removed"], json::array({ids[50]}));
  EXPECT_LE(page_.state["regions"]["changed"].size(), 2u);
}

TEST_F(MonitorTest, KeepsTheLastStateAndChecksStoresWhilePdFails) {
  Open(page_);
  for (int i = 0; i < 3; ++i) cluster_.AddPdError(absl::UnavailableError("no leader"));
  servers_.dead.insert(AddressOf(3));
  RunFor(seconds(2));
  EXPECT_EQ(page_.state["status"]["error"], "no leader");
  EXPECT_EQ(page_.state["stores"][2]["healthy"], false);
  RunFor(seconds(4));
  EXPECT_EQ(page_.state["status"]["error"], "");
}

TEST_F(MonitorTest, ARegionShowsLagAndRatesAlsoWithARefusingAndAHangingStore) {
  RunFor(seconds(1));
  servers_.refusing = AddressOf(2);
  servers_.hanging = AddressOf(3);
  monitor_.WatchRegion(RegionId(1), page_.viewer());
  RunFor(seconds(4));
  json& replicas = page_.last["replicas"];
  ASSERT_EQ(replicas.size(), 3u);
  EXPECT_EQ(replicas[0]["raft"]["role"], "leader");
  EXPECT_EQ(replicas[0]["messages"]["append"]["rate"], 10);
  EXPECT_EQ(replicas[1]["error"], "refused");
  EXPECT_EQ(replicas[1]["lag"], 0);
  EXPECT_EQ(replicas[2]["error"], "the store does not answer");
  EXPECT_EQ(replicas[2]["lag"], 7);
}

TEST_F(MonitorTest, ARegionThatIsMergedAwayIsMissing) {
  const uint64_t id = cluster_.Split("m");
  monitor_.WatchRegion(RegionId(id), page_.viewer());
  RunFor(seconds(1));
  EXPECT_EQ(page_.last["missing"], false);
  EXPECT_EQ(page_.last["start"]["key"], "m");
  cluster_.Merge(id);
  RunFor(seconds(2));
  EXPECT_EQ(page_.last["missing"], true);
}

TEST(FeedTest, ASlowViewerGetsASnapshotInsteadOfABacklog) {
  metrics::Counter resyncs;
  Feed feed(&resyncs);
  std::vector<std::string> slow;
  std::vector<std::function<void()>> unsent;
  int fast = 0;
  feed.Add({[&](std::string_view event, std::string_view, std::function<void()> done) {
              slow.emplace_back(event);
              unsent.push_back(std::move(done));
            },
            [] { return false; }});
  feed.Add({[&](std::string_view, std::string_view, const auto& done) { ++fast, done(); },
            [] { return false; }});
  const std::string update(Feed::kMaxUnsentBytes / 2, 'u');
  const auto snapshot = [] { return std::string("state"); };
  for (int i = 0; i < 100; ++i) feed.Publish(update, snapshot);
  EXPECT_THAT(slow, ::testing::ElementsAre("snapshot", "update", "update", "update"));
  EXPECT_EQ(fast, 100);
  EXPECT_EQ(resyncs.Value(), 1);
  for (const auto& done : std::exchange(unsent, {})) done();
  feed.Publish("", snapshot);
  EXPECT_EQ(slow.back(), "snapshot");
  EXPECT_EQ(fast, 100);
}

TEST(FeedTest, ALargeSnapshotThatIsStillUnsentDoesNotCauseAnotherOne) {
  metrics::Counter resyncs;
  Feed feed(&resyncs);
  std::vector<std::string> events;
  feed.Add({[&](std::string_view event, auto, const auto&) { events.emplace_back(event); },
            [] { return false; }});
  const auto snapshot = [] { return std::string(3 * Feed::kMaxUnsentBytes, 's'); };
  for (int i = 0; i < 3; ++i) feed.Publish("u", snapshot);
  EXPECT_THAT(events, ::testing::ElementsAre("snapshot", "update", "update"));
}

}  // namespace
}  // namespace flotilla::web
