// The memory of the block cache. A block that leaves the cache becomes the next one that is read.
//
// The allocator keeps a heap for each thread, and takes a block back only for the thread that has
// allocated it. But dozens of threads read blocks, and any of them evicts any block. Their heaps
// would grow to several times the cache, with a page fault for each new page.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_BLOCK_POOL_H_
#define FLOTILLA_COMMON_ENGINE_BLOCK_POOL_H_

#include <array>
#include <cstddef>
#include <vector>

#include "common/base/mutex.h"

namespace flotilla::engine {

class BlockPool {
 public:
  // Blocks of these sizes are kept, which are also classes of the allocator.
  static constexpr std::array<size_t, 13> kSizes = {
      4 << 10,  5 << 10,  6 << 10,  7 << 10,  8 << 10,  10 << 10, 12 << 10,
      14 << 10, 16 << 10, 20 << 10, 24 << 10, 28 << 10, 32 << 10};
  // Of each size, so at most 12 MiB in all.
  static constexpr size_t kMaxSpareBlocks = 64;

  BlockPool() = default;
  ~BlockPool();
  BlockPool(const BlockPool&) = delete;
  BlockPool& operator=(const BlockPool&) = delete;

  // As malloc and free.
  void* Allocate(size_t bytes);
  void Free(void* block);

 private:
  struct alignas(64) Spare {
    Mutex mutex;
    std::vector<void*> blocks ABSL_GUARDED_BY(mutex);
  };

  std::array<Spare, kSizes.size()> spare_;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_BLOCK_POOL_H_
