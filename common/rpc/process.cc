#include "common/rpc/process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <variant>

#include "absl/synchronization/mutex.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/config/option_set.h"
#include "common/rpc/grpc_log.h"

namespace flotilla::rpc {
namespace {

constexpr char kLogLevel[] = "log.level";

// If the process was started without one of them, the next file or connection would get its number,
// and what is printed would go there. Writing to it fails, as before.
void OpenStandardFiles() {
  int file = 0;
  do {
    file = open("/dev/null", O_RDONLY);
  } while (file >= 0 && file <= STDERR_FILENO);
  if (file >= 0) close(file);
}

}  // namespace

void SetUpProcess() {
  OpenStandardFiles();
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  TakeGrpcLog();
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  // Where it is refused, FitConnections sees what there is.
  setrlimit(RLIMIT_NOFILE, &limit);
}

void OnHangup(config::OptionSet& options, int argc, const char* const* argv,
              const ApplyChanges& apply) {
  const absl::Status reopened = base::ReopenLog();
  if (!reopened.ok()) LOG_ERROR("SIGHUP: {}", FromAbsl(reopened.message()));
  auto changed = options.Reload(argc, argv);
  if (!changed.ok()) {
    LOG_ERROR("SIGHUP: log file reopened; options unchanged, because of {}",
              FromAbsl(changed.status().message()));
    return;
  }
  apply(*changed);
  // Only a new value counts: another one may have been set over HTTP since.
  const bool has_new_level = std::erase(*changed, kLogLevel) > 0;
  LOG_INFO("SIGHUP: log file reopened{}",
           changed->empty() ? ""
                            : fmt::format("; these options take effect at the next start: {}",
                                          fmt::join(*changed, ", ")));
  if (!has_new_level) return;
  for (const config::Option& option : options.options()) {
    if (option.name != kLogLevel) continue;
    const std::string level = std::get<std::string>(option.get());
    LOG_INFO("SIGHUP: {} is {} now", kLogLevel, level);
    base::SetLogLevel(level).IgnoreError();
  }
}

size_t FitConnections(size_t wanted, size_t other_files) {
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return wanted;
  const size_t files = limit.rlim_cur;
  const size_t room = std::max(files - std::min(files, other_files), files / 2);
  if (wanted <= room) return wanted;
  LOG_WARN(
      "server.max-connections is lowered from {} to {}: the process may open {} files (ulimit -n), "
      "of which {} are reserved for other uses",
      wanted, room, files, files - room);
  return std::max<size_t>(room, 1);
}

}  // namespace flotilla::rpc
