#include "common/env/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "common/base/file_descriptor.h"
#include "common/base/status_macros.h"
#include "common/env/clock.h"

namespace flotilla::env {
namespace {

// The exit code and a line break follow it.
constexpr char kExitMark[] = "\nflotilla: exit code ";

absl::Status StartFailure(int error) {
  return {error == ENOENT ? absl::StatusCode::kNotFound : absl::StatusCode::kUnavailable,
          std::generic_category().message(error)};
}

// It does not wait for the pipe to close, because the command may have started an agent.
absl::StatusOr<std::string> ReadToExitMark(int pipe, const CommandOptions& options,
                                           absl::FunctionRef<bool()> must_stop) {
  constexpr int kStopCheckMs = 20;
  const SystemClock clock;
  const Instant end = clock.Now() + options.time_limit;
  std::string output;
  std::array<char, 1024> buffer{};
  while (output.size() <= options.max_output_bytes) {
    if (must_stop()) return absl::CancelledError("interrupted");
    if (clock.Now() >= end) {
      return absl::UnavailableError(
          absl::StrCat("it has not ended within ", options.time_limit.count(), " s"));
    }
    pollfd ready{pipe, POLLIN, 0};
    if (poll(&ready, 1, kStopCheckMs) <= 0) continue;
    const ssize_t count = read(pipe, buffer.data(), buffer.size());
    if (count == 0) return absl::UnavailableError("it was killed");
    if (count > 0) output.append(buffer.data(), static_cast<size_t>(count));
    if (output.find(kExitMark) != output.npos && output.ends_with('\n')) return output;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("it prints more than ", options.max_output_bytes, " bytes"));
}

}  // namespace

absl::StatusOr<pid_t> StartChild(std::vector<std::string> arguments, const ChildOptions& options) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  if (options.errors != STDERR_FILENO) {
    posix_spawn_file_actions_adddup2(&actions, options.errors, STDERR_FILENO);
  }
  if (options.output == ChildOptions::kDiscard) {
    posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
  } else {
    posix_spawn_file_actions_adddup2(&actions, options.output, STDOUT_FILENO);
  }
  posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  if (options.closes_other_files)
    posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);

  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  if (options.resets_signals) sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  int16_t flags = POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF;
  if (options.group == ChildOptions::Group::kOwn) flags |= POSIX_SPAWN_SETPGROUP;
  if (options.group == ChildOptions::Group::kOwnSession) flags |= POSIX_SPAWN_SETSID;
  posix_spawnattr_setflags(&attributes, flags);

  std::vector<char*> pointers(arguments.size() + 1);
  for (size_t i = 0; i < arguments.size(); ++i) pointers[i] = arguments[i].data();
  pid_t pid = 0;
  const int error = posix_spawn(&pid, pointers[0], &actions, &attributes, pointers.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  if (error != 0) return StartFailure(error);
  return pid;
}

absl::StatusOr<std::string> RunCommand(const std::string& command, const CommandOptions& options,
                                       absl::FunctionRef<bool()> must_stop) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return StartFailure(errno);
  const FileDescriptor ours(ends[0]);
  FileDescriptor theirs(ends[1]);
  // A server ignores SIGCHLD and so gets no exit status. An outer shell prints it after the output.
  const std::string script = absl::StrCat(R"("$0" -c "$1"; printf '%s%d\n' ')", kExitMark, "' $?");
  const ChildOptions child{.output = theirs.get(),
                           .group = ChildOptions::Group::kOwn,
                           .closes_other_files = options.closes_other_files,
                           .resets_signals = true};
  const absl::StatusOr<pid_t> pid =
      StartChild({"/bin/sh", "-c", script, "/bin/sh", command}, child);
  if (!pid.ok()) return absl::UnavailableError(pid.status().message());
  theirs.Reset();
  const absl::StatusOr<std::string> output = ReadToExitMark(ours.get(), options, must_stop);
  if (!output.ok()) {
    // Under an emulator, posix_spawn may return before the shell has its own group.
    kill(*pid, SIGKILL);
    kill(-*pid, SIGKILL);
  }
  waitpid(*pid, nullptr, 0);
  RETURN_IF_ERROR(output.status());
  const size_t end = output->find(kExitMark);
  const std::string code = output->substr(end + std::strlen(kExitMark), 3);
  if (code.starts_with('0')) return output->substr(0, end);
  return absl::UnavailableError("it has ended with the exit code " +
                                code.substr(0, code.find('\n')));
}

}  // namespace flotilla::env
