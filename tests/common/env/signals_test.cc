#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/env/process.h"
#include "tests/support/await.h"

namespace flotilla::env {
namespace {

// Runs in a child, whose signals are its own. Returns its exit code.
template <typename Body>
int InChild(Body body) {
  const int child = fork();
  if (child == 0) _exit(body());
  int status = 0;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

TEST(SignalsTest, AHangupCallsAndTheFirstOtherOneStops) {
  EXPECT_EQ(InChild([] {
              TakeSignals();
              int hangups = 0;
              kill(getpid(), SIGHUP);
              const int stopped_by = AwaitStop([&hangups] {
                if (++hangups == 1) kill(getpid(), SIGHUP);
                if (hangups == 2) kill(getpid(), SIGTERM);
              });
              return stopped_by == SIGTERM ? hangups : 100;
            }),
            2);
}

// As health checks in a container leave them behind for process 1.
TEST(SignalsTest, ChildrenThatEndLeaveNoZombie) {
  EXPECT_EQ(InChild([] {
              TakeSignals();
              const int child = fork();
              if (child == 0) _exit(0);
              return Await(std::chrono::seconds(20), [child] { return kill(child, 0) != 0; }) ? 7
                                                                                              : 8;
            }),
            7);
}

}  // namespace
}  // namespace flotilla::env
