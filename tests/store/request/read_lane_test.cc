// Long reads wait in the order of their deadlines, and not for ever.
#include "store/request/read_lane.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <latch>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/engine/read_attempt.h"
#include "common/env/thread_scheduler.h"
#include "common/errors/region_error.h"
#include "store/request/read_pool.h"
#include "tikv/errorpb.pb.h"

namespace flotilla::store {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

// Its answer grows by `bytes` with each of its steps.
class SteppingJob final : public RangeJob {
 public:
  SteppingJob(int steps, uint64_t bytes, uint64_t* total)
      : steps_(steps), bytes_(bytes), total_(total) {}
  ~SteppingJob() override { *total_ -= held_; }
  absl::Status Step(engine::Budget&) override {
    held_ += bytes_;
    *total_ += bytes_;
    return --steps_ > 0 ? engine::Paused() : absl::OkStatus();
  }
  uint64_t held_bytes() const override { return held_; }

 private:
  int steps_;
  const uint64_t bytes_;
  uint64_t held_ = 0;
  uint64_t* const total_;
};

struct Stages final : env::Scheduler {
  struct Bell final : env::Waker {
    Bell(Stages* of, size_t at) : stages(of), index(at) {}
    void Wake() override { stages->woken.push_back(index); }
    Stages* const stages;
    const size_t index;
  };

  env::Waker* Add(env::Stage* stage) override {
    all.push_back(stage);
    return &bells.emplace_back(this, all.size() - 1);
  }
  void Start() override {}
  void Stop() override {}
  std::vector<env::Stage*> all;
  std::deque<Bell> bells;
  std::vector<size_t> woken;
};

class ReadLaneTest : public ::testing::Test {
 protected:
  ReadLaneTest() { lane_.AddStages(stages_); }

  bool Turn() { return stages_.all[0]->RunOnce(); }
  void Run(const std::string& name, env::Duration allowed, int steps = 0, uint64_t bytes = 0) {
    auto job = steps == 0 ? nullptr : std::make_unique<SteppingJob>(steps, bytes, &held_bytes_);
    lane_.Run(clock_.Now() + allowed, std::move(job), [this, name](const absl::Status& status) {
      log_.push_back(name + " " + std::string(absl::StatusCodeToString(status.code())));
    });
  }
  void RunAll() {
    while (Turn()) {
    }
  }

  env::ManualClock clock_;
  metrics::Registry metrics_;
  rpc::InFlight in_flight_{{.requests = 10, .bytes = 1000}, &metrics_};
  std::vector<std::string> log_;
  uint64_t held_bytes_ = 0;
  Stages stages_;
  ReadLane lane_{&clock_, &in_flight_, {}};
};

TEST_F(ReadLaneTest, TheSoonestDeadlineIsServedFirst) {
  Run("late", seconds(60));
  Run("soon", seconds(1));
  Run("second of soon", seconds(1));
  EXPECT_TRUE(Turn());
  // A read that arrives later with an earlier deadline runs before the queued ones.
  Run("sooner", std::chrono::milliseconds(1));
  RunAll();
  EXPECT_EQ(log_,
            (std::vector<std::string>{"soon OK", "sooner OK", "second of soon OK", "late OK"}));
}

TEST_F(ReadLaneTest, BackgroundWorkGetsAThirdOfTheTimeWhileClientsSuffer) {
  bool are_well = true;
  int questions = 0;
  const auto ask = [&] {
    ++questions;
    return are_well;
  };
  ReadLane lane(&clock_, &in_flight_, {.are_clients_well = ask});
  Stages workers;
  lane.AddStages(workers);
  // Returns the share of the time in which it has worked.
  const auto work = [&](int jobs) {
    constexpr std::chrono::milliseconds kJob(10);
    const env::Instant start = clock_.Now();
    for (int i = 0; i < jobs; ++i) {
      lane.Run(env::Instant::max(), nullptr, [&](const absl::Status&) { clock_.Advance(kJob); });
      while (!workers.all[0]->RunOnce()) {
        clock_.Advance(workers.all[0]->next_deadline().value() - clock_.Now());
      }
    }
    return env::Seconds(jobs * kJob) / env::Seconds(clock_.Now() - start);
  };
  clock_.Advance(seconds(10));
  EXPECT_EQ(work(10), 1);
  EXPECT_EQ(questions, 0) << "short work must not keep ClientLatency from learning";
  EXPECT_EQ(work(200), 1);
  are_well = false;
  work(200);
  EXPECT_NEAR(work(200), 1.0 / 3, 0.01);
  are_well = true;
  work(200);
  EXPECT_EQ(work(200), 1);
}

TEST_F(ReadLaneTest, ManyCoresBuildNoMoreLargeAnswersAtOnceThanMemoryAllows) {
  ReadLane lane(&clock_, &in_flight_, {.cores = 4, .threads = 4, .large_waits = 2});
  Stages workers;
  lane.AddStages(workers);
  size_t running = 0, most = 0;
  const auto answer = [&](const absl::Status&) {
    most = std::max(most, ++running);
    while (running < workers.all.size() && workers.all[running]->RunOnce()) {
    }
    --running;
  };
  for (int i = 0; i < 8; ++i) {
    lane.Run(env::Instant::max(), std::make_unique<SteppingJob>(2, 5 << 20, &held_bytes_), answer);
  }
  while (workers.all[0]->RunOnce()) {
  }
  EXPECT_EQ(lane.load().unfinished, 0U);
  EXPECT_LE(most, 2U);
}

TEST_F(ReadLaneTest, WhatWaitedPastItsDeadlineIsNotServed) {
  Run("a", seconds(1));
  Run("b", seconds(3));
  EXPECT_EQ(lane_.load().waiting, 2u);
  clock_.Advance(seconds(2));
  RunAll();
  EXPECT_EQ(lane_.wait_seconds().Collect().histogram.sample_sum, 2);
  EXPECT_EQ(log_, (std::vector<std::string>{"a DEADLINE_EXCEEDED", "b OK"}));
}

TEST_F(ReadLaneTest, AShortReadPassesLongOnes) {
  for (int i = 0; i < 4; ++i) Run("large", seconds(1), 400, 512 << 10);
  Run("checksum", seconds(1), 1000);
  for (int i = 0; i < 100; ++i) Turn();
  Run("short", seconds(9), 3, 1000);
  for (int i = 0; i < 12; ++i) Turn();
  EXPECT_EQ(log_, std::vector<std::string>{"short OK"});
  RunAll();
  EXPECT_EQ(log_.size(), 6u);
}

TEST_F(ReadLaneTest, OnlyOneAnswerAtATimeGrowsLarge) {
  constexpr uint64_t kStepBytes = 1 << 20;
  for (int i = 0; i < 300; ++i) Run("large", seconds(1), 200, kStepBytes);
  uint64_t peak = 0;
  while (Turn()) peak = std::max(peak, held_bytes_);
  EXPECT_EQ(log_.size(), 300u);
  EXPECT_GE(std::ranges::count(log_, "large OK"), ptrdiff_t{ReadLane::kMaxLong});
  EXPECT_LE(peak, 200 * kStepBytes + (ReadQueue::kMaxBegun + ReadLane::kMaxLong) *
                                         (kLargeAnswerBytes + kStepBytes));
}

TEST_F(ReadLaneTest, LargeReadsThatCannotGoOnBlockNoShortOneAndEndAtTheirDeadlines) {
  in_flight_.AddAnswer(900);
  Run("first", seconds(60), 100, 1 << 20);
  RunAll();
  for (size_t i = 0; i < ReadLane::kMaxLong; ++i) Run("large", seconds(1), 100, 1 << 20);
  RunAll();
  Run("short", seconds(9), 3, 1);
  RunAll();
  EXPECT_EQ(log_, (std::vector<std::string>{"large RESOURCE_EXHAUSTED", "short OK"}));
  clock_.Advance(seconds(2));
  RunAll();
  EXPECT_EQ(std::ranges::count(log_, "large DEADLINE_EXCEEDED"), ptrdiff_t{ReadLane::kMaxLong - 1});
}

TEST_F(ReadLaneTest, UnderOverloadMostLongReadsStillEndInTime) {
  // Together they need 30 s.
  for (int i = 0; i < 60; ++i) Run("sum", seconds(20), 500);
  while (Turn()) clock_.Advance(std::chrono::milliseconds(1));
  EXPECT_GE(std::ranges::count(log_, "sum OK"), 35);
}

TEST_F(ReadLaneTest, ALargeAnswerWaitsForThoseThatAreBeingSent) {
  in_flight_.AddAnswer(900);
  Run("large", seconds(1), 100, 1 << 20);
  Run("small", seconds(1), 100, 1);
  RunAll();
  EXPECT_EQ(log_, std::vector<std::string>{"small OK"});
  EXPECT_TRUE(stages_.all[0]->next_deadline().has_value());
  in_flight_.Leave(0, 900, 900);
  RunAll();
  EXPECT_EQ(log_.back(), "large OK");
  EXPECT_FALSE(stages_.all[0]->next_deadline().has_value());
}

TEST_F(ReadLaneTest, ALargeAnswerDoesNotWaitForRequests) {
  in_flight_.Grow(1, 2000);
  Run("large", seconds(1), 100, 1 << 20);
  RunAll();
  EXPECT_EQ(log_, std::vector<std::string>{"large OK"});
}

TEST_F(ReadLaneTest, ShortReadsShareATurnBesideALongOne) {
  Run("long", seconds(9), 1000);
  for (int i = 0; i < 100; ++i) Turn();
  for (int i = 0; i < 300; ++i) Run("short", seconds(1), 1);
  for (int i = 0; i < 320; ++i) Turn();
  EXPECT_EQ(log_.size(), 300u);
  for (int i = 0; i < 895; ++i) Turn();
  EXPECT_EQ(log_.back(), "long OK") << "it has had turns meanwhile";
}

TEST_F(ReadLaneTest, AReadEndsAtItsDeadlineAlsoAfterItHasBegun) {
  Run("a", seconds(1), 1000, 1);
  EXPECT_TRUE(Turn());
  clock_.Advance(seconds(2));
  EXPECT_TRUE(Turn());
  EXPECT_EQ(log_, std::vector<std::string>{"a DEADLINE_EXCEEDED"});
  EXPECT_EQ(held_bytes_, 0u);
}

TEST_F(ReadLaneTest, TooManyAreRefusedAndRoomComesBack) {
  for (size_t i = 0; i < ReadLane::kMaxWaiting; ++i) Run("read", seconds(1));
  EXPECT_TRUE(log_.empty());
  absl::Status refused;
  lane_.Run(clock_.Now() + seconds(1), nullptr,
            [&](absl::Status status) { refused = std::move(status); });
  errorpb::Error error;
  ASSERT_TRUE(errors::ToRegionError(refused, &error));
  EXPECT_TRUE(error.has_server_is_busy());
  EXPECT_TRUE(Turn());
  Run("next", seconds(9));
  RunAll();
  EXPECT_EQ(log_.size(), ReadLane::kMaxWaiting + 1);
  EXPECT_EQ(log_.back(), "next OK");
}

TEST_F(ReadLaneTest, NothingIsReadWhileAnswersTakeTooMuch) {
  in_flight_.AddAnswer(1001);
  Run("a", seconds(1));
  RunAll();
  in_flight_.Leave(0, 1001, 1001);
  Run("b", seconds(1));
  RunAll();
  EXPECT_EQ(log_, (std::vector<std::string>{"a RESOURCE_EXHAUSTED", "b OK"}));
}

TEST_F(ReadLaneTest, AStoppedLaneFailsWhatWaitsAndWhatComes) {
  Run("begun", seconds(1), 10);
  Turn();
  Run("new", seconds(1));
  lane_.Stop();
  Run("late", seconds(1));
  EXPECT_EQ(log_,
            (std::vector<std::string>{"new UNAVAILABLE", "begun UNAVAILABLE", "late UNAVAILABLE"}));
}

// A job runs the other workers from within its step, as their threads would run meanwhile.
class OverlapTest : public ReadLaneTest {
 protected:
  // Queues ten reads on one core and four threads; returns how many were under way at once.
  int MostAtOnce(bool waits, bool is_large = false) {
    ReadLane lane(&clock_, &in_flight_, {.cores = 1, .threads = 4, .large_waits = 2});
    Stages workers;
    lane.AddStages(workers);
    size_t running = 0, most = 0, ended = 0;
    const auto read = [&] {
      most = std::max(most, ++running);
      std::optional<engine::DiskWait> wait;
      if (waits) wait.emplace(is_large);
      if (running < workers.all.size()) workers.all[running]->RunOnce();
      --running;
      return absl::OkStatus();
    };
    for (int i = 0; i < 10; ++i) {
      lane.Run(clock_.Now() + seconds(1), ReadKeys(nullptr, /*is_heavy=*/false, read),
               [&](const absl::Status& status) { ended += status.ok() ? 1 : 0; });
    }
    while (workers.all[0]->RunOnce()) {
    }
    EXPECT_EQ(ended, 10u);
    EXPECT_EQ(lane.load().on_disk + lane.load().unfinished, 0u);
    return static_cast<int>(most);
  }
};

TEST_F(OverlapTest, OnlyAsManyComputeAsThereAreCores) { EXPECT_EQ(MostAtOnce(false), 1); }
TEST_F(OverlapTest, AReadThatWaitsForTheDiskLeavesItsCore) { EXPECT_EQ(MostAtOnce(true), 4); }
TEST_F(OverlapTest, FewWaitForLargeValuesAtOnce) { EXPECT_EQ(MostAtOnce(true, true), 3); }

TEST_F(ReadLaneTest, OneThreadStartsManyReadsOfTheDiskBeforeItWaitsForOne) {
  using engine::ReadAttempt;
  ReadLane lane(&clock_, &in_flight_, {.has_only_keys = true});
  Stages workers;
  lane.AddStages(workers);
  // A read that has only started is an "s", and one that may wait a "w".
  const auto order_of = [&](size_t reads, bool is_heavy) {
    std::string order;
    const auto read = [&order] {
      order += ReadAttempt::MayUseDisk() ? 'w' : 's';
      return ReadAttempt::MayUseDisk() ? absl::OkStatus() : ReadAttempt::OnMiss();
    };
    for (size_t i = 0; i < reads; ++i) {
      lane.Run(clock_.Now() + seconds(1), ReadKeys(nullptr, is_heavy, read),
               [](const absl::Status& status) { EXPECT_TRUE(status.ok()) << status; });
    }
    while (workers.all[0]->RunOnce()) {
    }
    return order;
  };
  constexpr size_t kDepth = ReadQueue::kMaxBegun;
  EXPECT_EQ(order_of(kDepth + 2, false),
            std::string(kDepth, 's') + "wsws" + std::string(kDepth, 'w'));
  EXPECT_EQ(order_of(1, false), "sw");
  EXPECT_EQ(order_of(2, true), "ww");
}

// Records how many answers each wake-up of the client's thread finds.
class AnswersTest : public ReadLaneTest {
 protected:
  AnswersTest() { keys_.AddStages(workers_); }

  void Get(std::function<absl::Status()> read) {
    keys_.Run(env::Instant::max(), ReadKeys(nullptr, /*is_heavy=*/false, std::move(read)),
              [this](const absl::Status& status) {
                EXPECT_TRUE(status.ok()) << status;
                if (answers_++ > 0) return;
                gates_.responses.Pass([this] { batches_.push_back(std::exchange(answers_, 0)); });
              });
  }
  void GetValues(size_t count, uint64_t bytes) {
    for (size_t i = 0; i < count; ++i) Get([bytes] { return engine::ReadAttempt::Spend(bytes); });
  }
  void Work(size_t worker = 0) {
    while (workers_.all[worker]->RunOnce()) {
    }
  }

  env::BatchGates gates_;
  size_t answers_ = 0;
  std::vector<size_t> batches_;
  Stages workers_;
  ReadLane keys_{&clock_, &in_flight_, {.threads = 2, .has_only_keys = true, .gates = &gates_}};
};

TEST_F(AnswersTest, SmallOnesLeaveTogetherAndTheLastDoNotWait) {
  GetValues(2 * ReadLane::kMaxAnswers + 1, 100);
  Work();
  EXPECT_THAT(batches_, testing::ElementsAre(ReadLane::kMaxAnswers, ReadLane::kMaxAnswers, 1));
  EXPECT_EQ(keys_.load().unfinished, 0u);
}

TEST_F(AnswersTest, ALargeOneLeavesAtOnceAndTakesTheOthersAlong) {
  GetValues(3, 100);
  GetValues(2, 100'000);
  Work();
  EXPECT_THAT(batches_, testing::ElementsAre(3, 1, 1));
}

TEST_F(AnswersTest, TheyLeaveWhileTheirThreadWaitsForTheDisk) {
  GetValues(3, 100);
  Get([this] {
    if (!engine::ReadAttempt::MayUseDisk()) return engine::ReadAttempt::OnMiss();
    const engine::DiskWait wait(/*is_large=*/false);
    EXPECT_EQ(workers_.woken, (std::vector<size_t>{0, 1}));
    Work(1);
    EXPECT_THAT(batches_, testing::ElementsAre(3));
    return absl::OkStatus();
  });
  Work();
  EXPECT_THAT(batches_, testing::ElementsAre(3, 1));
}

TEST_F(AnswersTest, TheyLeaveWhenTheStoreStops) {
  GetValues(2, 100);
  for (int turn = 0; turn < 2; ++turn) workers_.all[0]->RunOnce();
  keys_.Stop();
  EXPECT_THAT(batches_, testing::ElementsAre(2));
}

TEST_F(ReadLaneTest, ThreadsServeOtherReadsWhileSomeHang) {
  constexpr int kHung = 7;
  constexpr int kOthers = 2000;
  ReadPool pool({.keys = {1, kHung + 1}, .scans = {}, .plans = {}}, &clock_, &in_flight_,
                &metrics_);
  env::ThreadScheduler threads(&clock_);
  pool.AddStages(threads);
  threads.Start();
  std::latch hanging(kHung), disk(1), hung_ended(kHung), others_ended(kOthers);
  const auto run = [&](std::function<void()> read, std::latch* ended) {
    pool.keys()->Run(env::Instant::max(), nullptr, [read, ended](const absl::Status& status) {
      EXPECT_TRUE(status.ok()) << status;
      read();
      ended->count_down();
    });
  };
  const auto hang = [&] {
    const engine::DiskWait wait(/*is_large=*/false);
    hanging.count_down();
    disk.wait();
  };
  for (int i = 0; i < kHung; ++i) run(hang, &hung_ended);
  hanging.wait();
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_store_disk_reads_in_flight 7"));
  for (int i = 0; i < kOthers; ++i) run([] {}, &others_ended);
  others_ended.wait();
  disk.count_down();
  hung_ended.wait();
  threads.Stop();
}

}  // namespace
}  // namespace flotilla::store
