// How the programs' allocator is set. Linking flotilla_allocator is all that it takes.
#include "common/allocator/allocator.h"

#ifdef FLOTILLA_MIMALLOC
#include <mimalloc.h>
#include <sys/mman.h>

#include <memory>
#include <span>
#endif

namespace flotilla {

#ifdef FLOTILLA_MIMALLOC
namespace {

// How long memory that was freed is kept before the system gets it back, in milliseconds. Stores
// free what they soon need again: with mimalloc's 25 ms three busy stores took 21,000 page faults a
// second, a fifth of their time; with ten seconds hardly any. (What is free in pieces of 32 MiB is
// returned after half a second regardless.)
constexpr long kKeepMs = 10'000;

#if MI_MALLOC_VERSION >= 212
constexpr mi_option_t kDelay = mi_option_purge_delay;
#else
constexpr mi_option_t kDelay = mi_option_decommit_delay;
#endif

// This runs before main. MIMALLOC_PURGE_DELAY in the environment has precedence; before version
// 2.1.2 its name is MIMALLOC_DECOMMIT_DELAY.
const long usual_delay = [] {
  mi_option_set_default(kDelay, kKeepMs);
  return mi_option_get(kDelay);
}();

std::span<char> huge_arena;

}  // namespace

// mimalloc's own option for large pages would keep it from ever returning them.
void UseHugePages(uint64_t bytes) {
  // Each thread takes its addresses in segments of this size, however little of them it uses.
  constexpr size_t kSegmentBytes = 64 << 20;
  constexpr size_t kThreads = 128;
  const size_t size = (bytes / kSegmentBytes + kThreads) * kSegmentBytes;
  size_t mapped = size + kSegmentBytes;
  void* start = mmap(nullptr, mapped, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (start == MAP_FAILED) return;
  huge_arena = {static_cast<char*>(std::align(kSegmentBytes, size, start, mapped)), size};
  madvise(huge_arena.data(), size, MADV_HUGEPAGE);
  mi_manage_os_memory(huge_arena.data(), size, /*is_committed=*/false, /*is_large=*/false,
                      /*is_zero=*/true, /*numa_node=*/-1);
}

void KeepFreedMemory(bool keeps) {
  mi_option_set(kDelay, keeps ? usual_delay : 0);
  // The kernel would fill up the huge pages of which a part was returned.
  if (!huge_arena.empty())
    madvise(huge_arena.data(), huge_arena.size(), keeps ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
}
#else
void UseHugePages(uint64_t /*bytes*/) {}
void KeepFreedMemory(bool /*keeps*/) {}
#endif

}  // namespace flotilla
