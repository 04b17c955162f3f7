// The runtime of a command: its own thread runs the coroutines, and a fixed number of others do
// what is offloaded.
#ifndef FLOTILLA_CLIENT_BACKUP_THREAD_RUNTIME_H_
#define FLOTILLA_CLIENT_BACKUP_THREAD_RUNTIME_H_

#include <functional>
#include <future>
#include <optional>
#include <string>
#include <utility>

#include "client/backup/runtime.h"
#include "client/sdk/executor.h"
#include "common/base/mutex.h"
#include "common/http/workers.h"

namespace flotilla::backup {

// Called at least ten times a second while coroutines run. Its error cancels them.
using Tick = std::function<absl::Status()>;
using Notice = std::function<void(const std::string&)>;

class ThreadRuntime final : public Runtime {
 public:
  // With no `threads`, offloaded work runs on the caller's.
  ThreadRuntime(const env::Clock* clock, int threads, Notice notice = nullptr);
  ~ThreadRuntime() override;

  // Blocks until `task` has ended.
  template <typename T>
  T Run(client::Task<T> task, const Tick& tick = nullptr) {
    std::future<T> result = std::move(task).Future();
    while (result.wait_for(env::Duration::zero()) != std::future_status::ready) RunRound(tick);
    return result.get();
  }

  void Notify(const std::string& text) override {
    if (notice_) notice_(text);
  }

 private:
  void Post(env::Duration wait, Job job) override;
  void RunElsewhere(std::function<void()> work) override;
  void RunRound(const Tick& tick);

  const Notice notice_;
  // Posting holds it to the end, so that the runtime is not destroyed meanwhile.
  Mutex mutex_;
  CondVar posted_;
  client::Executor executor_;
  std::optional<http::Workers> workers_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_THREAD_RUNTIME_H_
