#include "common/base/log.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/rotating_file_sink.h>
#include <spdlog/sinks/stdout_sinks.h>

#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/key_text.h"
#include "common/base/log_queue.h"
#include "common/base/mutex.h"
#include "common/base/printable.h"
#include "common/base/recent_log.h"

namespace flotilla::base {
namespace {

std::optional<spdlog::level::level_enum> ParseLevel(std::string_view level) {
  if (level == "trace") return spdlog::level::trace;
  if (level == "debug") return spdlog::level::debug;
  if (level == "info") return spdlog::level::info;
  if (level == "warning" || level == "warn") return spdlog::level::warn;
  if (level == "error") return spdlog::level::err;
  return std::nullopt;
}

absl::Status UnknownLevel(std::string_view level) {
  return absl::InvalidArgumentError(absl::StrCat("unknown log level '", std::string(level),
                                                 "': use trace, debug, info, warning or error"));
}

// A log file that can be reopened while other threads write to it.
class FileSink final : public spdlog::sinks::sink {
 public:
  explicit FileSink(const LogOptions& options) : options_(options), file_(Open()) {}

  void Reopen() {
    auto next = Open();
    MutexLock lock(mutex_);
    if (formatter_ != nullptr) next->set_formatter(formatter_->clone());
    file_ = std::move(next);
  }

  void log(const spdlog::details::log_msg& message) override {
    MutexLock lock(mutex_);
    file_->log(message);
  }
  void flush() override {
    MutexLock lock(mutex_);
    file_->flush();
  }
  void set_pattern(const std::string& pattern) override {
    set_formatter(std::make_unique<spdlog::pattern_formatter>(pattern));
  }
  void set_formatter(std::unique_ptr<spdlog::formatter> formatter) override {
    MutexLock lock(mutex_);
    file_->set_formatter(formatter->clone());
    formatter_ = std::move(formatter);
  }

 private:
  using File = spdlog::sinks::rotating_file_sink_st;

  std::unique_ptr<File> Open() const {
    return std::make_unique<File>(options_.file, options_.max_file_bytes, options_.max_files);
  }

  const LogOptions options_;
  Mutex mutex_;
  std::unique_ptr<File> file_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<spdlog::formatter> formatter_ ABSL_GUARDED_BY(mutex_);
};

absl::Status CannotOpen(const std::string& file, const spdlog::spdlog_ex& error) {
  return absl::InvalidArgumentError(
      absl::StrCat("cannot open log file '", file, "': ", error.what()));
}

constexpr char kName[] = "flotilla";
constexpr char kPattern[] = "%Y-%m-%dT%H:%M:%S.%eZ %L %t %s:%# %v";

// It takes the place of the pattern's %v.
class PrintableLogMessage final : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm& /*time*/,
              spdlog::memory_buf_t& out) override {
    const std::string line = Printable(AsLogged({message.payload.data(), message.payload.size()}));
    out.append(line.data(), line.data() + line.size());
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<PrintableLogMessage>();
  }
};

std::unique_ptr<spdlog::formatter> NewTextFormatter() {
  auto formatter = std::make_unique<spdlog::pattern_formatter>(spdlog::pattern_time_type::utc);
  formatter->add_flag<PrintableLogMessage>('v').set_pattern(kPattern);
  return formatter;
}

// Only InitLogging writes it.
bool& Redacts() {
  static auto* const redacts = new bool(false);
  return *redacts;
}

std::shared_ptr<spdlog::logger> FindOrMakeLogger() {
  if (std::shared_ptr<spdlog::logger> found = spdlog::get(kName)) return found;
  auto logger =
      std::make_shared<spdlog::logger>(kName, std::make_shared<spdlog::sinks::stderr_sink_mt>());
  logger->set_formatter(NewTextFormatter());
  logger->set_level(spdlog::level::warn);
  spdlog::register_logger(logger);
  return logger;
}

}  // namespace

spdlog::logger* Logger() {
  // Never destroyed: threads may log until the very end.
  static auto* const logger = new std::shared_ptr<spdlog::logger>(FindOrMakeLogger());
  return logger->get();
}

absl::Status InitLogging(const LogOptions& options) {
  const auto level = ParseLevel(options.level);
  if (!level) return UnknownLevel(options.level);
  try {
    spdlog::sink_ptr sink;
    if (options.file.empty()) {
      sink = std::make_shared<spdlog::sinks::stderr_sink_mt>();
    } else {
      sink = std::make_shared<FileSink>(options);
    }
    spdlog::logger* const logger = Logger();
    logger->sinks() = {sink, std::make_shared<RecentLog>()};
    logger->set_formatter(NewTextFormatter());
    Redacts() = options.redacts;
    logger->set_level(*level);
    logger->flush_on(spdlog::level::info);
  } catch (const spdlog::spdlog_ex& error) {
    return CannotOpen(options.file, error);
  }
  return absl::OkStatus();
}

absl::Status ReopenLog() {
  const LogQueue* const queue = LogQueue::Find();
  for (const spdlog::sink_ptr& sink : Logger()->sinks()) {
    auto* const file = dynamic_cast<FileSink*>(
        queue != nullptr && sink.get() == queue ? queue->destination() : sink.get());
    if (file == nullptr) continue;
    try {
      file->Reopen();
    } catch (const spdlog::spdlog_ex& error) {
      return CannotOpen("", error);
    }
  }
  return absl::OkStatus();
}

absl::Status SetLogLevel(std::string_view level) {
  const auto parsed = ParseLevel(level);
  if (!parsed) return UnknownLevel(level);
  Logger()->set_level(*parsed);
  return absl::OkStatus();
}

void FlushLogs() { Logger()->flush(); }

bool RedactsLogs() { return Redacts(); }

std::string AsLogged(std::string_view line) {
  return Redacts() ? Redacted(line) : std::string(line);
}

}  // namespace flotilla::base
