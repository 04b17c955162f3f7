// How far a group's log is committed and applied, as its raft worker saw it last.
//
// Thread-safe: the raft worker writes it, and the tenant's threads read it.
#ifndef FLOTILLA_COMMON_MULTIRAFT_SHOWN_LOG_H_
#define FLOTILLA_COMMON_MULTIRAFT_SHOWN_LOG_H_

#include <atomic>
#include <cstdint>

#include "common/base/ids.h"

namespace flotilla::multiraft {

struct ShownLog {
  std::atomic<uint64_t> committed{0};
  std::atomic<uint64_t> applied{0};

  void Show(Index now_committed, Index now_applied) {
    committed.store(now_committed.value(), std::memory_order_release);
    applied.store(now_applied.value(), std::memory_order_release);
  }
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_SHOWN_LOG_H_
