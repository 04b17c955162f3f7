#include "client/cli/local/posix_processes.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <chrono>
#include <fstream>
#include <string>
#include <thread>

#include "tests/support/await.h"

namespace flotilla::cli {
namespace {

char StateOf(int pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::string text;
  std::getline(file, text);
  const size_t name_end = text.rfind(") ");
  return name_end == text.npos ? ' ' : text[name_end + 2];
}

// As after a kill -9 while threads hold the process's ports and files.
TEST(PosixProcessesTest, AProcessIsAliveUntilItsLastThreadHasEnded) {
  const int pid = fork();
  ASSERT_GE(pid, 0);
  if (pid == 0) {
    std::thread([] { pause(); }).detach();
    syscall(SYS_exit, 0);  // Only the first thread.
  }
  EXPECT_TRUE(Await(std::chrono::seconds(20), [&] { return StateOf(pid) == 'Z'; }));
  PosixProcesses processes;
  EXPECT_TRUE(processes.IsAlive(pid));
  processes.Signal(pid, SIGKILL);
  EXPECT_TRUE(Await(std::chrono::seconds(20), [&] { return !processes.IsAlive(pid); }));
}

}  // namespace
}  // namespace flotilla::cli
