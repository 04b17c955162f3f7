// What operators do to running stores: rolling restarts that wait for readiness, and new options.
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/base/log.h"
#include "store/peer/peer_report.h"
#include "tests/sim/check/settled.h"
#include "tests/sim/cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

constexpr int kLag = store::FollowerWatch::kPendingLag;

class RestartTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  void SetUp() override {
    CHECK_OK(base::SetLogLevel("error"));
    ASSERT_TRUE(cluster_.Start().ok());
    ASSERT_TRUE(Until([this] {
      const auto led = cluster_.Led();
      return !led.empty() && led.front()->region.conf_state().voters.size() == 3 &&
             WhatIsUnsettled(cluster_).empty();
    }));
  }
  void TearDown() override { EXPECT_EQ(cluster_.violations().all(), std::vector<std::string>()); }

  static Plan MakePlan() {
    Plan plan = Plan::Draw(GetParam(), Profile::kQuiet);
    plan.stores = 3;
    plan.clients = 1;
    plan.client = {};
    plan.store.core.host = {};
    plan.store.core.peer = {};
    plan.store.core.split = {};
    plan.store.core.in_flight = {};
    plan.store.core.writes = {};
    plan.pd.replica.schedule.store_down_after = minutes(30);
    plan.pd.replica.schedule.replica.max_replicas = 3;
    return plan;
  }
  bool Until(const std::function<bool()>& done) {
    return cluster_.world().RunUntil(done, minutes(3));
  }
  void Write(int count) {
    for (int i = 0; i < count; ++i) {
      std::optional<absl::Status> result;
      cluster_.clients().front()->raw().PutAsync(
          std::to_string(i), "v", {}, [&](absl::Status status) { result = std::move(status); });
      CHECK(Until([&] { return result.has_value(); }));
      ASSERT_EQ(*result, absl::OkStatus());
    }
  }
  void Kill(StoreNode& store) {
    store.Kill(testing::CrashMoment::kBetweenSteps);
    cluster_.world().RunFor(seconds(5));
  }
  multiraft::GroupStatus StatusOn(StoreNode& store) {
    std::optional<absl::StatusOr<multiraft::GroupStatus>> status;
    store.core().host().Inspect(store.core().index().All().front()->region.id(),
                                [&](auto got) { status = std::move(got); });
    CHECK(Until([&] { return status.has_value(); }));
    CHECK_OK(status->status());
    return **status;
  }
  StoreNode& Leader() {
    return *cluster_.StoreOf(StoreId(cluster_.Led().front()->self.store_id()));
  }

  Cluster cluster_{MakePlan()};
};

TEST_P(RestartTest, AStoreIsReadyOnlyOnceItHasCaughtUp) {
  for (const auto& store : cluster_.stores()) {
    SCOPED_TRACE(store->host());
    Kill(*store);
    Write(3 * kLag);
    const Index written = StatusOn(Leader()).node.hard_state.commit;
    // It reaches PD, but gets no entries.
    for (const auto& other : cluster_.stores()) {
      if (other != store) cluster_.Cut(other->host(), store->host());
    }
    ASSERT_TRUE(cluster_.StartStore(*store).ok());
    const auto is_ready = [&] { return store->core().catch_up().is_done(); };
    EXPECT_FALSE(cluster_.world().RunUntil(is_ready, seconds(30)));
    cluster_.HealLinks();
    ASSERT_TRUE(Until(is_ready));
    EXPECT_GE(StatusOn(*store).node.last_index + kLag, written);
  }
}

TEST_P(RestartTest, ALogFollowsANewLimitWithoutARestart) {
  Kill(*cluster_.stores().front());
  Write(400);
  const auto truncated = [this] {
    CHECK_OK(Leader().disk().engine.Flush());
    cluster_.world().RunFor(seconds(10));
    return StatusOn(Leader()).log_truncated.index;
  };
  EXPECT_LT(truncated(), Index(100)) << "the entries are kept for the store that is down";
  Tunable<uint64_t> limit = cluster_.plan().store.core.host.max_log_entries;
  limit.Set(128);
  EXPECT_GT(truncated(), Index(250));
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestartTest, ::testing::Range<uint64_t>(1, 6));

}  // namespace
}  // namespace flotilla::sim
