// Starts other programs. A child reads from /dev/null, and blocks no signals.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENV_CHILD_PROCESS_H_
#define FLOTILLA_COMMON_ENV_CHILD_PROCESS_H_

#include <sys/types.h>
#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"

namespace flotilla::env {

struct ChildOptions {
  enum class Group { kOfParent, kOwn, kOwnSession };
  static constexpr int kDiscard = -1;

  // The descriptors that become its standard output and error.
  int output = kDiscard;
  int errors = STDERR_FILENO;
  Group group = Group::kOfParent;
  // A server's child must keep neither its ports nor the lock of its data directory.
  bool closes_other_files = false;
  // Otherwise it ignores the signals that this process ignores.
  bool resets_signals = false;
};

// The first argument is the program's path. The caller waits for the child. An error has the
// system's message, and is NotFound if there is no such program.
absl::StatusOr<pid_t> StartChild(std::vector<std::string> arguments, const ChildOptions& options);

struct CommandOptions {
  std::chrono::seconds time_limit{};
  size_t max_output_bytes = 0;
  bool closes_other_files = false;
};

// Runs `command` with a shell, and returns its standard output. Unavailable: it has failed or taken
// too long. InvalidArgument: it prints too much. Cancelled: `must_stop` has returned true. No
// error contains the command or its output, which may be secret.
absl::StatusOr<std::string> RunCommand(const std::string& command, const CommandOptions& options,
                                       absl::FunctionRef<bool()> must_stop);

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_CHILD_PROCESS_H_
