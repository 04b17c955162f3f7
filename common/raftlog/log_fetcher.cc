#include "common/raftlog/log_fetcher.h"

#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"

namespace flotilla::raftlog {

FetchMetrics::FetchMetrics(metrics::Registry& registry)
    : waiting(registry.AddGauge("flotilla_raftlog_waiting_reads",
                                "Reads of the Raft log that are queued or in progress")),
      seconds(registry.AddHistogram("flotilla_raftlog_read_seconds",
                                    "Latency of reads of Raft log entries that are not cached",
                                    metrics::LatencyBounds())),
      bytes(registry.AddCounter("flotilla_raftlog_read_bytes_total",
                                "Bytes read from the Raft log, for followers and for apply")) {}

// A read and its delivery are two runs, so that in a simulation the log can change between them, as
// it does during a real read.
class LogFetcher::Reader final : public env::Stage {
 public:
  Reader(int number, LogFetcher* fetcher)
      : name_(absl::StrCat("log-read-", number)), fetcher_(fetcher) {}

  std::string_view name() const override { return name_; }
  bool RunOnce() override {
    if (!result_) {
      result_ = fetcher_->ReadNext();
      return result_.has_value();
    }
    fetcher_->parts_.metrics->waiting.Decrement();
    fetcher_->deliver_(*std::exchange(result_, std::nullopt));
    return true;
  }

 private:
  const std::string name_;
  LogFetcher* const fetcher_;
  std::optional<FetchedEntries> result_;
};

LogFetcher::LogFetcher(int worker, const Parts& parts, uint64_t max_held_bytes,
                       std::function<void(FetchedEntries)> deliver)
    : parts_(parts), max_held_bytes_(max_held_bytes), deliver_(std::move(deliver)) {
  for (int i = 0; i < kReaders; ++i) {
    readers_.push_back(std::make_unique<Reader>(worker * kReaders + i, this));
    wakers_.push_back(parts.scheduler->Add(readers_.back().get()));
  }
}

LogFetcher::~LogFetcher() = default;

uint64_t LogFetcher::Submit(const LogRead& read) {
  parts_.metrics->waiting.Increment();
  {
    MutexLock lock(mutex_);
    waiting_.push_back({read, ++last_ticket_});
  }
  WakeReaders();
  return last_ticket_;
}

void LogFetcher::Cancel(RegionId region_id) {
  MutexLock lock(mutex_);
  const size_t dropped = std::erase_if(
      waiting_, [region_id](const Waiting& one) { return one.read.region_id == region_id; });
  parts_.metrics->waiting.Increment(-static_cast<double>(dropped));
}

void LogFetcher::Release(uint64_t bytes) {
  {
    MutexLock lock(mutex_);
    held_bytes_ -= bytes;
    if (waiting_.empty()) return;
  }
  WakeReaders();
}

void LogFetcher::WakeReaders() {
  for (env::Waker* waker : wakers_) waker->Wake();
}

std::optional<FetchedEntries> LogFetcher::ReadNext() {
  Waiting next;
  {
    MutexLock lock(mutex_);
    if (waiting_.empty() || held_bytes_ >= max_held_bytes_) return std::nullopt;
    next = waiting_.front();
    waiting_.pop_front();
  }
  const LogRead& read = next.read;
  const env::Instant start = parts_.clock->Now();
  FetchedEntries result{
      .region_id = read.region_id,
      .ticket = next.ticket,
      .entries = parts_.engine->Entries(read.region_id, read.low, read.high, read.max_bytes)};
  parts_.metrics->seconds.Observe(env::Seconds(parts_.clock->Now() - start));
  if (!result.entries.ok()) return result;
  for (const raft::Entry& entry : *result.entries) {
    result.bytes += sizeof(raft::Entry) + entry.data.size();
  }
  parts_.metrics->bytes.Increment(static_cast<double>(result.bytes));
  MutexLock lock(mutex_);
  held_bytes_ += result.bytes;
  return result;
}

}  // namespace flotilla::raftlog
