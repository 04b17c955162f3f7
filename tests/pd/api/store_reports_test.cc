// What stores tell PD beside their heartbeats, and what PD makes of it.
#include <gtest/gtest.h>

#include <string>

#include "pd/api/region_api.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

class StoreReportsTest : public LeaderFixture {
 protected:
  void SetUp() override {
    Bootstrap();
    Beat(1);
  }

  RegionApi region_api_{&guard_};
};

TEST_F(StoreReportsTest, HotKeysAreThoseThatStoresReportedLast) {
  const auto report = [this](uint64_t store, const std::string& key, double requests) {
    registry::v1::SyncRequest request;
    request.set_store_id(store);
    if (!key.empty()) {
      request.add_hot_keys()->set_key(key);
      request.mutable_hot_keys(0)->set_region_id(store);
      request.mutable_hot_keys(0)->set_requests_per_second(requests);
    }
    Call(registry_api_, &StoreRegistryApi::Sync, request);
  };
  const auto keys = [this] {
    std::string all;
    const auto response =
        Call(region_api_, &RegionApi::GetHotKeys, steering::v1::GetHotKeysRequest());
    for (const registry::v1::HotKey& key : response.keys()) all += key.key();
    return all;
  };
  EXPECT_EQ(keys(), "");
  report(1, "a", 5000);
  report(2, "b", 9000);
  EXPECT_EQ(keys(), "ba") << "the busiest first";
  report(2, "", 0);
  EXPECT_EQ(keys(), "a") << "that of store 2 has cooled down";
  clock_.Advance(HotKeys::kForgetAfter);
  EXPECT_EQ(keys(), "") << "store 1 is silent";
}

TEST_F(StoreReportsTest, AStoreLearnsWhetherAnotherOneHasCpuToSpare) {
  const auto others_lack_cpu = [this](uint64_t store, bool lacks_cpu) {
    registry::v1::SyncRequest request;
    request.set_store_id(store);
    request.set_lacks_cpu(lacks_cpu);
    return Call(registry_api_, &StoreRegistryApi::Sync, request).others_lack_cpu();
  };
  EXPECT_TRUE(others_lack_cpu(1, false)) << "its own does not count";
  EXPECT_FALSE(others_lack_cpu(2, true));
  EXPECT_TRUE(others_lack_cpu(1, true));
  EXPECT_TRUE(others_lack_cpu(2, false));
  EXPECT_FALSE(others_lack_cpu(1, true));
  clock_.Advance(SpareCpu::kForgetAfter);
  EXPECT_TRUE(others_lack_cpu(1, true)) << "store 2 is silent";
}

}  // namespace
}  // namespace flotilla::pd
