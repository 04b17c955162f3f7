// Processes of this machine, as `flotilla up` and `down` need them. Tests replace it.
#ifndef FLOTILLA_CLIENT_CLI_LOCAL_PROCESS_CONTROL_H_
#define FLOTILLA_CLIENT_CLI_LOCAL_PROCESS_CONTROL_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/env/clock.h"

namespace flotilla::cli {

struct RunningProcess {
  int pid = 0;
  std::vector<std::string> arguments;  // The first one is the program.
  std::string directory;               // That it runs in; empty: it cannot be read.
};

struct TerminalSize {
  int rows = 24;
  int columns = 80;
};

// Not thread-safe.
class ProcessControl {
 public:
  virtual ~ProcessControl() = default;
  // Starts a process in a session of its own, so that a terminal's Ctrl-C does not reach it; input
  // from nowhere, output and errors appended to `log_file`. Returns its pid.
  virtual absl::StatusOr<int> Spawn(const std::vector<std::string>& arguments,
                                    const std::string& log_file) = 0;
  // False once it has ended; a child is reaped then.
  virtual bool IsAlive(int pid) = 0;
  // Signal 0 only asks. False when this user may not signal the process.
  virtual bool Signal(int pid, int signal_number) = 0;
  // The name of the user that a process belongs to, or a number that has none.
  virtual std::string UserOf(int pid) = 0;
  // Returns this machine's processes whose program has this base name.
  virtual std::vector<RunningProcess> FindByProgram(const std::string& base_name) = 0;
  virtual bool IsPortFree(int port) = 0;
  // The path of the program `base_name`: beside this one, or on PATH. The error names both places.
  virtual absl::StatusOr<std::string> FindProgram(const std::string& base_name) = 0;
  // Sleeps for `wait`. True if SIGINT or SIGTERM arrived since CatchInterrupts; the first one ends
  // the wait.
  virtual bool Pause(env::Duration wait) = 0;
  // From now on these signals end Pause and not the process. On the main thread.
  virtual void CatchInterrupts() = 0;
  // From now on no thread waits for a log line. Once, after CatchInterrupts.
  virtual void QueueLogLines() {}
  // Returns the current size of the terminal at standard output, which can change at any time.
  virtual TerminalSize SizeOfTerminal() = 0;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_LOCAL_PROCESS_CONTROL_H_
