// The production scheduler: one thread a stage, and short cuts around it.
#ifndef FLOTILLA_COMMON_ENV_THREAD_SCHEDULER_H_
#define FLOTILLA_COMMON_ENV_THREAD_SCHEDULER_H_

#include <memory>
#include <vector>

#include "common/env/clock.h"
#include "common/env/stage.h"

namespace flotilla::env {

class StageThread;

// Lends the calling thread to the brief stages (Stage::is_brief) that it wakes: they run on it at
// RunStages or at the end of the scope, and their own threads sleep on. A hand-over between threads
// costs more than such a run. Meanwhile the thread must not block, because those stages wait for
// it.
//
// Not thread-safe. It has no effect on the stages of a simulation.
class LentThread {
 public:
  LentThread();
  ~LentThread();
  LentThread(const LentThread&) = delete;
  LentThread& operator=(const LentThread&) = delete;

  bool has_stages() const { return !stages_.empty(); }
  // REQUIRES: the thread holds no lock.
  void RunStages();
  // Wakes the own threads of those stages that have meanwhile got too much work.
  void HandOverLongRuns();

  // For StageThread.
  void Add(std::shared_ptr<StageThread> stage);

 private:
  LentThread* const outer_;
  std::vector<std::shared_ptr<StageThread>> stages_;
};

class ThreadScheduler final : public Scheduler {
 public:
  explicit ThreadScheduler(const Clock* clock);
  ~ThreadScheduler() override;

  // REQUIRES: Start was not called yet.
  Waker* Add(Stage* stage) override;
  void Start() override;
  // Idempotent. A stage's RunOnce that is under way is finished first.
  void Stop() override;

 private:
  const Clock* const clock_;
  bool started_ = false;
  // A LentThread may refer to one after the scheduler has stopped.
  std::vector<std::shared_ptr<StageThread>> threads_;
};

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_THREAD_SCHEDULER_H_
