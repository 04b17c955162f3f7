#include "common/engine/compaction_priority.h"

#include <sys/resource.h>
#include <unistd.h>

#include <set>
#include <utility>

#include "common/base/mutex.h"
#include "common/env/process.h"

namespace flotilla::engine {
namespace {

struct CompactionThreads {
  // RocksDB's threads outlive static objects, so this one is never destroyed.
  static CompactionThreads& Get() {
    static auto* const threads = new CompactionThreads;
    return *threads;
  }

  void SetPriority() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    for (const pid_t id : ids) {
      setpriority(PRIO_PROCESS, static_cast<id_t>(id), stalls.empty() ? env::kBackgroundNice : 0);
    }
  }

  Mutex mutex;
  std::set<pid_t> ids ABSL_GUARDED_BY(mutex);
  std::set<std::pair<const void*, std::string>> stalls ABSL_GUARDED_BY(mutex);
};

// The id of a thread that has ended may become that of another process.
struct AdoptedThread {
  AdoptedThread() {
    CompactionThreads& threads = CompactionThreads::Get();
    MutexLock lock(threads.mutex);
    threads.ids.insert(gettid());
    threads.SetPriority();
  }
  ~AdoptedThread() {
    CompactionThreads& threads = CompactionThreads::Get();
    MutexLock lock(threads.mutex);
    threads.ids.erase(gettid());
  }
  AdoptedThread(const AdoptedThread&) = delete;
  AdoptedThread& operator=(const AdoptedThread&) = delete;
};

}  // namespace

void AdoptCompactionThread() { thread_local const AdoptedThread adopted; }

void NoteWriteStall(const void* engine, const std::string& family, bool is_stalled) {
  CompactionThreads& threads = CompactionThreads::Get();
  MutexLock lock(threads.mutex);
  if (is_stalled) {
    threads.stalls.emplace(engine, family);
  } else {
    threads.stalls.erase({engine, family});
  }
  threads.SetPriority();
}

void ForgetWriteStalls(const void* engine) {
  CompactionThreads& threads = CompactionThreads::Get();
  MutexLock lock(threads.mutex);
  std::erase_if(threads.stalls, [engine](const auto& stall) { return stall.first == engine; });
  threads.SetPriority();
}

}  // namespace flotilla::engine
