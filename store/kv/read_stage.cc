#include "store/kv/read_stage.h"

#include <fmt/format.h>

#include <utility>

#include "common/errors/region_error.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kBackoffMs = 50;

}  // namespace

ReadStage::ReadStage(const env::Clock* clock, const rpc::InFlight* in_flight,
                     env::Duration slow_after, metrics::Registry* registry)
    : clock_(clock),
      in_flight_(in_flight),
      slow_(slow_after),
      inbox_(0),
      figures_(registry, [this](metrics::Samples& samples) {
        samples.AddGauge("flotilla_store_reads_waiting", "Queued long reads",
                         static_cast<double>(waiting_.load(std::memory_order_relaxed)));
        samples.AddHistogram("flotilla_store_read_wait_seconds", "Queueing time of long reads",
                             wait_seconds_);
      }) {}

ReadStage::~ReadStage() {
  TakeInbox();
  for (auto& [deadline, read] : queue_) {
    std::move(read.work)(absl::UnavailableError("the store is stopping"));
  }
}

void ReadStage::Run(env::Instant deadline, Work work) {
  if (waiting_.fetch_add(1, std::memory_order_relaxed) >= kMaxWaiting) {
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    std::move(work)(errors::ServerIsBusy("too many long reads are queued", kBackoffMs));
    return;
  }
  inbox_.PushCompletion({deadline, clock_->Now(), std::move(work)});
}

bool ReadStage::RunOnce() {
  TakeInbox();
  while (!queue_.empty()) {
    const auto first = queue_.begin();
    Waiting read = std::move(first->second);
    queue_.erase(first);
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    const env::Instant now = clock_->Now();
    if (read.deadline > now) {
      Serve(std::move(read), now);
      break;
    }
    std::move(read.work)(
        absl::DeadlineExceededError("the read's deadline passed while it was queued"));
  }
  return !queue_.empty();
}

void ReadStage::Serve(Waiting read, env::Instant now) {
  wait_seconds_.Observe(env::Seconds(now - read.came));
  std::move(read.work)(in_flight_->CheckBytes());
  const env::Instant end = clock_->Now();
  if (!slow_.IsSlow(end - read.came)) [[likely]]
    return;
  slow_.Write(end, [&] {
    return fmt::format("a long read took {:.3f} s: {:.3f} s queued, {:.3f} s reading",
                       env::Seconds(end - read.came), env::Seconds(now - read.came),
                       env::Seconds(end - now));
  });
}

void ReadStage::TakeInbox() {
  inbox_.TakeAll(taken_);
  for (Waiting& waiting : taken_) queue_.emplace(waiting.deadline, std::move(waiting));
  taken_.clear();
}

}  // namespace flotilla::store
