// Garbage collection on a whole cluster under virtual time. Transactions are driven by single
// requests, so that they can stop at any step.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "flotilla/gc.pb.h"
#include "flotilla/steering.pb.h"
#include "store/region/region_storage.h"
#include "tests/sim/check/settled.h"
#include "tests/sim/cluster.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::sim {
namespace {

class GcSimTest : public ::testing::Test {
 protected:
  using Keys = std::vector<std::string>;
  static constexpr env::Duration kSecond = std::chrono::seconds(1);

  // Two regions, divided at "m", and a store without replicas.
  void SetUp() override {
    CHECK_OK(base::SetLogLevel("error"));
    ASSERT_TRUE(cluster_.Start().ok());
    ASSERT_TRUE(Until([&] {
      const auto led = cluster_.Led();
      return led.size() == 1 && led.front()->region.conf_state().voters.size() == 3 && IsSettled();
    }));
    CHECK_OK(Await<absl::StatusOr<pdpb::SplitRegionsResponse>>([&](auto done) {
               pd().SplitRegions({EncodeMemcomparable("m")}, std::move(done));
             }).status());
    ASSERT_TRUE(Until([&] { return cluster_.Led().size() == 2 && IsSettled(); }));
  }
  void TearDown() override { EXPECT_TRUE(cluster_.violations().empty()); }

  static Plan MakePlan() {
    Plan plan = Plan::ForScenario(/*pd_members=*/1, /*stores=*/4);
    pd::ScheduleConfig& schedule = plan.pd.replica.schedule;
    schedule.store_down_after = std::chrono::minutes(30);
    schedule.balance_leaders = schedule.balance_regions = schedule.merge.enabled = false;
    schedule.gc = {.automatic = false, .retention = 10 * kSecond, .notice = 0 * kSecond};
    plan.store.core.consistency = {};
    return plan;
  }

  bool Until(const std::function<bool()>& done) {
    return cluster_.world().RunUntil(done, 180 * kSecond);
  }
  // For conditions that send requests.
  bool Eventually(const std::function<bool()>& done) {
    for (int i = 0; i < 180; ++i) {
      if (done()) return true;
      cluster_.world().RunFor(kSecond);
    }
    return false;
  }
  bool IsSettled() { return WhatIsUnsettled(cluster_).empty(); }
  template <typename Result, typename Call>
  Result Await(Call call) {
    std::optional<Result> result;
    call([&result](Result got) { result = std::move(got); });
    CHECK(Until([&] { return result.has_value(); }));
    return *std::move(result);
  }

  pdclient::PdClient& pd() { return cluster_.clients().front()->pd(); }
  template <typename Response, typename Request>
  Response AskPd(const std::string& method, const Request& request) {
    const auto response = Await<absl::StatusOr<Response>>(
        [&](auto done) { pd().CallMethod<Request, Response>(method, request, std::move(done)); });
    CHECK_OK(response.status());
    return *response;
  }
  uint64_t Now() {
    return Await<absl::StatusOr<uint64_t>>(
               [&](auto done) { pd().GetTimestamps(1, std::move(done)); })
        .value();
  }
  gc::v1::GetStatusResponse Status() {
    return AskPd<gc::v1::GetStatusResponse>("flotilla.gc.v1.GcAdmin/GetStatus",
                                            gc::v1::GetStatusRequest());
  }
  void SetOption(const std::string& name, const std::string& value) {
    steering::v1::SetOptionsRequest request;
    (*request.mutable_values())[name] = value;
    AskPd<steering::v1::SetOptionsResponse>("flotilla.steering.v1.Steering/SetOptions", request);
  }
  // As an external driver that resolves no locks.
  void AdvanceTo(uint64_t point) {
    pdpb::UpdateGCSafePointRequest request;
    request.set_safe_point(point);
    AskPd<pdpb::UpdateGCSafePointResponse>("pdpb.PD/UpdateGCSafePoint", request);
  }
  bool IsCollectedUpTo(uint64_t point) {
    return Eventually([&] { return Status().collected_point() >= point; });
  }

  store::RegionViewPtr LeaderOf(const std::string& key) {
    store::RegionViewPtr leader;
    CHECK(Until([&] {
      for (const store::RegionViewPtr& view : cluster_.Led()) {
        if (view->region.range().Contains(EncodeMemcomparable(key))) leader = view;
      }
      return leader != nullptr;
    }));
    return leader;
  }
  StoreNode& NodeOf(const store::RegionView& view) {
    return *cluster_.StoreOf(StoreId(view.self.store_id()));
  }
  // The leader of the region of `key`, until it answers without a region error.
  template <typename Response, typename Request>
  Response Ask(const std::string& method, const std::string& key, Request request) {
    absl::StatusOr<Response> response;
    CHECK(Eventually([&] {
      const store::RegionViewPtr view = LeaderOf(key);
      kvrpcpb::Context& context = *request.mutable_context();
      context.set_region_id(view->region.id().value());
      *context.mutable_region_epoch() = view->region.meta().region_epoch();
      *context.mutable_peer() = view->self;
      const auto store = Await<absl::StatusOr<metapb::Store>>(
          [&](auto done) { pd().GetStore(StoreId(view->self.store_id()), std::move(done)); });
      response = Await<absl::StatusOr<Response>>([&](auto done) {
        rpc::CallUnary<Response>(&caller_.loop, caller_.pool.Get(store.value().address()),
                                 "tikvpb.Tikv/" + method, request, {}, std::move(done));
      });
      return response.ok() && !response->has_region_error();
    })) << method
        << ": " << (response.ok() ? response->DebugString() : response.status().ToString());
    return *response;
  }

  // `keys` lie in one region. The locks do not expire.
  static kvrpcpb::PrewriteRequest Puts(uint64_t start_ts, const std::string& primary,
                                       const Keys& keys, const std::string& value) {
    kvrpcpb::PrewriteRequest request;
    request.set_start_version(start_ts);
    request.set_primary_lock(primary);
    request.set_lock_ttl(3'600'000);
    for (const std::string& key : keys) {
      kvrpcpb::Mutation* const mutation = request.add_mutations();
      mutation->set_key(key);
      mutation->set_value(value);
    }
    return request;
  }
  kvrpcpb::PrewriteResponse Prewrite(const kvrpcpb::PrewriteRequest& request) {
    return Ask<kvrpcpb::PrewriteResponse>("KvPrewrite", request.mutations(0).key(), request);
  }
  bool Commit(uint64_t start_ts, uint64_t commit_ts, const Keys& keys) {
    kvrpcpb::CommitRequest request;
    request.set_start_version(start_ts);
    request.set_commit_version(commit_ts);
    for (const std::string& key : keys) request.add_keys(key);
    return !Ask<kvrpcpb::CommitResponse>("KvCommit", keys.front(), request).has_error();
  }
  void Write(const Keys& keys, const std::string& value) {
    const uint64_t start_ts = Now();
    ASSERT_THAT(Prewrite(Puts(start_ts, keys.front(), keys, value)).errors(), ::testing::IsEmpty());
    ASSERT_TRUE(Commit(start_ts, Now(), keys));
  }
  // The value, or "error".
  std::string Read(const std::string& key, uint64_t version) {
    kvrpcpb::GetRequest request;
    request.set_key(key);
    request.set_version(version);
    const auto response = Ask<kvrpcpb::GetResponse>("KvGet", key, request);
    return response.has_error() ? "error" : response.value();
  }
  int Versions(const std::string& key) {
    kvrpcpb::MvccGetByKeyRequest request;
    request.set_key(key);
    return Ask<kvrpcpb::MvccGetByKeyResponse>("MvccGetByKey", key, request).info().writes_size();
  }
  static Keys ManyKeys(const std::string& prefix) {
    Keys keys;
    for (int i = 100; i < 300; ++i) keys.push_back(prefix + std::to_string(i));
    return keys;
  }

  void HoldStages(std::string_view prefix, bool held) {
    for (const auto& node : cluster_.stores()) {
      for (const std::string_view name : node->scheduler().StageNames()) {
        if (name.starts_with(prefix)) node->scheduler().HoldStage(name, held);
      }
    }
  }
  // Over the stores that are up.
  double Metric(const std::string& name) {
    double sum = 0;
    for (const auto& node : cluster_.stores()) {
      if (!node->IsUp()) continue;
      const std::string text = node->metrics().ToText();
      const size_t at = text.find("\n" + name + " ");
      CHECK(at != std::string::npos) << name;
      sum += std::stod(text.substr(at + name.size() + 2, 30));
    }
    return sum;
  }

  Cluster cluster_{MakePlan()};
  Process caller_{"caller", ClockError(), &cluster_.world(), &cluster_.fabric()};
};

TEST_F(GcSimTest, S59_ABarrierProtectsItsTransactionUntilItExpires) {
  Write({"a"}, "old");
  const uint64_t start_ts = Now();
  Write({"a"}, "new");
  pdpb::SetGCBarrierRequest barrier;
  barrier.set_barrier_id("open");
  barrier.set_barrier_ts(start_ts);
  barrier.set_ttl_seconds(60);
  AskPd<pdpb::SetGCBarrierResponse>("pdpb.PD/SetGCBarrier", barrier);
  ASSERT_EQ(Prewrite(Puts(start_ts, "n", {"n"}, "mine")).errors_size(), 0);
  SetOption("gc.automatic", "true");
  ASSERT_TRUE(IsCollectedUpTo(start_ts));
  cluster_.world().RunFor(10 * kSecond);
  EXPECT_EQ(Status().txn_safe_point(), start_ts);
  EXPECT_EQ(Read("a", start_ts), "old");
  EXPECT_EQ(Prewrite(Puts(start_ts, "n", {"o"}, "mine")).errors_size(), 0);
  EXPECT_TRUE(Commit(start_ts, Now(), {"n", "o"}));
  ASSERT_TRUE(IsCollectedUpTo(Now()));
  EXPECT_EQ(Versions("a"), 1);
  EXPECT_EQ(Read("a", start_ts), "error");
  EXPECT_EQ(Read("a", Now()), "new");
}

TEST_F(GcSimTest, AReaderKeepsItsSnapshotUntilItStops) {
  Write({"a"}, "old");
  const uint64_t version = Now();
  Write({"a"}, "new");
  SetOption("gc.automatic", "true");
  for (int i = 0; i < 6; ++i) {
    if (i == 3) {
      cluster_.pd().front()->Kill();
      cluster_.StartPd(*cluster_.pd().front());
    }
    cluster_.world().RunFor(7 * kSecond);
    ASSERT_EQ(Read("a", version), "old") << i;
  }
  cluster_.world().RunFor(6 * kSecond);
  const gc::v1::GetStatusResponse status = Status();
  EXPECT_EQ(status.txn_safe_point(), version);
  EXPECT_EQ(status.reader().timestamp(), version);
  EXPECT_EQ(status.reader().store_id(), LeaderOf("a")->self.store_id());
  ASSERT_TRUE(IsCollectedUpTo(Now()));
  EXPECT_EQ(Read("a", version), "error");
}

TEST_F(GcSimTest, AReaderBeyondTheLimitSeesTheSafePointBeforeStoresRefuseIt) {
  Write({"a"}, "old");
  const uint64_t version = Now();
  Write({"a"}, "new");
  SetOption("gc.reader-limit", "10s");
  SetOption("gc.notice", "15s");
  SetOption("gc.automatic", "true");
  const auto age_seconds = [&] { return (Now() - version) / (uint64_t{1000} << 18); };
  ASSERT_TRUE(Eventually([&] {
    EXPECT_EQ(Read("a", version), "old");
    return Status().txn_safe_point() > version;
  }));
  const uint64_t passed = age_seconds();
  EXPECT_GE(passed, 20u);
  ASSERT_TRUE(Eventually([&] { return Read("a", version) == "error"; }));
  EXPECT_GT(age_seconds(), passed + 12);
}

TEST_F(GcSimTest, S60_APrimarysRecordIsKeptUntilItsSecondaryIsResolved) {
  HoldStages("resolve", true);
  const uint64_t start_ts = Now();
  Prewrite(Puts(start_ts, "a", {"a"}, "first"));
  Prewrite(Puts(start_ts, "a", {"n"}, "first"));
  ASSERT_TRUE(Commit(start_ts, Now(), {"a"}));
  Write({"a"}, "second");
  const uint64_t point = Now();
  AdvanceTo(point);
  cluster_.world().RunFor(30 * kSecond);
  EXPECT_EQ(Status().gc_safe_point(), point);
  EXPECT_GT(Status().unresolved_count(), 0u);
  EXPECT_EQ(Versions("a"), 2);
  HoldStages("resolve", false);
  ASSERT_TRUE(IsCollectedUpTo(point));
  EXPECT_EQ(Versions("a"), 1);
  EXPECT_EQ(Read("n", point), "first");
}

TEST_F(GcSimTest, S61_AnAsyncCommitThatGcHasSeenCommitsAboveTheSafePoint) {
  Write({"a"}, "old");
  const uint64_t start_ts = Now();
  kvrpcpb::PrewriteRequest primary = Puts(start_ts, "a", {"a"}, "new");
  primary.set_use_async_commit(true);
  primary.add_secondaries("n");
  ASSERT_GT(Prewrite(primary).min_commit_ts(), 0u);
  const uint64_t point = Now();
  kvrpcpb::ScanLockRequest scan;
  scan.set_max_version(point);
  EXPECT_EQ(Ask<kvrpcpb::ScanLockResponse>("KvScanLock", "a", scan).locks_size(), 1);
  EXPECT_EQ(Ask<kvrpcpb::ScanLockResponse>("KvScanLock", "n", scan).locks_size(), 0);
  kvrpcpb::PrewriteRequest secondary = Puts(start_ts, "a", {"n"}, "new");
  secondary.set_use_async_commit(true);
  EXPECT_GT(Prewrite(secondary).min_commit_ts(), point);
  // The client is gone: the round commits the transaction.
  AdvanceTo(point);
  ASSERT_TRUE(IsCollectedUpTo(point));
  EXPECT_EQ(Read("a", point), "old");
  EXPECT_EQ(Read("a", Now()), "new");
  EXPECT_EQ(Read("n", Now()), "new");
}

TEST_F(GcSimTest, S62_APrewriteBelowTheSafePointAborts) {
  const uint64_t start_ts = Now();
  const kvrpcpb::PrewriteRequest prewrite = Puts(start_ts, "a", {"a"}, "late");
  ASSERT_EQ(Prewrite(prewrite).errors_size(), 0);
  const uint64_t point = Now();
  AdvanceTo(point);
  ASSERT_TRUE(IsCollectedUpTo(point));
  EXPECT_EQ(Metric("flotilla_gc_collected_records_total"), 1) << "the mark of its rollback";
  const kvrpcpb::PrewriteResponse response = Prewrite(prewrite);
  ASSERT_EQ(response.errors_size(), 1);
  EXPECT_NE(response.errors(0).abort(), "");
  EXPECT_EQ(Read("a", Now()), "");
}

TEST_F(GcSimTest, S62_ReplicasGetTheGuardFromLogAndSnapshotAndKeepItOverARestart) {
  Write({"a"}, "old");
  Write({"a"}, "new");
  const store::RegionViewPtr leader = LeaderOf("a");
  steering::v1::StartOperatorRequest add;
  add.set_region_id(leader->region.id().value());
  for (const auto& node : cluster_.stores()) {
    const bool leads = node.get() == &NodeOf(*leader) || node.get() == &NodeOf(*LeaderOf("n"));
    node->scheduler().HoldStage("pd-sync", !leads);
    if (leader->region.FindPeerOn(node->id()) != nullptr) continue;
    add.mutable_add_peer()->set_store(node->id().value());
  }
  const uint64_t point = Now();
  AdvanceTo(point);
  ASSERT_TRUE(IsCollectedUpTo(point));
  const auto guarded = [&] {
    return std::ranges::count_if(cluster_.stores(), [point](const auto& node) {
      return node->core().txns().safe_points().gc() == point - 1;
    });
  };
  EXPECT_TRUE(Until([&] { return guarded() == 3; }));
  AskPd<steering::v1::StartOperatorResponse>("flotilla.steering.v1.Steering/StartOperator", add);
  EXPECT_TRUE(Until([&] { return guarded() == 4; }));
  // The new leader of PD has no collect point, and finishes no round.
  HoldStages("pd-sync", true);
  cluster_.pd().front()->Kill();
  cluster_.StartPd(*cluster_.pd().front());
  ASSERT_TRUE(Until([&] { return cluster_.PdLeader() != nullptr; }));
  for (const auto& node : cluster_.stores()) {
    CHECK_OK(node->disk().engine.Flush());
    node->Kill(testing::CrashMoment::kBetweenSteps);
    const absl::Status started = cluster_.StartStore(*node);
    ASSERT_TRUE(started.ok()) << started;
    node->scheduler().HoldStage("pd-sync", true);
  }
  EXPECT_EQ(Status().collect_point(), 0u);
  EXPECT_EQ(guarded(), 4);
}

TEST_F(GcSimTest, S63_ReplicasStayEqualWhenTheLeaderCrashesWhileCollecting) {
  const Keys keys = ManyKeys("a");
  for (char c = 'a'; c <= 'h'; ++c) Write(keys, std::string(300, c));
  const uint64_t point = Now();
  Write(keys, "after");
  const auto compare = [&] {
    const store::RegionViewPtr leader = LeaderOf("a");
    const auto comparison = Await<absl::StatusOr<store::Comparison>>([&](auto done) {
      NodeOf(*leader).core().checker().Check(leader->region.id(), env::Instant::max(),
                                             std::move(done));
    });
    return comparison.ok() ? comparison->agreement : store::Agreement::kIncomplete;
  };
  AdvanceTo(point);
  StoreNode& node = NodeOf(*LeaderOf("a"));
  ASSERT_TRUE(Until([&] { return store::LoadGcPoint(node.disk().engine).value() != 0; }));
  node.scheduler().HoldStage("gc", true);
  EXPECT_EQ(compare(), store::Agreement::kEqual);
  ASSERT_EQ(Versions(keys.back()), 9) << "the sweep is under way";
  node.scheduler().HoldStage("gc", false);
  node.scheduler().RunStage("gc");
  node.Kill(testing::CrashMoment::kAfterLogWrite);
  ASSERT_TRUE(Eventually([&] { return Versions(keys.back()) == 2; }));
  ASSERT_TRUE(cluster_.StartStore(node).ok());
  ASSERT_TRUE(Until([&] { return IsSettled(); }));
  EXPECT_EQ(compare(), store::Agreement::kEqual);
  for (const std::string& key : keys) {
    ASSERT_EQ(Versions(key), 2) << key;
    ASSERT_EQ(Read(key, point), std::string(300, 'h')) << key;
  }
}

TEST_F(GcSimTest, RegionsShrinkAndAreThenLeftAlone) {
  for (char c = 'a'; c <= 'e'; ++c) Write(ManyKeys("a"), std::string(300, c));
  const auto bytes = [&] { return LeaderOf("a")->peer->approximate_bytes.load(); };
  ASSERT_TRUE(Eventually([&] { return bytes() > 300'000; }));
  SetOption("gc.automatic", "true");
  ASSERT_TRUE(Eventually([&] { return bytes() < 100'000; }));
  cluster_.world().RunFor(30 * kSecond);
  EXPECT_NEAR(Metric("flotilla_gc_collected_bytes_total"), 800 * 350, 40'000);
  const double swept = Metric("flotilla_gc_regions_swept_total");
  const double entries = Metric("flotilla_raft_entries_proposed_total");
  ASSERT_TRUE(IsCollectedUpTo(Now()));
  EXPECT_EQ(Metric("flotilla_gc_regions_swept_total"), swept);
  EXPECT_EQ(Metric("flotilla_raft_entries_proposed_total"), entries);
  Write({"a100"}, "again");
  EXPECT_TRUE(Eventually([&] { return Versions("a100") == 1; }));
}

}  // namespace
}  // namespace flotilla::sim
