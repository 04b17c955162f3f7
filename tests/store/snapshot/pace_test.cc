// How fast snapshots are made and sent, by virtual time.
#include <gtest/gtest.h>

#include "common/base/units.h"
#include "common/env/process.h"
#include "common/metrics/registry.h"
#include "store/admission/client_latency.h"
#include "store/admission/pacer.h"
#include "store/admission/rate_limit.h"

namespace flotilla::store {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class ClientLatencyTest : public ::testing::Test {
 protected:
  ClientLatencyTest() { latency_.Watch({&reads_, &writes_}); }

  // 2 % of them are writes, so that the p99 latency is theirs.
  void Serve(int requests, double write_seconds) {
    for (int i = 0; i < requests; ++i) {
      if (i % 50 == 0) {
        writes_.Observe(write_seconds);
      } else {
        reads_.Observe(0.0003);
      }
    }
  }
  bool IsUsualAfter(env::Duration time) {
    clock_.Advance(time);
    return latency_.IsUsual();
  }

  env::ManualClock clock_;
  metrics::Histogram reads_{metrics::LatencyBounds()};
  metrics::Histogram writes_{metrics::LatencyBounds()};
  ClientLatency latency_{&clock_};
};

TEST_F(ClientLatencyTest, UsualIsWhatItWasBeforeTheSnapshots) {
  Serve(10'000, 0.003);
  EXPECT_TRUE(IsUsualAfter(seconds(60)));
  Serve(1000, 0.003);
  EXPECT_TRUE(IsUsualAfter(milliseconds(100)));
  Serve(1000, 0.007);
  EXPECT_TRUE(latency_.IsUsual()) << "judged every kInterval";
  EXPECT_FALSE(IsUsualAfter(milliseconds(100)));
  Serve(ClientLatency::kMinRequests - 1, 0.003);
  EXPECT_FALSE(IsUsualAfter(milliseconds(100))) << "too few to tell";
  Serve(1000, 0.003);
  EXPECT_TRUE(IsUsualAfter(milliseconds(100)));
}

TEST_F(ClientLatencyTest, AnotherLoadIsTheUsualOneAfterAPause) {
  Serve(10'000, 0.003);
  EXPECT_TRUE(IsUsualAfter(seconds(60)));
  Serve(10'000, 0.05);
  EXPECT_TRUE(IsUsualAfter(ClientLatency::kPause));
  Serve(1000, 0.05);
  EXPECT_TRUE(IsUsualAfter(milliseconds(100)));
}

TEST_F(ClientLatencyTest, AnEarlierBulkLoadIsNotTheUsualOne) {
  Serve(100'000, 0.05);
  clock_.Advance(ClientLatency::kPause);
  latency_.RunOnce();
  Serve(1000, 0.003);
  clock_.Advance(ClientLatency::kPause);
  latency_.RunOnce();
  EXPECT_TRUE(IsUsualAfter(seconds(1)));
  Serve(1000, 0.02);
  EXPECT_FALSE(IsUsualAfter(milliseconds(100)));
}

TEST_F(ClientLatencyTest, LatencyDuringSnapshotsDoesNotBecomeTheUsualOne) {
  Serve(10'000, 0.003);
  EXPECT_TRUE(IsUsualAfter(seconds(60)));
  for (int i = 0; i < 50; ++i) {
    Serve(1000, 0.02);
    latency_.RunOnce();
    EXPECT_FALSE(IsUsualAfter(milliseconds(100)));
  }
}

TEST_F(ClientLatencyTest, ClientsThatHaveLeftDoNotSlowSnapshotsDown) {
  Serve(10'000, 0.003);
  EXPECT_TRUE(IsUsualAfter(seconds(60)));
  Serve(1000, 0.02);
  EXPECT_FALSE(IsUsualAfter(milliseconds(100)));
  Serve(10, 0.02);
  EXPECT_TRUE(IsUsualAfter(ClientLatency::kLongestWindow));
}

TEST_F(ClientLatencyTest, NothingIsUnusualBeforeClientsCame) {
  EXPECT_TRUE(IsUsualAfter(seconds(60)));
  Serve(10'000, 5);
  EXPECT_TRUE(IsUsualAfter(milliseconds(100)));
}

class PacerTest : public ::testing::Test {
 protected:
  uint64_t RateAfter(Pacer& pacer, int intervals) {
    uint64_t rate = 0;
    for (int i = 0; i < intervals; ++i) rate = pacer.RateAt(now_ += Pacer::kInterval);
    return rate;
  }
  // With `pacer`, and a thread that wakes up `late` whenever it pauses.
  env::Duration TimeToSend(uint64_t bytes, Pacer& pacer, env::Duration late) {
    const env::Instant start = now_;
    for (uint64_t sent = 0; sent < bytes; sent += 64 * kKiB) {
      pacer.OnPassed(64 * kKiB, now_);
      if (now_ < pacer.next()) now_ = pacer.next() + late;
    }
    return now_ - start;
  }

  env::Instant now_{};
  bool are_clients_well_ = true;
};

TEST_F(PacerTest, GoesSlowerWhileClientsAreServedWorse) {
  Pacer pacer(
      3200, [this] { return are_clients_well_; }, 1000);
  EXPECT_EQ(RateAfter(pacer, 1), 3187u) << "one step above three times the least";
  EXPECT_EQ(RateAfter(pacer, 30), 3200u);
  are_clients_well_ = false;
  EXPECT_EQ(RateAfter(pacer, 1), 3000u);
  EXPECT_EQ(RateAfter(pacer, 30), 1000u);
  pacer.SetMaxRate(500);
  EXPECT_EQ(RateAfter(pacer, 1), 500u) << "the limit holds";
  EXPECT_EQ(Pacer(3200, nullptr).RateAt(now_), 3200u);
}

TEST_F(PacerTest, AHundredGigabytesTakeLessThanAnHourHoweverClientsAreServed) {
  are_clients_well_ = false;
  Pacer pacer(100 * kMiB, [this] { return are_clients_well_; });
  EXPECT_LT(TimeToSend(1'000'000'000, pacer, milliseconds(0)), seconds(36));
  EXPECT_LT(TimeToSend(1'000'000'000, pacer, milliseconds(20)), seconds(36))
      << "on a busy machine threads wake up late";
}

TEST_F(PacerTest, AtFullSpeedWhileClientsAreServedAsUsual) {
  Pacer pacer(100 * kMiB, [this] { return are_clients_well_; });
  EXPECT_LT(TimeToSend(205'000'000, pacer, milliseconds(0)), seconds(5)) << "40 MB/s";
}

TEST_F(PacerTest, TheFloorHoldsForALateThreadWhileClientsAreServedAsUsual) {
  Pacer pacer(100 * kMiB, [this] { return are_clients_well_; });
  EXPECT_LT(TimeToSend(1'000'000'000, pacer, milliseconds(20)), seconds(36));
}

TEST_F(PacerTest, AboveTheFloorLostTimeCausesNoBurst) {
  Pacer pacer(100 * kMiB, [this] { return are_clients_well_; });
  TimeToSend(100 * kMiB, pacer, milliseconds(0));
  now_ += milliseconds(40);
  int blocks = 0;
  for (; pacer.next() <= now_; ++blocks) pacer.OnPassed(64 * kKiB, now_);
  EXPECT_EQ(blocks, 2);
}

// As when a store starts, and installs what a crash left.
TEST(WorkPaceTest, AThreadOfTheUsualPriorityKeepsIt) {
  const int usual = env::ThreadNice();
  env::ManualClock clock;
  clock.Advance(seconds(1));
  WorkPace pace(Pacer(0, nullptr), &clock);
  pace.OnDone(1);     // Late.
  pace.OnDone(kGiB);  // Far ahead.
  EXPECT_EQ(env::ThreadNice(), usual);
}

TEST(RateLimitTest, UnusedTimeIsNotSavedUp) {
  env::Instant now{};
  RateLimit limit(1000);
  now += seconds(60);
  limit.OnPassed(1000, now);
  EXPECT_EQ(limit.next(), now + seconds(1) - RateLimit::kMaxLate);
}

}  // namespace
}  // namespace flotilla::store
