// A region that clients keep busy is split by its load, its parts are led by different stores, and
// once they have cooled down they are merged again.
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <set>
#include <string>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "tests/sim/cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr uint64_t kKeys = 100;
constexpr uint64_t kValueBytes = 64 * kKiB;
constexpr int kReadsPerSecond = 100;

class HotRegionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    CHECK_OK(base::SetLogLevel("error"));
    const absl::Status started = cluster_.Start();
    ASSERT_TRUE(started.ok()) << started;
    for (uint64_t i = 0; i < kKeys; ++i) Put(KeyOf(i));
    ASSERT_TRUE(cluster_.world().RunUntil(
        [this] {
          const auto led = cluster_.Led();
          return led.size() == 1 && led[0]->region.conf_state().voters.size() == 3;
        },
        minutes(5)))
        << "three replicas of one region";
  }

  // Large values instead of many requests, which take the longer to simulate.
  static Plan MakePlan() {
    Plan plan = Plan::ForScenario(/*pd_members=*/1, /*stores=*/3);
    plan.store = {};
    plan.store.core.snapshot.registry.root = "snapshot";
    plan.store.live.hot_bytes = 4 * kMiB;
    pd::ScheduleConfig& schedule = plan.pd.replica.schedule;
    schedule = {};
    schedule.merge.interval = minutes(2);
    return plan;
  }
  static std::string KeyOf(uint64_t number) { return "key" + std::to_string(1000 + number); }

  void Put(const std::string& key) {
    bool is_done = false;
    client().PutAsync(key, std::string(kValueBytes, 'v'), {}, [&](absl::Status status) {
      EXPECT_TRUE(status.ok()) << status;
      is_done = true;
    });
    ASSERT_TRUE(cluster_.world().RunUntil([&] { return is_done; }, minutes(1)));
  }
  // Reads 6 MiB a second until `done`, or for that long.
  bool ReadUntil(const std::function<std::string()>& key, const std::function<bool()>& done,
                 env::Duration limit) {
    const env::Instant begin = cluster_.world().now();
    int reads = 0;
    for (env::Duration passed{}; passed < limit; passed = cluster_.world().now() - begin) {
      if (done()) return true;
      for (; reads < kReadsPerSecond * env::Seconds(passed); ++reads) {
        client().GetAsync(key(), {}, [](absl::StatusOr<client::RawClient::Value> value) {
          EXPECT_TRUE(value.ok()) << value.status();
        });
      }
      cluster_.world().RunFor(milliseconds(10));
    }
    return done();
  }
  std::set<uint64_t> LeaderStores() {
    std::set<uint64_t> stores;
    for (const store::RegionViewPtr& view : cluster_.Led()) stores.insert(view->self.store_id());
    return stores;
  }
  client::RawClient& client() { return cluster_.clients().front()->raw(); }

  Cluster cluster_{MakePlan()};
  env::Random random_{1};
};

TEST_F(HotRegionTest, IsSplitAndSpreadWithinThirtySecondsAndMergedWhenItIsCold) {
  const auto any_key = [this] { return KeyOf(random_.Uniform(kKeys)); };
  const auto is_spread = [this] { return LeaderStores().size() >= 2; };
  EXPECT_TRUE(ReadUntil(any_key, is_spread, seconds(30)));
  // It stays so.
  ReadUntil(
      any_key, [] { return false; }, seconds(60));
  EXPECT_GE(LeaderStores().size(), 2u);
  const size_t parts = cluster_.Led().size();
  EXPECT_LE(parts, 4u) << "no part is hot any more";
  ReadUntil(
      any_key, [] { return false; }, minutes(3));
  EXPECT_EQ(cluster_.Led().size(), parts) << "parts that have load are not merged";
  EXPECT_TRUE(
      cluster_.world().RunUntil([this] { return cluster_.Led().size() == 1; }, minutes(20)));
  EXPECT_TRUE(cluster_.violations().empty());
}

TEST(BusyRegionTest, StoresReportOftenWhatPdCallsBusy) {
  constexpr store::LoadLimits kLimits = store::LoadWatch::kBusy;
  EXPECT_EQ(kLimits.requests, pd::kBusy.keys);
  EXPECT_EQ(kLimits.bytes, pd::kBusy.bytes);
  EXPECT_EQ(100 * kLimits.scan_cpu, pd::kBusy.cpu_percent);
}

TEST_F(HotRegionTest, AHotKeyIsReportedAndItsRegionIsLeftWhole) {
  const auto hot_keys = [this] { return cluster_.PdLeader()->Leading()->hot_keys.Get(); };
  const auto one_key = [] { return KeyOf(50); };
  EXPECT_TRUE(ReadUntil(
      one_key, [&] { return !hot_keys().empty(); }, seconds(30)));
  ReadUntil(
      one_key, [] { return false; }, seconds(60));
  EXPECT_EQ(cluster_.Led().size(), 1u);
  ASSERT_EQ(hot_keys().size(), 1u);
  EXPECT_NEAR(hot_keys()[0].bytes_per_second(), kReadsPerSecond * kValueBytes, 20 * kValueBytes);
  EXPECT_TRUE(cluster_.world().RunUntil([&] { return hot_keys().empty(); }, minutes(2)));
}

}  // namespace
}  // namespace flotilla::sim
