#include "client/sdk/executor.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/common/rpc/loopback.h"

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;

class ExecutorTest : public ::testing::Test {
 protected:
  Executor::Task Note(std::string what) {
    return [this, what] { done_ += what; };
  }
  env::ManualClock clock_;
  Executor executor_{&clock_};
  std::string done_;
};

TEST_F(ExecutorTest, RunsWhatIsDueInOrder) {
  executor_.PostAfter(milliseconds(20), Note("c"));
  executor_.PostAfter(milliseconds(10), Note("b"));
  executor_.Post(Note("a"));
  EXPECT_TRUE(executor_.RunOnce());
  EXPECT_EQ(done_, "a");
  EXPECT_FALSE(executor_.RunOnce());
  EXPECT_EQ(executor_.next_deadline(), clock_.Now() + milliseconds(10));
  clock_.Advance(milliseconds(20));
  EXPECT_TRUE(executor_.RunOnce());
  EXPECT_EQ(done_, "abc");
  EXPECT_EQ(executor_.next_deadline(), std::nullopt);
}

TEST_F(ExecutorTest, EqualTimesKeepTheOrderOfPosting) {
  for (const char* name : {"1", "2", "3", "4", "5"})
    executor_.PostAfter(milliseconds(1), Note(name));
  clock_.Advance(milliseconds(1));
  executor_.RunOnce();
  EXPECT_EQ(done_, "12345");
}

TEST_F(ExecutorTest, ATaskMayPost) {
  executor_.Post([this] { executor_.Post(Note("later")); });
  EXPECT_TRUE(executor_.RunOnce());
  EXPECT_EQ(done_, "");
  EXPECT_TRUE(executor_.RunOnce());
  EXPECT_EQ(done_, "later");
}

TEST_F(ExecutorTest, ExpireAllMakesEverythingDue) {
  executor_.PostAfter(std::chrono::hours(1), Note("x"));
  EXPECT_FALSE(executor_.RunOnce());
  executor_.ExpireAll();
  EXPECT_TRUE(executor_.RunOnce());
  EXPECT_EQ(done_, "x");
}

class ExecutorDriverTest : public ::testing::Test {
 protected:
  ExecutorDriverTest() { loop_.Start(); }
  ~ExecutorDriverTest() override { loop_.Stop(); }

  Executor::Task Note(std::string what) {
    return [this, what] {
      EXPECT_TRUE(loop_.InLoopThread());
      done_.Update([&](std::string& done) { done += what; });
    };
  }
  bool AwaitDone(const std::string& expected) {
    return done_.WaitUntil([&](const std::string& done) { return done == expected; });
  }

  env::SystemClock clock_;
  rpc::GrpcEventLoop loop_{"test", &clock_};
  Executor executor_{&clock_};
  ExecutorDriver driver_{&executor_, &loop_};
  rpc::Box<std::string> done_;
};

TEST_F(ExecutorDriverTest, EarlierTasksDoNotWaitForALaterTimer) {
  executor_.PostAfter(std::chrono::hours(1), Note("late"));
  executor_.Post(Note("a"));
  ASSERT_TRUE(AwaitDone("a"));
  executor_.PostAfter(milliseconds(5), Note("b"));
  executor_.PostAfter(milliseconds(10), [this] { executor_.Post(Note("c")); });
  EXPECT_TRUE(AwaitDone("abc"));
}

TEST_F(ExecutorDriverTest, WaitingTasksRunWhenTheLoopStops) {
  executor_.PostAfter(std::chrono::hours(1),
                      [this] { executor_.PostAfter(std::chrono::hours(1), Note("a")); });
  loop_.Stop();
  EXPECT_EQ(done_.Get(), "a");
}

}  // namespace
}  // namespace flotilla::client
