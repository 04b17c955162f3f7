// Background work gives way to clients, but never stops.
#include "store/range/paced_stage.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

namespace flotilla::store {
namespace {

// Its jobs read records of 90 bytes until they are told to end.
class EndlessReader final : public PacedStage {
 public:
  EndlessReader(const Tunable<uint64_t>& max_rate, const Background& background)
      : PacedStage("endless", background, {10'000, max_rate, 10, {10, UINT64_MAX}}) {}

  int jobs = 1;
  uint64_t records = 0;
  bool suspends = false;
  int resumed = 0;
  absl::AnyInvocable<void(absl::Status) &&> resume;
  absl::Status outcome = engine::Paused();
  std::vector<absl::Status> ended;

 private:
  bool BeginJob(env::Instant) override { return std::exchange(jobs, 0) > 0; }
  absl::Status Step(engine::Budget& budget) override {
    for (; budget.Check().ok(); ++records) budget.Spend(1, 90);
    if (std::exchange(suspends, false)) resume = Suspend([this] { ++resumed; });
    return outcome;
  }
  void EndJob(const absl::Status& status) override { ended.push_back(status); }
};

class PacedStageTest : public ::testing::Test {
 protected:
  // Returns the records that were read in that time.
  double RunFor(int seconds) {
    const uint64_t before = stage_.records;
    const env::Instant end = clock_.Now() + std::chrono::seconds(seconds);
    while (clock_.Now() < end) {
      if (stage_.RunOnce()) continue;
      clock_.Advance(std::min(stage_.next_deadline().value_or(end), end) - clock_.Now());
    }
    return static_cast<double>(stage_.records - before);
  }

  env::ManualClock clock_;
  metrics::Registry metrics_;
  bool are_clients_well_ = true;
  int questions_ = 0;
  Tunable<uint64_t> max_rate_ = 100'000;
  EndlessReader stage_{max_rate_, {&clock_, &metrics_, [this] {
                                     ++questions_;
                                     return are_clients_well_;
                                   }}};
};

TEST_F(PacedStageTest, TheRateFollowsTheClientsBetweenItsBounds) {
  RunFor(10);
  EXPECT_NEAR(RunFor(10), 10'000, 100);
  are_clients_well_ = false;
  RunFor(10);
  EXPECT_NEAR(RunFor(10), 1000, 50);
  are_clients_well_ = true;
  max_rate_.Set(50'000);
  RunFor(10);
  EXPECT_NEAR(RunFor(10), 5000, 100);
  EXPECT_THAT(metrics_.ToText(),
              testing::HasSubstr("flotilla_store_background_records_total{work=\"endless\"} " +
                                 std::to_string(stage_.records)));
}

TEST_F(PacedStageTest, ShortJobsLeaveTheUsualLatencyToBeMeasured) {
  stage_.outcome = absl::OkStatus();
  for (int i = 0; i < 10; ++i) {
    stage_.jobs = 1;
    RunFor(1);
  }
  EXPECT_EQ(stage_.ended.size(), 10u);
  EXPECT_EQ(questions_, 0);
}

TEST_F(PacedStageTest, ASuspendedJobGoesOnAfterASuccessAndEndsAtAnError) {
  stage_.suspends = true;
  EXPECT_EQ(RunFor(1), 10);
  EXPECT_FALSE(stage_.next_deadline().has_value());
  stage_.suspends = true;
  std::exchange(stage_.resume, nullptr)(absl::OkStatus());
  EXPECT_EQ(RunFor(1), 10);
  EXPECT_EQ(stage_.resumed, 1);
  std::move(stage_.resume)(absl::UnavailableError("no leader"));
  EXPECT_EQ(RunFor(1), 0);
  EXPECT_EQ(stage_.resumed, 1);
  EXPECT_THAT(stage_.ended, testing::ElementsAre(absl::UnavailableError("no leader")));
}

}  // namespace
}  // namespace flotilla::store
