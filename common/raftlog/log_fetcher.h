// Reads log entries from the disk for one raft worker, which goes on with its groups meanwhile.
//
// Reads begin in the order of their submission, each on one of kReaders stages, so that one which
// hangs stops no other. No read begins while the worker has not released `max_held_bytes` of
// results. The queue is bounded by the groups, which submit a few reads each (GroupLog).
//
// Thread: the raft worker calls the methods; results are delivered on the readers' threads.
#ifndef FLOTILLA_COMMON_RAFTLOG_LOG_FETCHER_H_
#define FLOTILLA_COMMON_RAFTLOG_LOG_FETCHER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/raftlog/log_engine.h"

namespace flotilla::raftlog {

// The arguments of LogEngine::Entries.
struct LogRead {
  RegionId region_id;
  Index low;
  Index high;
  uint64_t max_bytes = 0;
};

struct FetchedEntries {
  RegionId region_id;
  uint64_t ticket = 0;  // What Submit returned.
  absl::StatusOr<raft::EntryList> entries;
  uint64_t bytes = 0;  // To be released.
};

// Shared by the fetchers of a process.
struct FetchMetrics {
  explicit FetchMetrics(metrics::Registry& registry);

  metrics::Gauge& waiting;
  metrics::Histogram& seconds;
  metrics::Counter& bytes;
};

class LogFetcher {
 public:
  static constexpr int kReaders = 2;

  // All must outlive the fetcher.
  struct Parts {
    const LogEngine* engine = nullptr;
    const env::Clock* clock = nullptr;
    env::Scheduler* scheduler = nullptr;
    FetchMetrics* metrics = nullptr;
  };

  // Adds the stages of raft worker `worker` to the scheduler. `deliver` must not block.
  LogFetcher(int worker, const Parts& parts, uint64_t max_held_bytes,
             std::function<void(FetchedEntries)> deliver);
  ~LogFetcher();

  // Returns a ticket that no other read of this fetcher has.
  uint64_t Submit(const LogRead& read);
  // Drops the group's reads that have not begun. The others are still delivered.
  void Cancel(RegionId region_id);
  // The worker no longer holds results of that size.
  void Release(uint64_t bytes);

 private:
  class Reader;
  struct Waiting {
    LogRead read;
    uint64_t ticket = 0;
  };

  // Nullopt: no read may begin now.
  std::optional<FetchedEntries> ReadNext();
  void WakeReaders();

  const Parts parts_;
  const uint64_t max_held_bytes_;
  const std::function<void(FetchedEntries)> deliver_;
  std::vector<std::unique_ptr<Reader>> readers_;
  std::vector<env::Waker*> wakers_;
  uint64_t last_ticket_ = 0;

  // Not held during a read.
  Mutex mutex_;
  std::deque<Waiting> waiting_ ABSL_GUARDED_BY(mutex_);
  uint64_t held_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_LOG_FETCHER_H_
