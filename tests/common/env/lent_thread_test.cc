#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "common/env/inbox.h"
#include "common/env/thread_scheduler.h"

namespace flotilla::env {
namespace {

class LentThreadTest : public ::testing::Test, public Stage {
 protected:
  static constexpr auto kPatience = std::chrono::seconds(30);
  using Job = std::function<void()>;

  void SetUp() override {
    inbox_.SetWaker(scheduler_->Add(this));
    scheduler_->Start();
  }
  void TearDown() override { scheduler_.reset(); }

  std::string_view name() const override { return "jobs"; }
  bool is_brief() const override { return is_brief_; }
  std::optional<Instant> next_deadline() const override { return deadline_; }
  bool RunOnce() override {
    EXPECT_FALSE(is_running_.exchange(true));
    if (later_ && (!deadline_ || clock_.Now() >= *deadline_)) {
      deadline_.reset();
      std::exchange(later_, nullptr)();
    }
    std::vector<Job> jobs;
    inbox_.TakeAll(jobs);
    for (const Job& job : jobs) job();
    is_running_ = false;
    return later_ && !deadline_;
  }

  std::future<std::thread::id> PushJob() {
    auto ran = std::make_shared<std::promise<std::thread::id>>();
    inbox_.PushCompletion([ran] { ran->set_value(std::this_thread::get_id()); });
    return ran->get_future();
  }

  // The stage's own thread may still be on its way to sleep, and then takes the job itself.
  void RunOnThisThread(const Job& job) {
    const Instant give_up = clock_.Now() + kPatience;
    for (bool has_run = false; !has_run; std::this_thread::yield()) {
      ASSERT_LT(clock_.Now(), give_up);
      auto ran = std::make_shared<std::promise<bool>>();
      std::future<bool> is_here = ran->get_future();
      {
        const LentThread lent;
        inbox_.PushCompletion([&job, ran, here = std::this_thread::get_id()] {
          if (here == std::this_thread::get_id()) job();
          ran->set_value(here == std::this_thread::get_id());
        });
      }
      has_run = is_here.get();
    }
  }

  SystemClock clock_;
  Inbox<Job> inbox_{0};
  std::atomic<bool> is_brief_{true};
  std::atomic<bool> is_running_{false};
  // A job may leave this for the next run, or for the one at the deadline.
  Job later_;
  std::optional<Instant> deadline_;
  std::unique_ptr<ThreadScheduler> scheduler_ = std::make_unique<ThreadScheduler>(&clock_);
};

TEST_F(LentThreadTest, ABriefStageRunsOnceAfterAllPushes) {
  RunOnThisThread([] {});
  LentThread lent;
  auto first = PushJob(), second = PushJob();
  ASSERT_TRUE(lent.has_stages());
  lent.HandOverLongRuns();
  EXPECT_EQ(inbox_.size(), 2u);
  lent.RunStages();
  EXPECT_FALSE(lent.has_stages());
  EXPECT_EQ(first.get(), std::this_thread::get_id());
  EXPECT_EQ(second.get(), std::this_thread::get_id());
}

TEST_F(LentThreadTest, AnotherStageGetsItsOwnThreadAtOnce) {
  RunOnThisThread([] {});
  is_brief_ = false;
  const LentThread lent;
  EXPECT_EQ(PushJob().wait_for(kPatience), std::future_status::ready);
}

TEST_F(LentThreadTest, AStageThatGetsTooMuchIsHandedOver) {
  RunOnThisThread([] {});
  LentThread lent;
  auto ran = PushJob();
  is_brief_ = false;
  lent.HandOverLongRuns();
  EXPECT_FALSE(lent.has_stages());
  EXPECT_EQ(ran.wait_for(kPatience), std::future_status::ready);
}

TEST_F(LentThreadTest, TheOwnThreadDoesWhatTheRunLeavesAndKeepsItsDeadline) {
  for (const bool has_deadline : {false, true}) {
    auto ran = std::make_shared<std::promise<std::thread::id>>();
    auto thread = ran->get_future();
    RunOnThisThread([&] {
      later_ = [ran] { ran->set_value(std::this_thread::get_id()); };
      if (has_deadline) deadline_ = clock_.Now() + std::chrono::milliseconds(1);
    });
    ASSERT_EQ(thread.wait_for(kPatience), std::future_status::ready) << has_deadline;
    EXPECT_NE(thread.get(), std::this_thread::get_id());
  }
}

TEST_F(LentThreadTest, AStopWaitsForTheRun) {
  std::future<bool> was_running;
  RunOnThisThread([&] {
    was_running = std::async(std::launch::async, [this] {
      scheduler_->Stop();
      return is_running_.load();
    });
    EXPECT_EQ(was_running.wait_for(std::chrono::milliseconds(20)), std::future_status::timeout);
  });
  EXPECT_FALSE(was_running.get());
}

TEST_F(LentThreadTest, NothingRunsAfterTheSchedulerIsGone) {
  RunOnThisThread([] {});
  LentThread lent;
  auto ran = PushJob();
  scheduler_.reset();
  lent.RunStages();
  EXPECT_EQ(inbox_.size(), 1u);
}

TEST_F(LentThreadTest, ManyThreadsLoseNoWakeUpAndNeverRunTheStageTogether) {
  constexpr int kThreads = 3, kEach = 20'000;
  int sum = 0;
  std::promise<void> done;
  const Job add = [&] {
    if (++sum == kThreads * kEach) done.set_value();
  };
  std::vector<std::jthread> pushers;
  pushers.reserve(kThreads);
  for (int t = 0; t < kThreads; ++t) {
    pushers.emplace_back([&, t] {
      for (int i = 0; i < kEach; ++i) {
        std::optional<LentThread> lent;
        if (i % 8 != t) lent.emplace();
        inbox_.PushCompletion(Job(add));
      }
    });
  }
  EXPECT_EQ(done.get_future().wait_for(kPatience), std::future_status::ready);
  pushers.clear();
  scheduler_->Stop();
}

}  // namespace
}  // namespace flotilla::env
