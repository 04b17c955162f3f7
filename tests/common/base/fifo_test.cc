#include "common/base/fifo.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <random>
#include <string>

namespace flotilla {
namespace {

TEST(FifoTest, BehavesLikeADeque) {
  std::seed_seq seed{1};
  std::mt19937 random(seed);
  Fifo<std::string, 2> fifo;
  std::deque<std::string> model;
  const auto ends_in_seven = [](const std::string& item) { return item.back() == '7'; };
  for (int step = 0; step < 20'000; ++step) {
    const size_t some = random() % (std::min<size_t>(model.size(), 4) + 1);
    const auto action = random() % 100;
    if (action < 70) {
      model.push_back(std::to_string(step));
      fifo.push_back(model.back());
    } else if (action < 93) {
      model.erase(model.begin(), model.begin() + static_cast<ptrdiff_t>(some));
      fifo.pop_front(some);
    } else if (action < 98) {
      model.resize(model.size() - some);
      fifo.Truncate(model.size());
    } else {
      std::erase_if(model, ends_in_seven);
      fifo.EraseIf(ends_in_seven);
    }
    ASSERT_EQ(fifo.size(), model.size()) << step;
    ASSERT_EQ(fifo.empty(), model.empty()) << step;
    ASSERT_TRUE(std::equal(fifo.begin(), fifo.end(), model.begin(), model.end())) << step;
  }
}

TEST(FifoTest, APoppedItemIsReleasedAtOnce) {
  const auto shared = std::make_shared<int>(1);
  Fifo<std::shared_ptr<int>> fifo;
  for (int i = 0; i < 10; ++i) fifo.push_back(shared);
  fifo.pop_front();
  EXPECT_EQ(shared.use_count(), 10);
}

TEST(FifoTest, OneThatWasMovedKeepsItsFront) {
  Fifo<int> fifo;
  for (int i = 0; i < 10; ++i) fifo.push_back(i);
  fifo.pop_front(3);
  const Fifo<int> moved = std::move(fifo);
  EXPECT_EQ(moved.size(), 7u);
  EXPECT_EQ(moved.front(), 3);
}

}  // namespace
}  // namespace flotilla
