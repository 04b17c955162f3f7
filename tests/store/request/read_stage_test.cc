// Long reads wait in the order of their deadlines, and not for ever.
#include "store/request/read_stage.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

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
  env::Waker* Add(env::Stage* stage) override {
    all.push_back(stage);
    return nullptr;
  }
  void Start() override {}
  void Stop() override {}
  std::vector<env::Stage*> all;
};

class ReadStageTest : public ::testing::Test {
 protected:
  void Run(const std::string& name, env::Duration allowed, int steps = 0, uint64_t bytes = 0) {
    auto job = steps == 0 ? nullptr : std::make_unique<SteppingJob>(steps, bytes, &held_bytes_);
    stage_.Run(clock_.Now() + allowed, std::move(job), [this, name](const absl::Status& status) {
      log_.push_back(name + " " + std::string(absl::StatusCodeToString(status.code())));
    });
  }
  void RunAll() {
    while (stage_.RunOnce()) {
    }
  }

  env::ManualClock clock_;
  metrics::Registry metrics_;
  rpc::InFlight in_flight_{{.requests = 10, .bytes = 1000}, &metrics_};
  std::vector<std::string> log_;
  uint64_t held_bytes_ = 0;
  ReadStage stage_{&clock_, &in_flight_, {}, &metrics_};
};

TEST_F(ReadStageTest, TheSoonestDeadlineIsServedFirst) {
  Run("late", seconds(60));
  Run("soon", seconds(1));
  Run("second of soon", seconds(1));
  EXPECT_TRUE(stage_.RunOnce());
  // Whoever comes meanwhile need not wait for all the others.
  Run("sooner", std::chrono::milliseconds(1));
  RunAll();
  EXPECT_EQ(log_,
            (std::vector<std::string>{"soon OK", "sooner OK", "second of soon OK", "late OK"}));
}

TEST_F(ReadStageTest, WhatWaitedPastItsDeadlineIsNotServed) {
  Run("a", seconds(1));
  Run("b", seconds(3));
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_store_reads_waiting 2"));
  clock_.Advance(seconds(2));
  RunAll();
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_store_read_wait_seconds_sum 2"));
  EXPECT_EQ(log_, (std::vector<std::string>{"a DEADLINE_EXCEEDED", "b OK"}));
}

TEST_F(ReadStageTest, AShortReadPassesLongOnes) {
  for (int i = 0; i < 4; ++i) Run("large", seconds(1), 400, 512 << 10);
  Run("checksum", seconds(1), 1000);
  for (int i = 0; i < 100; ++i) stage_.RunOnce();
  Run("short", seconds(9), 3, 1000);
  for (int i = 0; i < 5; ++i) stage_.RunOnce();
  EXPECT_EQ(log_, std::vector<std::string>{"short OK"});
  RunAll();
  EXPECT_EQ(log_.size(), 6u);
}

TEST_F(ReadStageTest, OnlyOneAnswerAtATimeGrowsLarge) {
  constexpr uint64_t kStepBytes = 1 << 20;
  for (int i = 0; i < 300; ++i) Run("large", seconds(1), 200, kStepBytes);
  uint64_t peak = 0;
  while (stage_.RunOnce()) peak = std::max(peak, held_bytes_);
  EXPECT_EQ(log_.size(), 300u);
  EXPECT_GE(std::ranges::count(log_, "large OK"), ptrdiff_t{ReadStage::kMaxLong});
  EXPECT_LE(peak, 200 * kStepBytes + (ReadStage::kMaxBegun + ReadStage::kMaxLong) *
                                         (ReadStage::kLargeAnswerBytes + kStepBytes));
}

TEST_F(ReadStageTest, LargeReadsThatCannotGoOnBlockNoShortOneAndEndAtTheirDeadlines) {
  in_flight_.Grow(1, 900);
  Run("first", seconds(60), 100, 1 << 20);
  RunAll();
  for (size_t i = 0; i < ReadStage::kMaxLong; ++i) Run("large", seconds(1), 100, 1 << 20);
  RunAll();
  Run("short", seconds(9), 3, 1);
  RunAll();
  EXPECT_EQ(log_, (std::vector<std::string>{"large RESOURCE_EXHAUSTED", "short OK"}));
  clock_.Advance(seconds(2));
  RunAll();
  EXPECT_EQ(std::ranges::count(log_, "large DEADLINE_EXCEEDED"),
            ptrdiff_t{ReadStage::kMaxLong - 1});
}

TEST_F(ReadStageTest, UnderOverloadMostLongReadsStillEndInTime) {
  // Together they need 30 s.
  for (int i = 0; i < 60; ++i) Run("sum", seconds(20), 500);
  while (stage_.RunOnce()) clock_.Advance(std::chrono::milliseconds(1));
  EXPECT_GE(std::ranges::count(log_, "sum OK"), 35);
}

TEST_F(ReadStageTest, ALargeAnswerWaitsForThoseThatAreBeingSent) {
  in_flight_.Grow(1, 900);
  Run("large", seconds(1), 100, 1 << 20);
  Run("small", seconds(1), 100, 1);
  RunAll();
  EXPECT_EQ(log_, std::vector<std::string>{"small OK"});
  EXPECT_TRUE(stage_.next_deadline().has_value());
  in_flight_.Leave(1, 900);
  RunAll();
  EXPECT_EQ(log_.back(), "large OK");
  EXPECT_FALSE(stage_.next_deadline().has_value());
}

TEST_F(ReadStageTest, AnotherStageHandsALargeAnswerOver) {
  Stages stages;
  stage_.AddStages(stages);
  Run("first", seconds(1), 10, 1 << 20);
  Run("second", seconds(1), 10, 1 << 20);
  Run("small", seconds(1), 100, 1);
  RunAll();
  EXPECT_EQ(log_, std::vector<std::string>{"small OK"});
  stages.all.back()->RunOnce();
  EXPECT_EQ(log_.size(), 2u) << "the second has waited for the first";
  RunAll();
  stages.all.back()->RunOnce();
  EXPECT_EQ(log_.back(), "second OK");
}

TEST_F(ReadStageTest, AReadEndsAtItsDeadlineAlsoAfterItHasBegun) {
  Run("a", seconds(1), 1000, 1);
  EXPECT_TRUE(stage_.RunOnce());
  clock_.Advance(seconds(2));
  EXPECT_FALSE(stage_.RunOnce());
  EXPECT_EQ(log_, std::vector<std::string>{"a DEADLINE_EXCEEDED"});
  EXPECT_EQ(held_bytes_, 0u);
}

TEST_F(ReadStageTest, TooManyAreRefusedAndRoomComesBack) {
  for (size_t i = 0; i < ReadStage::kMaxWaiting; ++i) Run("read", seconds(1));
  EXPECT_TRUE(log_.empty());
  absl::Status refused;
  stage_.Run(clock_.Now() + seconds(1), nullptr,
             [&](absl::Status status) { refused = std::move(status); });
  errorpb::Error error;
  ASSERT_TRUE(errors::ToRegionError(refused, &error));
  EXPECT_TRUE(error.has_server_is_busy());
  EXPECT_TRUE(stage_.RunOnce());
  Run("next", seconds(9));
  RunAll();
  EXPECT_EQ(log_.size(), ReadStage::kMaxWaiting + 1);
  EXPECT_EQ(log_.back(), "next OK");
}

TEST_F(ReadStageTest, NothingIsReadWhileAnswersTakeTooMuch) {
  in_flight_.Grow(1, 1001);
  Run("a", seconds(1));
  RunAll();
  in_flight_.Leave(1, 1001);
  Run("b", seconds(1));
  RunAll();
  EXPECT_EQ(log_, (std::vector<std::string>{"a RESOURCE_EXHAUSTED", "b OK"}));
}

TEST_F(ReadStageTest, APoolGivesAReadToTheStageThatHasTheFewest) {
  auto pool = std::make_unique<ReadPool>(ReadPool::Parts{&clock_, &in_flight_, &metrics_, 2});
  Stages stages;
  pool->AddStages(stages);
  ASSERT_EQ(stages.all.size(), 2u);
  EXPECT_EQ(stages.all[1]->name(), "plans-1");
  const auto run = [&](const std::string& name) {
    pool->Run(clock_.Now() + seconds(1), std::make_unique<SteppingJob>(3, 1, &held_bytes_),
              [this, name](const absl::Status& status) {
                log_.push_back(status.ok() ? name : name + " failed");
              });
  };
  run("a");
  for (const std::string name : {"b", "c"}) {
    run(name);
    EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_store_plans 2"));
    while (stages.all[1]->RunOnce()) {
    }
  }
  EXPECT_EQ(log_, (std::vector<std::string>{"b", "c"}));
  pool.reset();
  EXPECT_EQ(log_.back(), "a failed");
}

}  // namespace
}  // namespace flotilla::store
