// How a process ends that cannot trust its disk any more: a write or sync of what it promises has
// failed, its data do not match their checksums, or another process runs with a copy of them.
//
// The assembly brings one: production's ends the process, the simulator's kills the simulated one.
#ifndef FLOTILLA_COMMON_ENV_FAIL_STOP_H_
#define FLOTILLA_COMMON_ENV_FAIL_STOP_H_

#include <cstdlib>
#include <string>

#include "absl/status/status.h"
#include "common/base/mutex.h"

namespace flotilla::env {

// Thread-safe.
class FailStop {
 public:
  virtual ~FailStop() = default;
  // `why` names what failed, and its file or region. Nothing that the process does from now on may
  // be visible outside: in production this does not return. In the simulator it does; the caller
  // then returns without reporting success, and no stage of the process runs again. When a read
  // found damage, it throws instead: its caller may count on an answer.
  virtual void OnDiskFailure(const absl::Status& why) = 0;
};

// Calls `fail_stop`; aborts if it is null.
void StopForDisk(FailStop* fail_stop, const absl::Status& why);

// Ends the process with kDiskFailureExitCode, and a line in the log that says why and what to do.
class ExitOnDiskFailure final : public FailStop {
 public:
  // The line names `data_dir`. `to_stderr`: the log goes elsewhere, so the line is written there as
  // well.
  ExitOnDiskFailure(std::string data_dir, bool to_stderr)
      : data_dir_(std::move(data_dir)), to_stderr_(to_stderr) {}

  [[noreturn]] void OnDiskFailure(const absl::Status& why) override;

 private:
  const std::string data_dir_;
  const bool to_stderr_;
  // Never released by the thread that ends the process, so that only one line is logged.
  Mutex mutex_;
};

// Exit codes of flotilla-store and flotilla-pd, for process managers. Besides these: 0 (stopped on
// request), 1 (temporary failure, restart it) and 2 (invalid command line or configuration file).

// The disk has stopped it (FailStop): EX_IOERR of sysexits.h.
inline constexpr int kDiskFailureExitCode = 74;
// The process was refused, and a restart fails again until the cause in the log is fixed, such as a
// store that was removed from the cluster, or a data directory of another cluster. EX_CONFIG of
// sysexits.h.
inline constexpr int kRefusedExitCode = 78;

// REQUIRES: `why` is an error.
inline int ExitCodeOf(const absl::Status& why) {
  return absl::IsFailedPrecondition(why) ? kRefusedExitCode : EXIT_FAILURE;
}

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_FAIL_STOP_H_
