#include "tests/cluster/chaos/pacer.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>

#include "client/cli/local/posix_processes.h"
#include "common/env/clock.h"
#include "tests/cluster/process_usage.h"
#include "tests/support/await.h"

namespace flotilla::chaos {
namespace {

using cluster_test::CpuTimeOf;
using cluster_test::IsStopped;
using std::chrono::milliseconds;
using std::chrono::seconds;

// With a process that would always run.
class PacerTest : public ::testing::Test {
 protected:
  void SetUp() override { StartProcess(); }
  void TearDown() override { EndProcess(); }

  void StartProcess() {
    const auto pid =
        cli::PosixProcesses().Spawn({"/bin/sh", "-c", "while :; do :; done"}, "/dev/null");
    ASSERT_TRUE(pid.ok()) << pid.status();
    pid_ = *pid;
    ASSERT_TRUE(pacer_.Follow(pid_).ok());
  }
  void EndProcess() {
    if (pid_ == 0) return;
    kill(pid_, SIGKILL);
    EXPECT_EQ(waitpid(pid_, nullptr, 0), pid_);
    pid_ = 0;
  }
  // Of a core, over the next `time`.
  double ShareOfACore(milliseconds time) {
    const env::SystemClock clock;
    const env::Instant start = clock.Now();
    const auto before = CpuTimeOf(pid_);
    EXPECT_FALSE(Await(time, [] { return false; }));
    return std::chrono::duration<double>(CpuTimeOf(pid_) - before) /
           std::chrono::duration<double>(clock.Now() - start);
  }
  bool GetsCpu() {
    const auto before = CpuTimeOf(pid_);
    return Await(seconds(60), [&] { return CpuTimeOf(pid_) >= before + milliseconds(200); });
  }

  Pacer pacer_;
  int pid_ = 0;
};

TEST_F(PacerTest, AStarvedProcessGetsLittleAndAFedOneRuns) {
  ASSERT_TRUE(GetsCpu());
  pacer_.Starve(5);
  ASSERT_TRUE(Await(seconds(10), [this] { return IsStopped(pid_); }));
  EXPECT_LT(ShareOfACore(seconds(2)), 0.25);
  // A little it does get.
  EXPECT_TRUE(GetsCpu());
  pacer_.Feed();
  EXPECT_TRUE(GetsCpu());
  EXPECT_FALSE(IsStopped(pid_));
}

TEST_F(PacerTest, WhoIsPausedStaysPausedWhenItIsStarvedAndFed) {
  pacer_.Pause();
  ASSERT_TRUE(Await(seconds(10), [this] { return IsStopped(pid_); }));
  const auto before = CpuTimeOf(pid_);
  pacer_.Starve(50);
  EXPECT_FALSE(Await(milliseconds(500), [this] { return !IsStopped(pid_); }));
  pacer_.Feed();
  EXPECT_TRUE(IsStopped(pid_));
  EXPECT_EQ(CpuTimeOf(pid_), before);
  pacer_.Continue();
  EXPECT_TRUE(GetsCpu());
}

TEST_F(PacerTest, WhoeverIsStartedMeanwhileIsStarvedToo) {
  pacer_.Starve(5);
  EndProcess();
  StartProcess();
  EXPECT_TRUE(Await(seconds(10), [this] { return IsStopped(pid_); }));
  pacer_.Feed();
  EXPECT_TRUE(GetsCpu());
}

}  // namespace
}  // namespace flotilla::chaos
