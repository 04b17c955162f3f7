// Runs scheduled backups while this member leads, one at a time, and records how they have ended.
// It also keeps their logs running. A run or a log is a process of its own, so that PD keeps its
// memory and latency whatever the data are.
//
// Thread: its own.
#ifndef FLOTILLA_PD_LEADER_BACKUP_SCHEDULER_H_
#define FLOTILLA_PD_LEADER_BACKUP_SCHEDULER_H_

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "common/env/stage.h"
#include "pd/leader/leader_state.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// One run. Its destruction ends it.
class BackupRun {
 public:
  virtual ~BackupRun() = default;
  // None: it is still running. It does not block.
  virtual std::optional<absl::Status> Outcome() = 0;
};

class BackupScheduler final : public env::Stage {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(500);
  static constexpr env::Duration kDefaultTimeLimit = std::chrono::hours(12);

  // All must outlive it.
  struct Parts {
    const env::Clock* clock = nullptr;
    MetaStore* store = nullptr;
    std::string member;
    // Null while this member does not lead.
    std::function<std::shared_ptr<LeaderState>()> leader;
    std::function<std::unique_ptr<BackupRun>(const backup::v1::Schedule&, bool is_log)> start;
  };
  explicit BackupScheduler(Parts parts) : parts_(std::move(parts)) {}

  std::string_view name() const override { return "backups"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_; }

 private:
  struct Log {
    // It is null between a failure and the next start.
    std::unique_ptr<BackupRun> run;
    int64_t set_ms = 0;
    env::Instant next_start;
  };

  void KeepLogs(const backup::v1::Jobs& jobs);
  void StartDue(const backup::v1::Jobs& jobs);
  void Record(const absl::Status& outcome);
  void ProposeRecord();

  const Parts parts_;
  env::Instant next_;
  // By the names of their schedules.
  std::map<std::string, Log> logs_;
  // These describe the present run.
  std::unique_ptr<BackupRun> run_;
  backup::v1::Run record_;
  int64_t set_ms_ = 0;
  env::Duration time_limit_{};
  env::Instant started_;
  Term term_;
  // Until a run is recorded, its schedule would still look due.
  enum class Recording { kDone, kProposed, kFailed };
  const std::shared_ptr<std::atomic<Recording>> recording_ =
      std::make_shared<std::atomic<Recording>>(Recording::kDone);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_LEADER_BACKUP_SCHEDULER_H_
