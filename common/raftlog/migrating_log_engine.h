// The log of a store or a PD member: in RocksDB, which older releases can read, until the cluster's
// version allows segments. As a stage it then moves the log, once (docs/internals/log_format.md,
// "Migration").
//
// Thread-safe, except for the methods that the stage's thread calls.
#ifndef FLOTILLA_COMMON_RAFTLOG_MIGRATING_LOG_ENGINE_H_
#define FLOTILLA_COMMON_RAFTLOG_MIGRATING_LOG_ENGINE_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/env/stage.h"
#include "common/raftlog/rocks_log_engine.h"
#include "common/raftlog/segment_log_engine.h"

namespace flotilla::raftlog {

struct MigratingLogOptions {
  RocksLogOptions rocks;
  SegmentLogOptions segments;
  // Whether segments are allowed. Open asks before it creates a log, and the stage's thread asks
  // until it is true.
  std::function<bool()> may_migrate;
  // Writes wait while the log is copied. A larger log is migrated after it was truncated.
  uint64_t max_copied_bytes = 64 * kMiB;
};

class MigratingLogEngine final : public LogEngine, public env::Stage {
 public:
  // Opens or creates the log in directory `path`; errors as RocksLogEngine::Open. `files` and
  // `clock` must outlive it.
  static absl::StatusOr<std::unique_ptr<MigratingLogEngine>> Open(env::FileSystem* files,
                                                                  const env::Clock* clock,
                                                                  const std::string& path,
                                                                  MigratingLogOptions options);

  absl::Status Write(const LogBatch& batch) override;
  absl::StatusOr<std::map<RegionId, GroupState>> LoadAll() const override {
    return Current()->LoadAll();
  }
  absl::StatusOr<GroupState> Load(RegionId region_id) const override {
    return Current()->Load(region_id);
  }
  absl::StatusOr<std::vector<raft::Entry>> Entries(RegionId region_id, Index low, Index high,
                                                   uint64_t max_bytes) const override {
    return Current()->Entries(region_id, low, high, max_bytes);
  }
  absl::StatusOr<Term> TermAt(RegionId region_id, Index index) const override {
    return Current()->TermAt(region_id, index);
  }
  absl::StatusOr<bool> HasConfChange(RegionId region_id, Index low, Index high) const override {
    return Current()->HasConfChange(region_id, low, high);
  }
  void SetFlushPreparation(FlushPreparation preparation) override;
  void ExpectTruncationsOf(uint64_t bytes) override { Current()->ExpectTruncationsOf(bytes); }
  uint64_t ApproximateBytes() const override { return Current()->ApproximateBytes(); }
  bool IsReclaiming() const override { return Current()->IsReclaiming(); }
  crypt::BytesByKey BytesByKey() const override { return Current()->BytesByKey(); }
  absl::StatusOr<uint64_t> RewriteOldKeys() override { return Current()->RewriteOldKeys(); }
  uint64_t DurablePosition() const override { return Current()->DurablePosition(); }

  std::string_view name() const override { return "log-migration"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_; }

 private:
  MigratingLogEngine(env::FileSystem* files, const env::Clock* clock, std::string path,
                     MigratingLogOptions options);
  std::shared_ptr<LogEngine> Current() const;
  absl::Status CreateSegments();
  absl::Status CopyTo(const std::string& path) ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  void Migrate();
  absl::Status OpenSegments() ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  void PassPreparationOn() ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  // Closes and empties RocksDB.
  void Retire();

  env::FileSystem* const files_;
  const env::Clock* const clock_;
  const std::string path_;
  const MigratingLogOptions options_;

  // Held by a write, and by the migration.
  Mutex writing_;
  std::shared_ptr<FlushPreparation> preparation_ ABSL_GUARDED_BY(writing_);
  // Not OK: it is unknown which of the two logs a restart would find.
  absl::Status failure_ ABSL_GUARDED_BY(writing_);
  // Taken after writing_.
  mutable Mutex mutex_;
  std::shared_ptr<LogEngine> current_ ABSL_GUARDED_BY(mutex_);

  // Only the stage's thread uses these. Readers may use RocksDB for a moment after the migration.
  std::shared_ptr<LogEngine> rocks_;
  std::optional<env::Instant> next_;
  std::optional<metrics::Source> metrics_;
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_MIGRATING_LOG_ENGINE_H_
