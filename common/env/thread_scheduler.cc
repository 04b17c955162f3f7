#include "common/env/thread_scheduler.h"

#include <pthread.h>

#include <algorithm>
#include <string>
#include <thread>
#include <utility>

#include "common/base/check.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/process.h"

namespace flotilla::env {
namespace {

thread_local LentThread* lent_thread = nullptr;

}  // namespace

class StageThread final : public Waker, public std::enable_shared_from_this<StageThread> {
 public:
  StageThread(const Clock* clock, Stage* stage) : clock_(clock), stage_(stage) {}

  void Start() {
    thread_ = std::thread([this] { Run(); });
  }

  void Wake() override {
    if (lent_thread != nullptr && MayBorrow()) return lent_thread->Add(shared_from_this());
    WakeOwnThread();
  }

  bool MayBorrow() {
    MutexLock lock(mutex_);
    return IsIdleAndBrief();
  }

  void WakeOwnThread() {
    {
      MutexLock lock(mutex_);
      if (std::exchange(woken_, true) || is_taken_) return;
    }
    condition_.NotifyOne();
  }

  void RunOnCallingThread() {
    if (!TryBorrow()) return WakeOwnThread();
    if (Release(stage_->RunOnce())) condition_.NotifyOne();
  }

  void RequestStop() {
    {
      MutexLock lock(mutex_);
      stopping_ = true;
    }
    condition_.NotifyOne();
  }

  void Join() {
    if (thread_.joinable()) thread_.join();
  }

 private:
  static constexpr Duration kLongWait = std::chrono::milliseconds(8);

  void Run() {
    const std::string name(stage_->name().substr(0, 15));
    pthread_setname_np(pthread_self(), name.c_str());
    // Never refused: it lowers the priority.
    if (stage_->in_background()) SetThreadNice(kBackgroundNice);
    while (BeginOwnRun()) {
      if (stage_->RunOnce()) continue;
      Release(/*has_more=*/false);
      const Instant idle_since = clock_->Now();
      WaitForWork();
      // The thread that woke the stage is often about to push more. On a busy machine it gets the
      // time to do so, and one run does what would have been several; on an idle one this returns
      // at once. After a long wait more is unlikely, and a background thread would get the core.
      if (clock_->Now() - idle_since < kLongWait) std::this_thread::yield();
    }
  }

  bool BeginOwnRun() {
    MutexLock lock(mutex_);
    // Taken before RunOnce: what is pushed while it runs wakes the stage again.
    woken_ = false;
    return !stopping_;
  }

  // A stage that is stopping may be destroyed already.
  bool IsIdleAndBrief() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return !woken_ && !is_taken_ && !stopping_ && stage_->is_brief();
  }

  bool TryBorrow() {
    MutexLock lock(mutex_);
    if (!IsIdleAndBrief()) return false;
    is_taken_ = true;
    return true;
  }

  // Returns whether the stage's own thread has to act earlier than it has planned.
  bool Release(bool has_more) {
    const std::optional<Instant> deadline = has_more ? std::nullopt : stage_->next_deadline();
    MutexLock lock(mutex_);
    is_taken_ = false;
    woken_ |= has_more;
    deadline_ = deadline.value_or(Instant::max());
    return woken_ || stopping_ || deadline_ < asleep_until_;
  }

  // Ends by taking the stage, also for a stop, which thus waits for a run on a lent thread.
  void WaitForWork() {
    MutexLock lock(mutex_);
    while (is_taken_ || (!woken_ && !stopping_)) {
      asleep_until_ = is_taken_ ? Instant::max() : deadline_;
      if (asleep_until_ == Instant::max()) {
        condition_.Wait(mutex_);
        continue;
      }
      const Instant now = clock_->Now();
      if (now >= asleep_until_) break;
      condition_.WaitFor(mutex_, std::min(asleep_until_ - now, kMaxWait));
    }
    is_taken_ = true;
  }

  const Clock* const clock_;
  Stage* const stage_;
  std::thread thread_;
  Mutex mutex_;
  CondVar condition_;
  bool woken_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // One thread has the right to run the stage. Its own thread has it from the start.
  bool is_taken_ ABSL_GUARDED_BY(mutex_) = true;
  Instant deadline_ ABSL_GUARDED_BY(mutex_) = Instant::max();
  Instant asleep_until_ ABSL_GUARDED_BY(mutex_) = Instant::max();
};

LentThread::LentThread() : outer_(std::exchange(lent_thread, this)) {}

LentThread::~LentThread() {
  RunStages();
  lent_thread = outer_;
}

void LentThread::Add(std::shared_ptr<StageThread> stage) {
  if (std::find(stages_.begin(), stages_.end(), stage) == stages_.end())
    stages_.push_back(std::move(stage));
}

void LentThread::RunStages() {
  // Stages that wake each other would otherwise keep this thread for ever.
  LentThread* const before = std::exchange(lent_thread, nullptr);
  for (const auto& stage : stages_) stage->RunOnCallingThread();
  stages_.clear();
  lent_thread = before;
}

void LentThread::HandOverLongRuns() {
  std::erase_if(stages_, [](const std::shared_ptr<StageThread>& stage) {
    if (stage->MayBorrow()) return false;
    stage->WakeOwnThread();
    return true;
  });
}

ThreadScheduler::ThreadScheduler(const Clock* clock) : clock_(clock) {}

ThreadScheduler::~ThreadScheduler() { Stop(); }

Waker* ThreadScheduler::Add(Stage* stage) {
  CHECK(!started_) << "stage " << stage->name() << " added after Start";
  threads_.push_back(std::make_shared<StageThread>(clock_, stage));
  return threads_.back().get();
}

void ThreadScheduler::Start() {
  CHECK(!started_);
  started_ = true;
  for (auto& thread : threads_) thread->Start();
}

void ThreadScheduler::Stop() {
  for (auto& thread : threads_) thread->RequestStop();
  for (auto& thread : threads_) thread->Join();
}

}  // namespace flotilla::env
