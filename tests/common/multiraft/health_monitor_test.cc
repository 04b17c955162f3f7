#include "common/multiraft/health_monitor.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>

namespace flotilla::multiraft {
namespace {

// Two hosts that share a group.
class HealthMonitorTest : public ::testing::Test {
 protected:
  struct Side {
    explicit Side(uint64_t id) { config.store_id = StoreId(id); }
    HostConfig config;
    metrics::Registry registry;
    HostMetrics metrics{registry};
    StoreLiveness liveness{&config, &metrics, env::Random(1)};
    HealthMonitor monitor{&config, &liveness};
    HealthMonitor::Readings readings;
    Contacts contacts;
    bool disk_works = true;
  };

  HealthMonitorTest() {
    one_.contacts.partners = {StoreId(2)};
    Ticks(60);
  }
  void Ticks(int count) {
    for (int i = 0; i < count; ++i) {
      now_ += one_.config.tick_interval;
      for (; !on_the_way_.empty() && on_the_way_.begin()->first <= now_;
           on_the_way_.erase(on_the_way_.begin())) {
        const auto& [due, probe] = *on_the_way_.begin();
        const auto response =
            (probe.to_store == StoreId(1) ? one_ : two_).monitor.OnProbe(probe, due);
        if (response.has_value()) on_the_way_.emplace(due + delay_ + response_delay_, *response);
      }
      for (Side* side : {&one_, &two_}) {
        side->liveness.Tick(has_sessions_);
        Contacts contacts = side->contacts;
        side->readings.log.steps += side->disk_works && side->monitor.WantsSync();
        side->monitor.TakeContacts(contacts);
        for (const net::Envelope& probe : side->monitor.Tick(side->readings, now_)) {
          if (blocks_entries_ && std::holds_alternative<raft::AppendResponse>(probe.message.body))
            continue;
          on_the_way_.emplace(now_ + delay_, probe);
        }
      }
    }
  }
  // As the first side sees the second.
  Handicap::Partner Other() const { return one_.monitor.handicap()->partners.at(StoreId(2)); }

  Side one_{1};
  Side two_{2};
  env::Instant now_;
  env::Duration delay_ = std::chrono::milliseconds(150);
  env::Duration response_delay_{};
  bool has_sessions_ = false;
  bool blocks_entries_ = false;
  std::multimap<env::Instant, net::Envelope> on_the_way_;
};

TEST_F(HealthMonitorTest, ABacklogThatMovesIsNoStall) {
  one_.disk_works = false;
  for (uint64_t step = 100; step < 110; ++step) {
    one_.readings.log = {true, step};
    Ticks(9);
    EXPECT_EQ(one_.monitor.handicap(), nullptr);
  }
  Ticks(2);
  ASSERT_NE(one_.monitor.handicap(), nullptr);
  EXPECT_TRUE(one_.monitor.handicap()->is_log_stalled);
  EXPECT_TRUE(Other().has_synced);
}

TEST_F(HealthMonitorTest, AnIdlePartnerMustHaveSyncedSinceTheStallBegan) {
  one_.disk_works = two_.disk_works = false;
  Ticks(2);
  one_.readings.log.has_work = true;
  Ticks(30);
  EXPECT_FALSE(Other().has_synced);
  two_.disk_works = true;
  Ticks(6);
  EXPECT_TRUE(Other().has_synced);
}

TEST_F(HealthMonitorTest, APartnersStallIsForgottenWithinTwoElectionTimeouts) {
  two_.readings.appliers = one_.readings.appliers = {{true, 0}};
  Ticks(60);
  two_.readings.appliers = {{false, 1}};
  Ticks(10);
  EXPECT_GE(Other().stall_ms, 5000u);
  Ticks(10);
  EXPECT_EQ(Other().stall_ms, 0u);
}

TEST_F(HealthMonitorTest, FastSyncsAreForgottenWithinSecondsOfTheLastWrite) {
  one_.readings.fastest_sync = std::chrono::milliseconds(1);
  Ticks(100);
  EXPECT_EQ(one_.monitor.Report().symptoms().sync_us(), 1000u);
  one_.readings.fastest_sync = env::Duration::max();
  Ticks(60);
  EXPECT_EQ(one_.monitor.Report().symptoms().sync_us(), 0u);
}

TEST_F(HealthMonitorTest, OnlyProbesBesideEntriesNeedAFullPacket) {
  Ticks(12);
  ASSERT_FALSE(on_the_way_.empty());
  int large = 0;
  for (int tick = 0; tick < 12; ++tick, Ticks(1)) {
    for (const auto& [when, probe] : on_the_way_) {
      const bool is_large = probe.context.size() > 1500;
      EXPECT_EQ(is_large, std::holds_alternative<raft::AppendResponse>(probe.message.body));
      large += is_large;
    }
  }
  EXPECT_GT(large, 0);
}

TEST_F(HealthMonitorTest, ReadsThatDoNotEndAreAStall) {
  one_.readings.readers = {true, 0};
  Ticks(25);
  EXPECT_EQ(one_.monitor.handicap(), nullptr);
  Ticks(1);
  ASSERT_NE(one_.monitor.handicap(), nullptr);
  EXPECT_EQ(one_.monitor.handicap()->stall, "it reads nothing from its disk");
}

TEST_F(HealthMonitorTest, DistanceIsNoDelayButAChangeIs) {
  EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 1u);
  delay_ += std::chrono::milliseconds(100);
  Ticks(40);
  EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 200u);
}

// TCP repairs a loss when the next packet arrives, which may be too soon for a probe to be late.
TEST_F(HealthMonitorTest, LossesShowThatDelayOnlyTheResponsesToRequestsForSupport) {
  has_sessions_ = true;
  Ticks(20);
  for (int loss = 0; loss < 3; ++loss) {
    EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 1u);
    response_delay_ = std::chrono::milliseconds(180);
    Ticks(static_cast<int>(one_.config.heartbeat_ticks));
    response_delay_ = {};
    Ticks(20);
  }
  EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 180u);
}

TEST_F(HealthMonitorTest, ALinkIsNotBlockedWhileAppendsAreAnswered) {
  blocks_entries_ = true;
  one_.contacts.answered_appends = {StoreId(2)};
  Ticks(50);
  EXPECT_EQ(one_.monitor.handicap(), nullptr);
  one_.contacts.answered_appends.clear();
  Ticks(21);
  ASSERT_NE(one_.monitor.handicap(), nullptr);
  EXPECT_GT(Other().blocked_ms, 2000u);
  ASSERT_EQ(Other().bad_links.size(), 1u);
  EXPECT_EQ(Other().bad_links[0].to(), 1u);
}

TEST_F(HealthMonitorTest, ProbesEndWithTheLastCommonGroup) {
  one_.contacts.partners.clear();
  Ticks(200);
  EXPECT_EQ(one_.monitor.Report().links_size() + two_.monitor.Report().links_size(), 0);
  EXPECT_TRUE(on_the_way_.empty());
}

TEST_F(HealthMonitorTest, AHostIsNotCutOffWhenItsLastPartnerStopsAsking) {
  one_.contacts.partners.clear();
  for (uint64_t tick = 0; tick < 4 * HealthMonitor::kPartnerTicks; ++tick) {
    Ticks(1);
    ASSERT_LT(two_.monitor.Report().symptoms().silent_ms(), 1000u) << tick;
  }
}

TEST_F(HealthMonitorTest, AHostWithoutGroupsIsNotBlamedForAPartnersBlockedLink) {
  blocks_entries_ = true;
  Ticks(50);
  EXPECT_GE(one_.monitor.Report().symptoms().blocked_ms(), 4000u);
  EXPECT_EQ(two_.monitor.Report().symptoms().blocked_ms(), 0u);
}

TEST_F(HealthMonitorTest, OnlyAPartnerThatHasNotLostPdSucceedsOneThatHas) {
  const auto pass = [&](int seconds, bool other_reaches_pd) {
    for (int i = 0; i < 2 * seconds; ++i) {
      if (other_reaches_pd) two_.monitor.OnPdAnswered();
      Ticks(5);
    }
  };
  one_.monitor.OnPdAnswered();
  two_.monitor.OnPdAnswered();
  pass(4, false);
  pass(2, true);
  ASSERT_NE(one_.monitor.handicap(), nullptr);
  EXPECT_FALSE(Other().reaches_pd);
  pass(2, true);
  EXPECT_TRUE(Other().reaches_pd);
}

TEST_F(HealthMonitorTest, ABacklogAtEitherEndIsNoDelayOfTheNetwork) {
  delay_ += std::chrono::milliseconds(100);
  for (int i = 0; i < 100; ++i) {
    two_.readings.last_backlog = now_;
    Ticks(1);
    for (Side* side : {&one_, &two_}) ASSERT_LE(side->monitor.Report().symptoms().delay_ms(), 1u);
  }
  Ticks(50);
  EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 200u);
}

TEST_F(HealthMonitorTest, OneBlockedLinkDoesNotHideThatAllAreCongested) {
  for (int tick = 0; tick < 120; ++tick) {
    Ticks(1);
    if (tick == 20) delay_ += std::chrono::milliseconds(200);
    // A third host answers the probes, except those beside the entries.
    liveness::v1::Probe probe;
    probe.set_echo_us(1000 * env::Millis((now_ - 2 * delay_).time_since_epoch()));
    one_.monitor.OnProbe(
        net::MakeProbe(StoreId(3), StoreId(1), Bytes(probe.SerializeAsString()), false), now_);
  }
  const auto handicap = one_.monitor.handicap();
  ASSERT_NE(handicap, nullptr);
  EXPECT_GT(handicap->partners.at(StoreId(3)).blocked_ms, 2000u);
  EXPECT_EQ(Other().congestion_ms, 400u);
  EXPECT_EQ(one_.monitor.Report().symptoms().blocked_ms() / 2000, 0u) << "one link is good";
}

TEST_F(HealthMonitorTest, TheDelayOfALinkEndsWhenThePartnerRestarts) {
  delay_ += std::chrono::milliseconds(200);
  Ticks(40);
  ASSERT_EQ(one_.monitor.Report().symptoms().delay_ms(), 400u);
  delay_ -= std::chrono::milliseconds(200);
  on_the_way_.clear();
  std::destroy_at(&two_.monitor);
  std::construct_at(&two_.monitor, &two_.config, &two_.liveness);
  // The new process speaks only after it has heard a probe, so even its first one has an echo.
  Ticks(20);
  EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 0u);
}

}  // namespace
}  // namespace flotilla::multiraft
