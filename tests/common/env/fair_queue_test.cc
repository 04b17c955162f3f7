#include "common/env/fair_queue.h"

#include <gtest/gtest.h>

#include <string>

namespace flotilla::env {
namespace {

class FairQueueTest : public ::testing::Test {
 protected:
  // A letter is its own flow. Capitals are in the background.
  void Push(char name, int count, uint64_t cost = 1) {
    while (count-- > 0) queue_.Push({static_cast<uint32_t>(name), name < 'a'}, cost, name);
  }
  std::string Pop(size_t count) {
    std::string order;
    while (order.size() < count && !queue_.empty()) order += queue_.Pop();
    return order;
  }

  FairQueue<char> queue_{/*credit=*/3};
};

TEST_F(FairQueueTest, FlowsGetEqualCostAndTheLastOneGetsEverything) {
  Push('a', 9);
  Push('b', 2, /*cost=*/3);
  EXPECT_EQ(Pop(100), "abaaabaaaaa");
}

TEST_F(FairQueueTest, AFlowThatHasPausedCatchesUpOnlyByTheCredit) {
  Push('a', 200);
  Pop(100);
  Push('b', 100);
  EXPECT_EQ(Pop(8), "bbbbabab");
}

TEST_F(FairQueueTest, BackgroundWorkKeepsANinth) {
  Push('a', 1000);
  Push('B', 1000);
  EXPECT_EQ(std::ranges::count(Pop(900), 'B'), 100);
}

TEST_F(FairQueueTest, AFlowIsOrderedByRankAndArrival) {
  queue_.Push({}, 1, 'c', Instant::max());
  queue_.Push({}, 1, 'a');
  queue_.Push({}, 1, 'b');
  EXPECT_EQ(Pop(3), "abc");
}

TEST_F(FairQueueTest, ItemsThatAreTakenOutNoLongerCount) {
  Push('a', 2);
  Push('b', 3, /*cost=*/2);
  EXPECT_EQ(queue_.TakeIf([](char name) { return name == 'a'; }).size(), 2U);
  EXPECT_EQ(queue_.backlog().cost, 6U);
  EXPECT_EQ(queue_.BacklogOf({'a'}).items, 0U);
  EXPECT_EQ(Pop(100), "bbb");
}

}  // namespace
}  // namespace flotilla::env
