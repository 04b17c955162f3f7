// The stage that makes logs durable: it drains what all groups wrote since the last sync and writes
// it as one batch with one sync (group commit by draining; the next batch forms while this one
// syncs).
//
// Thread: its own. Submit is thread-safe. Place in the pipeline: RaftWorker -> LogWriter ->
// on_durable.
#ifndef FLOTILLA_COMMON_RAFTLOG_LOG_WRITER_H_
#define FLOTILLA_COMMON_RAFTLOG_LOG_WRITER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/base/mutex.h"
#include "common/base/units.h"
#include "common/env/clock.h"
#include "common/env/fail_stop.h"
#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/raftlog/log_engine.h"

namespace flotilla::raftlog {

// The slow score of the log's disk, as reported to PD and clients: from 1 (healthy) to 100
// (slowest); see pdpb.StoreStats.slow_score, kvrpcpb.HealthFeedback.slow_score.
//
// The score is updated for each second. If writes took longer than kSlow, or the current one does,
// it grows with their share of all writes; a share of a tenth doubles it. A second without a slow
// write lowers it, from the worst to the best within kRecovery.
//
// Thread-safe.
class SlowScore {
 public:
  static constexpr env::Duration kSlow = std::chrono::milliseconds(500);
  static constexpr env::Duration kRecovery = std::chrono::minutes(5);
  static constexpr double kBest = 1;
  static constexpr double kWorst = 100;

  explicit SlowScore(env::Instant now) : second_end_(now + kSecond) {}

  // Call these before and after each write. Writes must not overlap.
  void OnBegin(env::Instant now);
  void OnEnd(env::Instant now);
  double At(env::Instant now);

 private:
  static constexpr env::Duration kSecond = std::chrono::seconds(1);

  void CloseSeconds(env::Instant now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  double score_ ABSL_GUARDED_BY(mutex_) = kBest;
  std::optional<env::Instant> began_ ABSL_GUARDED_BY(mutex_);
  // The counts below are for the second that ends at `second_end_`.
  env::Instant second_end_ ABSL_GUARDED_BY(mutex_);
  uint64_t writes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t slow_writes_ ABSL_GUARDED_BY(mutex_) = 0;
};

struct LogWrite {
  std::vector<LogChange> changes;
  // Runs on the writer's thread once `changes`, and all that was submitted before, are durable.
  // Must not block: it sends messages and pushes completions.
  absl::AnyInvocable<void() &&> on_durable;
  // Submit fills in the size of `changes`, and the time.
  uint64_t bytes = 0;
  env::Instant submitted = {};
};

class LogWriter final : public env::Stage {
 public:
  // Bytes that one sync covers at most; a larger write goes alone.
  static constexpr uint64_t kMaxBatchBytes = 8 * kMiB;

  // All must outlive the writer. `fail_stop` is called when a write fails; null: the process
  // aborts.
  LogWriter(LogEngine* engine, const env::Clock* clock, env::FailStop* fail_stop,
            metrics::Registry* metrics);
  ~LogWriter() override;

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }
  // Never refuses: callers look at queued_bytes() before they let more in. Writes that were
  // submitted by one thread become durable in that order. After a failed write none does any more,
  // no callback runs, and the process stops.
  void Submit(LogWrite write);

  // Has the disk synced although nothing is written, so that a hung one shows. Thread-safe.
  void Probe();
  // Whether a write or a probe waits for the disk. Thread-safe.
  bool has_work() const { return queued_bytes() > 0 || is_probing_.load(); }

  // Bytes submitted and not durable yet. Thread-safe.
  uint64_t queued_bytes() const { return queued_bytes_.load(std::memory_order_relaxed); }

  // Writes that it has not begun with. Thread-safe.
  uint64_t queued_writes() const { return inbox_.size(); }

  // Bytes that have become durable so far. Thread-safe.
  uint64_t written_bytes() const { return written_bytes_.load(std::memory_order_relaxed); }

  // The number of synced writes and probes so far. Thread-safe.
  uint64_t syncs() const { return syncs_.load(std::memory_order_relaxed); }
  // The time of the fastest one since the last call, less an allowance for its size. Without any it
  // is Duration::max(). Thread-safe.
  env::Duration TakeFastestSync() { return fastest_sync_.exchange(env::Duration::max()); }

  // How slow the disk is now: see SlowScore. Thread-safe.
  double SlowScoreNow();

  std::string_view name() const override { return "log-writer"; }
  bool RunOnce() override;

 private:
  struct Metrics;
  // Writes taken_[first, last) with one sync and runs their callbacks.
  void WriteOut(size_t first, size_t last, uint64_t bytes);
  void RunProbe();
  void Fail(const absl::Status& status);
  void OnSynced(env::Instant submitted, env::Instant end, uint64_t bytes);

  LogEngine* const engine_;
  const env::Clock* const clock_;
  env::FailStop* const fail_stop_;
  std::unique_ptr<Metrics> metrics_;
  SlowScore slow_score_;
  env::Inbox<LogWrite> inbox_;
  std::atomic<uint64_t> queued_bytes_{0};
  std::atomic<uint64_t> written_bytes_{0};
  std::atomic<uint64_t> syncs_{0};
  std::atomic<bool> is_probing_{false};
  std::atomic<env::Duration> fastest_sync_{env::Duration::max()};
  env::Instant last_sync_end_;
  std::vector<LogWrite> taken_;
  LogBatch batch_;  // A member, so that its memory is reused.
  bool failed_ = false;
};

// The latency of the synced writes of the writer that has this registry.
metrics::Histogram& SyncSeconds(metrics::Registry& registry);

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_LOG_WRITER_H_
