#include "client/web/data/json_thread.h"

#include <spdlog/fmt/fmt.h>

#include <cstdint>
#include <tuple>
#include <utility>

namespace flotilla::web::data {
namespace {

// Takes a few hundred microseconds.
constexpr size_t kMaxInlineBytes = 32 << 10;
constexpr size_t kMaxWaitingBytes = 256 << 20;

}  // namespace

JsonThread::JsonThread(metrics::Registry* metrics)
    : waiting_bytes_(
          metrics->AddGauge("flotilla_web_json_waiting_bytes",
                            "Large requests and responses waiting to be parsed or formatted")),
      // TryRun bounds the queue, by bytes.
      thread_(/*threads=*/1, /*max_waiting=*/INT32_MAX, http::Workers::Sharing::kNone, "web-json") {
}

void JsonThread::Run(size_t bytes, Task task) {
  if (bytes <= kMaxInlineBytes) return std::move(task)();
  waiting_bytes_.Increment(static_cast<double>(bytes));
  // It is refused only after Stop.
  std::ignore = thread_.Add([this, bytes, task = std::move(task)]() mutable {
    waiting_bytes_.Decrement(static_cast<double>(bytes));
    std::move(task)();
  });
}

absl::Status JsonThread::TryRun(size_t bytes, Task task) {
  const auto waiting = static_cast<size_t>(waiting_bytes_.Value());
  if (bytes > kMaxInlineBytes && waiting >= kMaxWaitingBytes) {
    return absl::UnavailableError(fmt::format(
        "{} bytes of large requests and responses are waiting, the limit is {}; try again later",
        waiting, kMaxWaitingBytes));
  }
  Run(bytes, std::move(task));
  return absl::OkStatus();
}

}  // namespace flotilla::web::data
