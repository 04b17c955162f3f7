#include "common/env/log_window.h"

#include <cstddef>
#include <optional>

#include "common/base/log.h"

namespace flotilla::env {

void SlowLog::Write(Instant now, absl::FunctionRef<std::string()> describe) {
  if (limit_ == Duration::zero()) return;
  std::optional<size_t> count;
  {
    MutexLock lock(mutex_);
    count = window_.OnEvent(now);
  }
  if (count) LOG_WARN("slow: {} ({} slow since the last such line)", describe(), *count);
}

}  // namespace flotilla::env
