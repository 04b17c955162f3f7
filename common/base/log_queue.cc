#include "common/base/log_queue.h"

#include <unistd.h>

#include <chrono>
#include <cstdio>

#include "common/base/log.h"

namespace flotilla::base {

LogQueue* LogQueue::Find() {
  const auto& sinks = Logger()->sinks();
  return sinks.empty() ? nullptr : dynamic_cast<LogQueue*>(sinks.front().get());
}

void LogQueue::log(const spdlog::details::log_msg& message) {
  MutexLock lock(mutex_);
  if (bytes_ >= kMaxBytes) {
    ++dropped_;
    return;
  }
  bytes_ += sizeof(spdlog::details::log_msg_buffer) + message.payload.size();
  lines_.emplace_back(message);
  ++accepted_;
  has_lines_.NotifyOne();
}

void LogQueue::flush() {
  MutexLock lock(mutex_);
  const uint64_t wanted = accepted_;
  while (written_ < wanted && has_written_.WaitFor(mutex_, std::chrono::seconds(1))) {
  }
}

void LogQueue::WriteSome() {
  std::vector<spdlog::details::log_msg_buffer> lines;
  uint64_t dropped = 0;
  {
    MutexLock lock(mutex_);
    while (lines_.empty()) has_lines_.Wait(mutex_);
    lines.swap(lines_);
    bytes_ = 0;
    dropped = dropped_;
  }
  for (const auto& line : lines) Write(line);
  if (const uint64_t missing = dropped - std::exchange(reported_drops_, dropped); missing > 0) {
    const std::string text =
        fmt::format("log: dropped {} lines that its destination did not take", missing);
    Write({{__FILE__, __LINE__, ""}, "", spdlog::level::warn, text});
  }
  MutexLock lock(mutex_);
  written_ += lines.size();
  has_written_.NotifyAll();
}

void LogQueue::Write(const spdlog::details::log_msg& message) {
  try {
    destination_->log(message);
    destination_->flush();
  } catch (const spdlog::spdlog_ex&) {
    ++dropped_;
  }
}

void PrintLastLine(std::string_view line) {
  FlushLogs();
  constexpr unsigned kPatienceSeconds = 2;
  // The client library has no queue, and must leave the application's timer alone.
  const bool is_server = LogQueue::Find() != nullptr;
  if (is_server) alarm(kPatienceSeconds);
  std::fprintf(stderr, "%.*s\n", static_cast<int>(line.size()), line.data());
  std::fflush(stderr);
  if (is_server) alarm(0);
}

}  // namespace flotilla::base
