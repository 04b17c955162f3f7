// How the programs' allocator is set. Linking flotilla_allocator is all that it takes.
#include "common/allocator/allocator.h"

#ifdef FLOTILLA_MIMALLOC
#include <mimalloc.h>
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

}  // namespace

void KeepFreedMemory(bool keeps) { mi_option_set(kDelay, keeps ? usual_delay : 0); }
#else
void KeepFreedMemory(bool /*keeps*/) {}
#endif

}  // namespace flotilla
