#include "common/base/recent_log.h"

#include <chrono>
#include <utility>

#include "common/base/log.h"
#include "common/base/printable.h"

namespace flotilla::base {
namespace {

size_t BytesOf(const RecentLog::Line& line) { return 2 * sizeof line + line.text.size(); }

}  // namespace

RecentLog* RecentLog::Find() {
  for (const spdlog::sink_ptr& sink : Logger()->sinks()) {
    if (auto* const recent = dynamic_cast<RecentLog*>(sink.get())) return recent;
  }
  return nullptr;
}

RecentLog::Lines RecentLog::Get() const {
  MutexLock lock(mutex_);
  return {{lines_.begin(), lines_.end()}, dropped_until_ms_};
}

void RecentLog::log(const spdlog::details::log_msg& message) {
  const auto time = std::chrono::floor<std::chrono::milliseconds>(message.time.time_since_epoch());
  auto line = std::make_shared<const Line>(
      Line{time.count(), message.level,
           Printable(AsLogged({message.payload.data(), message.payload.size()}))});
  MutexLock lock(mutex_);
  bytes_ += BytesOf(*line);
  lines_.push_back(std::move(line));
  for (; bytes_ > kMaxBytes; lines_.pop_front()) {
    bytes_ -= BytesOf(*lines_.front());
    dropped_until_ms_ = lines_.front()->wall_ms;
  }
}

}  // namespace flotilla::base
