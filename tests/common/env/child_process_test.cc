#include "common/env/child_process.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <chrono>
#include <string>

#include "common/base/file_descriptor.h"

namespace flotilla::env {
namespace {

constexpr CommandOptions kPatientCommand{std::chrono::minutes(5), 100};

absl::StatusOr<std::string> OutputOfCommand(const std::string& command,
                                            const CommandOptions& options = kPatientCommand) {
  return RunCommand(command, options, [] { return false; });
}

TEST(ChildProcessTest, TheExitCodeCountsAlsoWhileSigchldIsIgnored) {
  for (const sighandler_t handler : {SIG_IGN, SIG_DFL}) {
    const sighandler_t before = signal(SIGCHLD, handler);
    EXPECT_EQ(OutputOfCommand("cat; printf 'a\\nb'").value(), "a\nb");
    EXPECT_EQ(OutputOfCommand("echo secret; exit 3").status(),
              absl::UnavailableError("it has ended with the exit code 3"));
    signal(SIGCHLD, before);
  }
}

TEST(ChildProcessTest, AnEndlessCommandIsKilled) {
  EXPECT_EQ(OutputOfCommand("yes").status(),
            absl::InvalidArgumentError("it prints more than 100 bytes"));
  EXPECT_EQ(OutputOfCommand("tail -f /dev/null", {}).status(),
            absl::UnavailableError("it has not ended within 0 s"));
  EXPECT_TRUE(absl::IsCancelled(
      RunCommand("tail -f /dev/null", kPatientCommand, [] { return true; }).status()));
}

TEST(ChildProcessTest, OtherFilesAreClosedOnRequest) {
  const FileDescriptor file(fcntl(STDERR_FILENO, F_DUPFD, 100));
  const std::string has_file = "test -L /proc/self/fd/" + std::to_string(file.get());
  CommandOptions options = kPatientCommand;
  EXPECT_TRUE(OutputOfCommand(has_file, options).ok());
  options.closes_other_files = true;
  EXPECT_FALSE(OutputOfCommand(has_file, options).ok());
}

TEST(ChildProcessTest, AMissingProgramIsNotFound) {
  EXPECT_TRUE(absl::IsNotFound(StartChild({"/no/such/program"}, {}).status()));
}

}  // namespace
}  // namespace flotilla::env
