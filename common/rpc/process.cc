#include "common/rpc/process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <grpc/support/log.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <variant>

#include "absl/synchronization/mutex.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/config/option_set.h"

#ifdef FLOTILLA_GRPC_LOGS_WITH_ABSEIL
#include "absl/log/globals.h"
#include "absl/log/initialize.h"
#include "absl/log/log_sink_registry.h"
#endif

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

bool IsOfHandshake(const std::string& message) { return message.starts_with("Handshake failed"); }

// "Handshake failed with fatal error SSL_ERROR_SSL: error:0A000086:SSL routines::REASON."
std::string InPlainWords(const std::string& message) {
  constexpr std::string_view kBeforeReason = "routines::";
  const size_t reason = message.rfind(kBeforeReason);
  if (!IsOfHandshake(message) || reason == message.npos) return "gRPC: " + message;
  std::string text = message.substr(reason + kBeforeReason.size());
  while (!text.empty() && text.back() == '.') text.pop_back();
  return "a TLS handshake failed: " + text;
}

void OnGrpcError(const std::string& message) {
  // gRPC calls on threads of its own until the process ends.
  static auto* const filter = new GrpcLogFilter;
  static const env::SystemClock clock;
  if (const std::optional<std::string> text = filter->Filter(message, clock.Now())) {
    LOG_WARN("{}", *text);
  }
}

#ifdef FLOTILLA_GRPC_LOGS_WITH_ABSEIL
class GrpcLogSink final : public absl::LogSink {
  void Send(const absl::LogEntry& entry) override {
    const std::string message(entry.text_message());
    if (entry.log_severity() >= absl::LogSeverity::kError || IsOfHandshake(message)) {
      OnGrpcError(message);
    }
  }
};
#endif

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

size_t MaxOpenFiles() {
  rlimit limit = {};
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_max : 0;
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

std::optional<std::string> GrpcLogFilter::Filter(const std::string& message, env::Instant now) {
  const std::string text = InPlainWords(message);
  // Later releases of gRPC add details to the reason of a failed handshake.
  const std::string reason =
      IsOfHandshake(message) ? text.substr(0, text.find(':', text.find(':') + 1)) : text;
  MutexLock lock(mutex_);
  const bool is_known = windows_.contains(reason);
  env::LogWindow& window = windows_[is_known || windows_.size() < kMaxWindows ? reason : "others"];
  const std::optional<size_t> count = window.OnEvent(now);
  if (!count.has_value()) return std::nullopt;
  return fmt::format("{} ({} since the last such line)", text, *count);
}

void TakeGrpcLog() {
#ifdef FLOTILLA_GRPC_LOGS_WITH_ABSEIL
  [[maybe_unused]] static auto* const sink = [] {
    absl::InitializeLog();
    absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
    auto* const made = new GrpcLogSink;
    absl::AddLogSink(made);
    return made;
  }();
#else
  gpr_set_log_function([](gpr_log_func_args* line) {
    if (line->severity == GPR_LOG_SEVERITY_ERROR) OnGrpcError(line->message);
  });
#endif
}

}  // namespace flotilla::rpc
