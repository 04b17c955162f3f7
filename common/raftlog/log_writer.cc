#include "common/raftlog/log_writer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/env/thread_scheduler.h"

namespace flotilla::raftlog {

void SlowScore::OnBegin(env::Instant now) {
  MutexLock lock(mutex_);
  CloseSeconds(now);
  began_ = now;
}

void SlowScore::OnEnd(env::Instant now) {
  MutexLock lock(mutex_);
  CloseSeconds(now);
  ++writes_;
  if (began_ && now - *began_ > kSlow) ++slow_writes_;
  began_.reset();
}

double SlowScore::At(env::Instant now) {
  MutexLock lock(mutex_);
  CloseSeconds(now);
  return score_;
}

void SlowScore::CloseSeconds(env::Instant now) {
  constexpr double kDoublingPart = 0.1;
  constexpr double kRecoveryStep = (kWorst - kBest) / static_cast<double>(kRecovery / kSecond);
  for (; second_end_ <= now; second_end_ += kSecond) {
    // A disk that hangs completes nothing that could be counted.
    if (began_ && second_end_ - *began_ > kSlow) {
      ++writes_;
      ++slow_writes_;
    }
    if (slow_writes_ > 0) {
      const double part = static_cast<double>(slow_writes_) / static_cast<double>(writes_);
      score_ = std::min(kWorst, score_ * (1 + std::min(1.0, part / kDoublingPart)));
    } else {
      score_ = std::max(kBest, score_ - kRecoveryStep);
    }
    writes_ = slow_writes_ = 0;
  }
}

struct LogWriter::Metrics {
  explicit Metrics(metrics::Registry* registry)
      : sync_seconds(SyncSeconds(*registry)),
        batch_writes(registry->AddHistogram("flotilla_raftlog_batch_writes",
                                            "Writes of Raft groups per sync of the Raft log",
                                            metrics::ExponentialBounds(1, 2, 12))),
        batch_bytes(registry->AddHistogram("flotilla_raftlog_batch_bytes",
                                           "Bytes written per sync of the Raft log",
                                           metrics::ExponentialBounds(64, 4, 12))),
        waiting(registry->AddGauge("flotilla_raftlog_waiting_writes",
                                   "Writes queued for the Raft log when the last batch was taken")),
        slow_score(
            registry->AddGauge("flotilla_raftlog_slow_score",
                               "Slow score of the Raft log's disk, from 1 (healthy) to 100")) {
    slow_score.Set(SlowScore::kBest);
  }

  metrics::Histogram& sync_seconds;
  metrics::Histogram& batch_writes;
  metrics::Histogram& batch_bytes;
  metrics::Gauge& waiting;
  metrics::Gauge& slow_score;
};

LogWriter::LogWriter(LogEngine* engine, const env::Clock* clock, env::FailStop* fail_stop,
                     metrics::Registry* metrics)
    : engine_(engine),
      clock_(clock),
      fail_stop_(fail_stop),
      metrics_(std::make_unique<Metrics>(metrics)),
      slow_score_(clock->Now()),
      inbox_(0) {}

LogWriter::~LogWriter() = default;

void LogWriter::Submit(LogWrite write) {
  for (const LogChange& change : write.changes) write.bytes += change.ByteSize();
  write.submitted = clock_->Now();
  queued_bytes_.fetch_add(write.bytes, std::memory_order_relaxed);
  inbox_.PushCompletion(std::move(write));
}

void LogWriter::Probe() {
  if (!is_probing_.exchange(true)) Submit({});
}

double LogWriter::SlowScoreNow() {
  const double score = slow_score_.At(clock_->Now());
  metrics_->slow_score.Set(score);
  return score;
}

bool LogWriter::RunOnce() {
  inbox_.TakeAll(taken_);
  if (taken_.empty() && engine_->IsReclaiming()) taken_.emplace_back();
  if (failed_) taken_.clear();
  if (taken_.empty()) return false;
  metrics_->waiting.Set(static_cast<double>(taken_.size()));
  const uint64_t syncs_before = syncs();
  size_t first = 0;
  while (first < taken_.size() && !failed_) {
    size_t last = first;
    uint64_t bytes = 0;
    do {
      bytes += taken_[last].bytes;
      ++last;
    } while (last < taken_.size() && bytes < kMaxBatchBytes);
    if (bytes > 0) metrics_->batch_bytes.Observe(static_cast<double>(bytes));
    WriteOut(first, last, bytes);
    queued_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
    first = last;
  }
  taken_.clear();
  if (is_probing_ && !failed_) {
    if (syncs() == syncs_before) RunProbe();
    is_probing_ = false;
  }
  return true;
}

// Its time is no sample of the disk's speed, because the fastest of so few is slower than that of
// a busy peer.
void LogWriter::RunProbe() {
  if (const absl::Status probed = engine_->Probe(); !probed.ok()) return Fail(probed);
  syncs_.fetch_add(1, std::memory_order_relaxed);
}

// Nothing is known of what the disk holds: a second attempt that succeeds would prove nothing, so
// there is none.
void LogWriter::Fail(const absl::Status& status) {
  failed_ = true;
  env::StopForDisk(fail_stop_,
                   absl::Status(status.code(),
                                absl::StrCat("the Raft log was not written: ", status.message())));
}

void LogWriter::OnSynced(env::Instant submitted, env::Instant end, uint64_t bytes) {
  // A disk that writes 50 MB/s is busy, but not slow.
  constexpr std::chrono::nanoseconds kPerByte{20};
  written_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  syncs_.fetch_add(1, std::memory_order_relaxed);
  const env::Instant began = std::max(submitted, std::exchange(last_sync_end_, end));
  const env::Duration took = end - began - kPerByte * static_cast<int64_t>(bytes);
  if (bytes > 0 && took < fastest_sync_.load()) fastest_sync_ = took;
}

void LogWriter::WriteOut(size_t first, size_t last, uint64_t bytes) {
  batch_.changes = std::move(taken_[first].changes);
  for (size_t i = first + 1; i < last; ++i) {
    std::vector<LogChange>& changes = taken_[i].changes;
    batch_.changes.insert(batch_.changes.end(), std::make_move_iterator(changes.begin()),
                          std::make_move_iterator(changes.end()));
  }
  if (!batch_.changes.empty() || engine_->IsReclaiming()) {
    const env::Instant start = clock_->Now();
    slow_score_.OnBegin(start);
    if (const absl::Status written = engine_->Write(batch_); !written.ok()) return Fail(written);
    const env::Instant end = clock_->Now();
    slow_score_.OnEnd(end);
    OnSynced(taken_[first].submitted, end, bytes);
    metrics_->sync_seconds.Observe(env::Seconds(end - start));
    metrics_->batch_writes.Observe(static_cast<double>(last - first));
  }
  const env::LentThread lent;
  for (size_t i = first; i < last; ++i) {
    if (taken_[i].on_durable) std::move(taken_[i].on_durable)();
  }
}

metrics::Histogram& SyncSeconds(metrics::Registry& registry) {
  return registry.AddHistogram("flotilla_raftlog_write_seconds",
                               "Latency of synced writes to the Raft log",
                               metrics::LatencyBounds());
}

}  // namespace flotilla::raftlog
