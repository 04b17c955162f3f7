#include "common/base/vector_pool.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace flotilla {
namespace {

TEST(VectorPoolTest, LendsTheStorageThatWasReturnedLastWithoutItsItems) {
  const auto item = std::make_shared<int>();
  VectorPool<std::shared_ptr<int>> pool;
  std::vector<std::shared_ptr<int>> first = {item};
  pool.Return(first);
  std::vector<std::shared_ptr<int>> last = {item, item};
  const auto* const storage = last.data();
  pool.Return(last);
  EXPECT_EQ(item.use_count(), 1);
  std::vector<std::shared_ptr<int>> lent;
  pool.Lend(lent);
  EXPECT_TRUE(lent.empty());
  lent.push_back(item);
  pool.Lend(lent);
  EXPECT_EQ(lent.data(), storage);
  EXPECT_EQ(lent.size(), 1u);
}

TEST(VectorPoolTest, KeepsNoMoreThanItsLimit) {
  VectorPool<char> pool;
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 3; ++i) {
      std::vector<char> items(VectorPool<char>::kMaxBytes / 2);
      pool.Return(items);
    }
    for (const bool is_lent : {true, true, false}) {
      std::vector<char> items;
      pool.Lend(items);
      EXPECT_EQ(items.capacity() > 0, is_lent);
    }
  }
}

}  // namespace
}  // namespace flotilla
