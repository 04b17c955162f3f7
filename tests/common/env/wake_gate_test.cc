#include "common/env/wake_gate.h"

#include <gtest/gtest.h>

#include <atomic>
#include <optional>
#include <thread>
#include <vector>

namespace flotilla::env {
namespace {

TEST(WakeGateTest, AnOpenGateWakesAtOnce) {
  WakeGate gate;
  int woken = 0;
  gate.Pass([&] { ++woken; });
  EXPECT_EQ(woken, 1);
}

TEST(WakeGateTest, AHoldDefersWakeupsUntilItEnds) {
  WakeGate gate;
  int woken = 0;
  {
    const WakeGate::Hold hold(&gate);
    gate.Pass([&] { ++woken; });
    gate.Pass([&] { ++woken; });
    EXPECT_EQ(woken, 0);
  }
  EXPECT_EQ(woken, 2);
  gate.Pass([&] { ++woken; });
  EXPECT_EQ(woken, 3);
}

TEST(WakeGateTest, OverlappingHoldsDoNotStarveAWakeup) {
  WakeGate gate;
  int woken = 0;
  std::optional<WakeGate::Hold> first(&gate), second(&gate);
  gate.Pass([&] { ++woken; });
  first.reset();
  EXPECT_EQ(woken, 1);
  gate.Pass([&] { ++woken; });
  EXPECT_EQ(woken, 1);
  second.reset();
  EXPECT_EQ(woken, 2);
}

TEST(WakeGateTest, ThreadsLoseNoWakeup) {
  constexpr int kThreads = 3;
  constexpr int kRounds = 2000;
  WakeGate gate;
  std::atomic<int> woken = 0;
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&] {
      for (int round = 0; round < kRounds; ++round) {
        const WakeGate::Hold hold(round % 2 == 0 ? &gate : nullptr);
        gate.Pass([&] { ++woken; });
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(woken, kThreads * kRounds);
}

}  // namespace
}  // namespace flotilla::env
