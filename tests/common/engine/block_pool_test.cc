#include "common/engine/block_pool.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <cstring>
#include <thread>

namespace flotilla::engine {
namespace {

TEST(BlockPoolTest, ABlockThatAnotherThreadFreesIsUsedNext) {
  BlockPool pool;
  void* const block = pool.Allocate(8300);
  std::thread([&] { pool.Free(block); }).join();
  void* const next = pool.Allocate(9000);
  EXPECT_EQ(next, block);
  pool.Free(next);
}

TEST(BlockPoolTest, EveryBlockHasItsSizeAndLittleMore) {
  BlockPool pool;
  for (size_t bytes = 1000; bytes < 50'000; bytes += 97) {
    void* const block = pool.Allocate(bytes);
    ASSERT_GE(malloc_usable_size(block), bytes);
    ASSERT_LE(malloc_usable_size(block), bytes * 3 / 2);
    std::memset(block, 1, bytes);
    pool.Free(block);
  }
}

}  // namespace
}  // namespace flotilla::engine
