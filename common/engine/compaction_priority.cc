#include "common/engine/compaction_priority.h"

#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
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

  void SetPriority() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    // The id of a thread that has ended may become that of another process.
    std::erase_if(ids, [](pid_t id) { return tgkill(getpid(), id, 0) != 0; });
    for (const pid_t id : ids) {
      setpriority(PRIO_PROCESS, static_cast<id_t>(id), stalls.empty() ? env::kBackgroundNice : 0);
    }
  }

  Mutex mutex;
  std::set<pid_t> ids ABSL_GUARDED_BY(mutex);
  std::set<std::pair<const void*, std::string>> stalls ABSL_GUARDED_BY(mutex);
};

}  // namespace

void AdoptCompactionThread() {
  CompactionThreads& threads = CompactionThreads::Get();
  MutexLock lock(threads.mutex);
  if (threads.ids.insert(gettid()).second) threads.SetPriority();
}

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
