// Settings that hold for a whole process: for our programs, not for an application that uses the
// client library.
#ifndef FLOTILLA_COMMON_RPC_PROCESS_H_
#define FLOTILLA_COMMON_RPC_PROCESS_H_

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"

namespace flotilla::config {
class OptionSet;
}

namespace flotilla::rpc {

// Call first in main. abseil's mutexes, with which gRPC is full, look for lock cycles in Debian's
// build as they do in a debug build: about 3 % of a store's CPU. The limit of open files is raised
// as far as the process may. gRPC's log output goes to our log. Standard input, output and error
// are open afterwards.
void SetUpProcess();

// Takes the names of options that have new values. Applies what can change while the server runs,
// and removes those names from the list.
using ApplyChanges = std::function<void(std::vector<std::string>& changed)>;

// What a server does on SIGHUP: opens its log file again, and reads its options again. What `apply`
// leaves waits for the next start, which the log says; but log.level is set here. Certificates need
// no signal.
void OnHangup(config::OptionSet& options, int argc, const char* const* argv,
              const ApplyChanges& apply);

// The limit of open files to which a server raises its own.
size_t MaxOpenFiles();

// How many connections a server may have in this process, besides which `other_files` files may be
// open: `wanted`, or fewer, with a warning in the log, where the limit of open files is lower. If
// that limit is below twice `other_files`, connections get half of it.
size_t FitConnections(size_t wanted, size_t other_files);

// gRPC's errors in our log, instead of on standard error in a form of their own.

// Decides which of gRPC's log lines are logged. Every connection without a valid certificate causes
// one, so there is one per window for each reason. Thread-safe.
class GrpcLogFilter {
 public:
  // "the TLS handshake failed: certificate verify failed (3 since the last such line)"; nothing:
  // not now.
  std::optional<std::string> Filter(const std::string& message, env::Instant now);

 private:
  // Messages that differ in numbers count as different; beyond this limit they share a window.
  static constexpr size_t kMaxWindows = 64;

  Mutex mutex_;
  std::map<std::string, env::LogWindow> windows_ ABSL_GUARDED_BY(mutex_);
};

// Applies to the whole process, permanently.
void TakeGrpcLog();

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_PROCESS_H_
