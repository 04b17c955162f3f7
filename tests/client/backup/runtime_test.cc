#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <vector>

#include "client/backup/thread_runtime.h"

namespace flotilla::backup {
namespace {

class BackupRuntimeTest : public ::testing::Test {
 protected:
  // Each step is offloaded once. The one with the number `failing` then fails.
  absl::Status RunSteps(size_t count, size_t width, size_t failing, const Tick& tick = nullptr) {
    const std::function<StatusTask(size_t)> step = [&](size_t number) -> StatusTask {
      begun_.push_back(number);
      most_running_ = std::max(most_running_, ++running_);
      const bool fails = co_await runtime_.Offload([&] { return number == failing; });
      --running_;
      co_return fails ? absl::DataLossError("") : absl::OkStatus();
    };
    return runtime_.Run(runtime_.ForEach(count, width, step), tick);
  }

  env::SystemClock clock_;
  ThreadRuntime runtime_{&clock_, /*threads=*/3};
  std::vector<size_t> begun_;
  int running_ = 0;
  int most_running_ = 0;
};

TEST_F(BackupRuntimeTest, EachStepRunsOnceAndNoMoreThanTheWidthAtATime) {
  EXPECT_EQ(RunSteps(0, 2, SIZE_MAX), absl::OkStatus());
  EXPECT_EQ(RunSteps(5, 2, SIZE_MAX), absl::OkStatus());
  EXPECT_THAT(begun_, ::testing::ElementsAre(0, 1, 2, 3, 4));
  EXPECT_EQ(most_running_, 2);
}

TEST_F(BackupRuntimeTest, AFailureIsReturnedWhenNoStepRunsAnyMore) {
  EXPECT_TRUE(absl::IsDataLoss(RunSteps(SIZE_MAX, 8, /*failing=*/20)));
  EXPECT_EQ(running_, 0);
}

TEST_F(BackupRuntimeTest, AnErrorOfTheTickCancelsTheRemainingSteps) {
  const Tick interrupt = [] { return absl::CancelledError("interrupted"); };
  EXPECT_EQ(RunSteps(100, 4, SIZE_MAX, interrupt), interrupt());
  EXPECT_EQ(begun_.size(), 4u);
  EXPECT_EQ(running_, 0);
}

}  // namespace
}  // namespace flotilla::backup
