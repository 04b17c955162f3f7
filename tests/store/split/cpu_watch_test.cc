#include "store/split/cpu_watch.h"

#include <gtest/gtest.h>

#include <string>

namespace flotilla::store {
namespace {

using std::chrono::milliseconds;

class CpuWatchTest : public ::testing::Test {
 protected:
  CpuWatchTest() {
    for (const char* thread : {"rpc", "apply-1", "rocksdb:low"}) times_.needed[thread] = {};
    watch_.LacksCpu(kBusyShare);
  }

  // Five seconds in which one thread ran; both figures are in percent of a core.
  bool LacksCpuAfter(const std::string& thread, int needed, int idle) {
    times_.needed[thread] += needed * milliseconds(50);
    times_.used += needed * milliseconds(50);
    times_.idle += idle * milliseconds(50);
    clock_.Advance(std::chrono::seconds(5));
    return watch_.LacksCpu(kBusyShare);
  }

  static constexpr double kBusyShare = 0.7;
  env::ManualClock clock_;
  env::CpuTimes times_;
  CpuWatch watch_{[this] { return times_; }, &clock_};
};

TEST_F(CpuWatchTest, ASplitHelpsAStoreThatStaysBusyWhileAnotherHasCpu) {
  EXPECT_TRUE(LacksCpuAfter("rpc", 90, 700));
  EXPECT_FALSE(watch_.SplitHelps()) << "what PD knows may be from before the load";
  EXPECT_TRUE(LacksCpuAfter("apply-1", 90, 700));
  EXPECT_TRUE(watch_.SplitHelps());
  watch_.OnOthers(/*lack_cpu=*/true);
  EXPECT_FALSE(watch_.SplitHelps());
  watch_.OnOthers(/*lack_cpu=*/false);
  EXPECT_FALSE(LacksCpuAfter("rpc", 60, 700));
  EXPECT_FALSE(watch_.SplitHelps()) << "it has enough";
}

TEST_F(CpuWatchTest, CompactionsDoNotMakeAStoreBusy) {
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(LacksCpuAfter("rocksdb:low", 100, 700));
  EXPECT_FALSE(watch_.SplitHelps());
}

TEST_F(CpuWatchTest, AnIdleStoreOnABusyMachineHasNoneToSpare) {
  EXPECT_TRUE(LacksCpuAfter("rpc", 5, 40));
}

TEST_F(CpuWatchTest, NorHasOneThatUsesItsQuota) {
  times_.quota = 0.5;
  EXPECT_FALSE(LacksCpuAfter("rpc", 5, 700));
  EXPECT_TRUE(LacksCpuAfter("rocksdb:low", 40, 700));
}

TEST_F(CpuWatchTest, WhereTheKernelTellsNothingEverySplitIsMade) {
  CpuWatch blind([] { return std::nullopt; }, &clock_);
  EXPECT_FALSE(blind.LacksCpu(kBusyShare));
  blind.OnOthers(/*lack_cpu=*/true);
  EXPECT_TRUE(blind.SplitHelps());
}

}  // namespace
}  // namespace flotilla::store
