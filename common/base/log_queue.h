// Stands between the threads that log and a destination that may block, such as a full pipe. It
// drops and counts the lines for which it has no room. spdlog's own queue has no bound in bytes,
// and a process that ends cannot wait for it with a timeout.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_BASE_LOG_QUEUE_H_
#define FLOTILLA_COMMON_BASE_LOG_QUEUE_H_

#include <spdlog/details/log_msg_buffer.h>
#include <spdlog/sinks/sink.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/mutex.h"

namespace flotilla::base {

class LogQueue final : public spdlog::sinks::sink {
 public:
  static constexpr size_t kMaxBytes = 4 << 20;

  explicit LogQueue(spdlog::sink_ptr destination) : destination_(std::move(destination)) {}
  // Returns that of the process's log, or null if lines are written directly.
  static LogQueue* Find();

  // Waits for lines, and writes them. Only one thread may call it.
  void WriteSome();
  spdlog::sinks::sink* destination() const { return destination_.get(); }
  uint64_t dropped() const { return dropped_; }

  void log(const spdlog::details::log_msg& message) override;
  // Waits until the earlier lines are written, or the destination has blocked for a second.
  void flush() override;
  void set_pattern(const std::string& pattern) override { destination_->set_pattern(pattern); }
  void set_formatter(std::unique_ptr<spdlog::formatter> formatter) override {
    destination_->set_formatter(std::move(formatter));
  }

 private:
  void Write(const spdlog::details::log_msg& message);

  const spdlog::sink_ptr destination_;
  std::atomic<uint64_t> dropped_{0};
  uint64_t reported_drops_ = 0;  // Only the writing thread uses it.
  Mutex mutex_;
  CondVar has_lines_;
  CondVar has_written_;
  std::vector<spdlog::details::log_msg_buffer> lines_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t accepted_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t written_ ABSL_GUARDED_BY(mutex_) = 0;
};

// Flushes the log, and writes `line` to standard error. If that blocks, SIGALRM ends a server,
// which would otherwise run on without the thread that has failed.
void PrintLastLine(std::string_view line);

}  // namespace flotilla::base

#endif  // FLOTILLA_COMMON_BASE_LOG_QUEUE_H_
