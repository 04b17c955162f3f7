#include "pd/cluster/health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "pd/cluster/cluster.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class HealthTest : public ::testing::Test {
 protected:
  void AddStores(uint64_t count) {
    for (uint64_t id = 1; id <= count; ++id) {
      cluster_.PutStore(MakeStore(id));
      pings_[id].set_store_id(id);
      Of(id).set_sync_us(1000);
      Of(id).set_delay_ms(1);
    }
    Pass(1);
  }
  liveness::v1::Symptoms& Of(uint64_t id) {
    return *pings_[id].mutable_health()->mutable_symptoms();
  }
  void Pass(int seconds, const std::set<uint64_t>& silent = {}) {
    for (int i = 0; i < seconds; ++i) {
      clock_.Advance(std::chrono::seconds(1));
      for (const auto& [id, ping] : pings_) {
        if (silent.contains(id)) continue;
        missed_ = cluster_.OnSymptoms(ping);
        cluster_.OnPing(StoreId(id));
      }
      cluster_.JudgeHealth({});
    }
  }
  std::vector<uint64_t> Outliers() const {
    std::vector<uint64_t> ids;
    for (const StoreInfo& store : cluster_.Stores()) {
      if (store.is_outlier) ids.push_back(store.meta.id());
    }
    return ids;
  }
  std::vector<std::string> Findings() const {
    std::vector<std::string> texts;
    const liveness::v1::HealthReport report = cluster_.Health();
    for (const auto& one : report.findings()) texts.push_back(one.server() + " " + one.cause());
    return texts;
  }

  env::ManualClock clock_;
  Cluster cluster_{&clock_, std::chrono::seconds(30)};
  std::map<uint64_t, liveness::v1::PingRequest> pings_;
  std::vector<uint64_t> missed_;
};

TEST_F(HealthTest, ADiskIsSlowOnlyBesideFasterOnes) {
  AddStores(3);
  Of(1).set_sync_us(19'000);
  Pass(SlownessFilter::kSeconds + 1);
  EXPECT_THAT(Findings(), IsEmpty());
  Of(1).set_sync_us(400'000);
  Of(2).set_sync_us(300'000);
  Pass(SlownessFilter::kSeconds + 1);
  EXPECT_THAT(Findings(), IsEmpty());
  Of(2).set_sync_us(0);
  Pass(SlownessFilter::kSeconds + 1);
  EXPECT_THAT(Findings(), IsEmpty()) << "an idle store proves nothing";
  Of(2).set_sync_us(2000);
  Pass(SlownessFilter::kSeconds + 1);
  EXPECT_THAT(Findings(), ElementsAre("store 1 slow_disk"));
  EXPECT_THAT(Outliers(), ElementsAre(1));
}

TEST_F(HealthTest, VerySlowDisksAreNamedEvenIfAllAreAndKeepTheirLeaders) {
  AddStores(3);
  Of(1).set_sync_us(499'000);
  Of(2).set_sync_us(500'000);
  Of(3).set_log_stall_ms(600);
  Of(3).set_sync_us(300'000);
  Pass(SlownessFilter::kSeconds);
  EXPECT_THAT(Findings(), IsEmpty());
  Pass(1);
  EXPECT_THAT(Findings(), ElementsAre("store 2 slow_disk", "store 3 slow_disk"));
  EXPECT_THAT(Outliers(), IsEmpty());
}

TEST_F(HealthTest, AStalledDiskIsNoOutlierUntilTheOthersHaveSynced) {
  AddStores(3);
  Of(1).set_log_stall_ms(1200);
  for (const uint64_t id : {1, 2, 3}) Of(id).set_unsynced_ms(900);
  Pass(1);
  EXPECT_THAT(Findings(), IsEmpty());
  for (const uint64_t id : {2, 3}) Of(id).set_unsynced_ms(400);
  Pass(1);
  EXPECT_THAT(Findings(), ElementsAre("store 1 log_stalled"));
}

TEST_F(HealthTest, HungDisksAreFailuresEvenIfMostAre) {
  AddStores(3);
  for (const uint64_t id : {1, 2}) {
    Of(id).set_log_stall_ms(3000);
    Of(id).set_recent_stall_ms(3000);
  }
  Pass(1);
  EXPECT_THAT(Findings(), ElementsAre("store 1 log_stalled", "store 2 log_stalled"));
  for (const StoreInfo& store : cluster_.Stores()) EXPECT_EQ(store.has_failed, store.meta.id() < 3);
}

TEST_F(HealthTest, AVerySlowDiskThatIsAnOutlierIsNamedOnce) {
  AddStores(3);
  Of(1).set_sync_us(900'000);
  Pass(SlownessFilter::kSeconds + 1);
  EXPECT_THAT(Findings(), ElementsAre("store 1 slow_disk"));
  EXPECT_THAT(Outliers(), ElementsAre(1));
}

TEST_F(HealthTest, TheFirstToShowACommonSlownessIsNotBlamed) {
  AddStores(3);
  for (const uint64_t id : {1, 2, 3}) {
    Of(id).set_delay_ms(100);
    Pass(3);
    EXPECT_THAT(Findings(), IsEmpty());
  }
}

TEST_F(HealthTest, EachRelapseDoublesTheProbationUntilARestart) {
  AddStores(3);
  const auto stall = [&] {
    Of(1).set_log_stall_ms(5000);
    Pass(2);
    Of(1).set_log_stall_ms(0);
  };
  for (const int seconds : {15, 30, 60}) {
    stall();
    EXPECT_TRUE(cluster_.Health().findings(0).is_failure());
    Pass(seconds - 1);
    EXPECT_THAT(Findings(), ElementsAre("store 1 probation"));
    Pass(1);
    EXPECT_THAT(Outliers(), IsEmpty());
  }
  stall();
  pings_[1].set_started_at_ms(7);
  Pass(1);
  EXPECT_THAT(Outliers(), IsEmpty());
}

TEST_F(HealthTest, OutliersAreAMinorityAndThePresentOnesComeFirst) {
  AddStores(4);
  Of(1).set_log_stall_ms(5000);
  Of(2).set_silent_ms(5000);
  Pass(1);
  EXPECT_THAT(Outliers(), ElementsAre(1));
  Of(1).set_log_stall_ms(0);
  Pass(1);
  EXPECT_THAT(Outliers(), ElementsAre(2));
}

TEST_F(HealthTest, TheSecondOutageOfOneStoreIsFlapping) {
  AddStores(3);
  for (int i = 0; i < 3; ++i) {
    Pass(5, {1, 2, 3});
    Pass(1, {1});
    Pass(1);
  }
  Pass(5, {1});
  Pass(1);
  EXPECT_THAT(Outliers(), IsEmpty());
  Pass(5, {1});
  Pass(1);
  EXPECT_THAT(Findings(), ElementsAre("store 1 flapping"));
}

TEST_F(HealthTest, AStoreThatItsPeersReachIsNotLost) {
  AddStores(3);
  pings_[2].add_reached_stores(1);
  Pass(60, {1});
  EXPECT_THAT(missed_, ElementsAre(1));
  EXPECT_THAT(Findings(), ElementsAre("store 1 cut_from_pd"));
  EXPECT_FALSE(cluster_.GetStore(StoreId(1))->IsLost(clock_.Now()));
  pings_[2].clear_reached_stores();
  Pass(30, {1});
  EXPECT_TRUE(cluster_.GetStore(StoreId(1))->IsLost(clock_.Now()));
}

TEST_F(HealthTest, ALinkIsNamedOnceIfBothEndsComplain) {
  AddStores(3);
  for (const uint64_t id : {1, 2}) {
    EXPECT_THAT(Findings(), IsEmpty());
    liveness::v1::Link& link = *pings_[id].mutable_health()->add_links();
    link.set_to(3 - id);
    link.set_silent_ms(4000);
    Pass(1);
  }
  EXPECT_THAT(Findings(), ElementsAre("store 1 link_cut"));
  EXPECT_THAT(Outliers(), IsEmpty());
}

TEST_F(HealthTest, StoresWithoutPartnersShowNoFastNetwork) {
  AddStores(7);
  for (uint64_t id = 1; id <= 7; ++id) Of(id).set_delay_ms(id <= 3 ? 400 : 0);
  Pass(SlownessFilter::kSeconds + 1);
  EXPECT_THAT(Findings(), IsEmpty());
}

TEST_F(HealthTest, AStoreIsNotBlamedForItsOnlyLink) {
  AddStores(5);
  for (const auto& [from, to] : {std::pair(1, 2), std::pair(1, 3), std::pair(2, 1)}) {
    liveness::v1::Link& link = *pings_[from].mutable_health()->add_links();
    link.set_to(to);
    link.set_blocked_ms(4000);
    Of(from).set_blocked_ms(4000);
  }
  Pass(1);
  EXPECT_THAT(Findings(), ElementsAre("store 1 entries_blocked"));
}

TEST_F(HealthTest, ASlowStoreDoesNotHideItsCutLink) {
  AddStores(3);
  Of(1).set_sync_us(30'000);
  for (const uint64_t id : {1, 2}) {
    liveness::v1::Link& link = *pings_[id].mutable_health()->add_links();
    link.set_to(3 - id);
    link.set_silent_ms(4000);
  }
  Pass(SlownessFilter::kSeconds + 1);
  EXPECT_THAT(Findings(), ElementsAre("store 1 link_cut", "store 1 slow_disk"));
}

TEST_F(HealthTest, AStalledThreadIsAFailureBesideAnyOther) {
  AddStores(4);
  Of(1).set_log_stall_ms(5000);
  Of(2).set_apply_stall_ms(5000);
  for (const uint64_t id : {1, 2}) Of(id).set_recent_stall_ms(5000);
  Pass(1);
  EXPECT_THAT(Findings(), ElementsAre("store 1 log_stalled", "store 2 apply_stalled"));
}

TEST_F(HealthTest, TheReportIsBoundedAndBeginsWithFailures) {
  AddStores(500);
  for (uint64_t id = 1; id < 100; ++id) Of(id).set_delay_ms(300);
  Of(500).set_apply_stall_ms(9000);
  Pass(SlownessFilter::kSeconds + 1);
  EXPECT_EQ(Findings().size(), 32u);
  EXPECT_EQ(Findings().front(), "store 500 apply_stalled");
  EXPECT_EQ(cluster_.Health().omitted(), 68u);
}

}  // namespace
}  // namespace flotilla::pd
