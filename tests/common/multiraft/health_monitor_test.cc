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
    HealthMonitor monitor{&config};
    HealthMonitor::Readings readings;
    Contacts contacts;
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
        (probe.to_store == StoreId(1) ? one_ : two_).monitor.OnProbe(probe, due);
      }
      for (Side* side : {&one_, &two_}) {
        Contacts contacts = side->contacts;
        side->monitor.TakeContacts(contacts);
        for (const net::Envelope& probe : side->monitor.Tick(side->readings, now_)) {
          if (blocks_entries_ && std::holds_alternative<raft::AppendResponse>(probe.message.body))
            continue;
          on_the_way_.emplace(now_ + delay_, probe);
        }
      }
    }
  }

  Side one_{1};
  Side two_{2};
  env::Instant now_;
  env::Duration delay_ = std::chrono::milliseconds(150);
  bool blocks_entries_ = false;
  std::multimap<env::Instant, net::Envelope> on_the_way_;
};

TEST_F(HealthMonitorTest, ABacklogThatMovesIsNoStall) {
  for (uint64_t step = 0; step < 10; ++step) {
    one_.readings.log = {true, step};
    Ticks(9);
    EXPECT_EQ(one_.monitor.handicap(), nullptr);
  }
  Ticks(2);
  ASSERT_NE(one_.monitor.handicap(), nullptr);
  EXPECT_TRUE(one_.monitor.handicap()->successors.contains(StoreId(2)));
}

TEST_F(HealthMonitorTest, APartnerThatHasJustStalledTooIsNoSuccessor) {
  two_.readings.appliers = {{true, 0}};
  Ticks(20);
  two_.readings.appliers = {{false, 1}};
  one_.readings.appliers = {{true, 0}};
  Ticks(30);
  ASSERT_NE(one_.monitor.handicap(), nullptr);
  EXPECT_TRUE(one_.monitor.handicap()->successors.empty());
}

TEST_F(HealthMonitorTest, DistanceIsNoDelayButAChangeIs) {
  EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 0u);
  delay_ += std::chrono::milliseconds(100);
  Ticks(40);
  EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 200u);
}

TEST_F(HealthMonitorTest, ALinkIsNotBlockedWhileAppendsAreAnswered) {
  blocks_entries_ = true;
  one_.contacts.answered_appends = {StoreId(2)};
  Ticks(50);
  EXPECT_EQ(one_.monitor.handicap(), nullptr);
  one_.contacts.answered_appends.clear();
  Ticks(21);
  ASSERT_NE(one_.monitor.handicap(), nullptr);
  EXPECT_TRUE(one_.monitor.handicap()->blocked.contains(StoreId(2)));
}

TEST_F(HealthMonitorTest, ProbesEndWithTheLastCommonGroup) {
  one_.contacts.partners.clear();
  Ticks(200);
  EXPECT_EQ(one_.monitor.Report().links_size() + two_.monitor.Report().links_size(), 0);
  EXPECT_TRUE(on_the_way_.empty());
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
  EXPECT_TRUE(one_.monitor.handicap()->successors.empty());
  pass(20, true);
  EXPECT_TRUE(one_.monitor.handicap()->successors.contains(StoreId(2)));
}

TEST_F(HealthMonitorTest, ABacklogAtEitherEndIsNoDelayOfTheNetwork) {
  delay_ += std::chrono::milliseconds(100);
  for (int i = 0; i < 100; ++i) {
    two_.readings.last_backlog = now_;
    Ticks(1);
    for (Side* side : {&one_, &two_}) ASSERT_EQ(side->monitor.Report().symptoms().delay_ms(), 0u);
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
  EXPECT_TRUE(handicap->blocked.contains(StoreId(3)));
  EXPECT_EQ(handicap->stall, "its links are congested");
}

TEST_F(HealthMonitorTest, TheDelayOfALinkEndsWhenThePartnerRestarts) {
  delay_ += std::chrono::milliseconds(200);
  Ticks(40);
  ASSERT_EQ(one_.monitor.Report().symptoms().delay_ms(), 400u);
  delay_ -= std::chrono::milliseconds(200);
  on_the_way_.clear();
  std::destroy_at(&two_.monitor);
  std::construct_at(&two_.monitor, &two_.config);
  // The new process speaks only after it has heard a probe, so even its first one has an echo.
  Ticks(20);
  EXPECT_EQ(one_.monitor.Report().symptoms().delay_ms(), 0u);
}

}  // namespace
}  // namespace flotilla::multiraft
