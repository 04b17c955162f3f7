// How the programs' allocator (mimalloc) is set. Linking flotilla_allocator is all that it takes.
#include <mimalloc.h>

namespace flotilla {
namespace {

// How long memory that was freed is kept before the system gets it back, in milliseconds. Stores
// free what they soon need again: with mimalloc's 25 ms three busy stores took 21,000 page faults a
// second, a fifth of their time; with ten seconds hardly any. (What is free in pieces of 32 MiB is
// returned after half a second regardless.)
constexpr long kKeepMs = 10'000;

// This runs before main. MIMALLOC_PURGE_DELAY in the environment has precedence; before version
// 2.1.2 its name is MIMALLOC_DECOMMIT_DELAY.
[[maybe_unused]] const bool set = [] {
#if MI_MALLOC_VERSION >= 212
  mi_option_set_default(mi_option_purge_delay, kKeepMs);
#else
  mi_option_set_default(mi_option_decommit_delay, kKeepMs);
#endif
  return true;
}();

}  // namespace
}  // namespace flotilla
