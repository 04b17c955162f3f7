// What the leader does by itself: patrols the regions and lets the checkers and schedulers, which
// are pure functions, decide; submits the operators; repeats instructions that may be lost.
//
// Thread: Tick is called by the leadership stage; all else by any thread.
#ifndef FLOTILLA_PD_SCHEDULE_COORDINATOR_H_
#define FLOTILLA_PD_SCHEDULE_COORDINATOR_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/random.h"
#include "flotilla/steering.pb.h"
#include "pd/cluster/cluster.h"
#include "pd/cluster/heartbeat_streams.h"
#include "pd/schedule/checker/checker.h"
#include "pd/schedule/operator_controller.h"
#include "pd/schedule/patrol.h"
#include "pd/schedule/peer_id_pool.h"
#include "pd/schedule/progress.h"
#include "pd/schedule/repair_queue.h"
#include "pd/schedule/scheduler/scheduler.h"
#include "pd/schedule/split_queue.h"

namespace flotilla::pd {

// What each scheduler and checker did since this leadership began, and why it did nothing the last
// time: for diagnosis.
//
// Thread-safe.
class ScheduleLog {
 public:
  struct Entry {
    uint64_t operators_made = 0;
    std::string diagnosis;
    // Reported in the present round of the patrol.
    bool is_new = false;
  };

  void OnOperator(std::string_view name, std::string diagnosis) {
    MutexLock lock(mutex_);
    Entry& entry = entries_[std::string(name)];
    ++entry.operators_made;
    entry.diagnosis = std::move(diagnosis);
    entry.is_new = true;
  }
  void OnNothing(std::string_view name, std::string diagnosis) {
    MutexLock lock(mutex_);
    Entry& entry = entries_[std::string(name)];
    entry.diagnosis = std::move(diagnosis);
    entry.is_new = true;
  }
  // A round of the patrol has ended, so the checker's findings from earlier rounds are obsolete.
  void OnRound(std::string_view name) {
    MutexLock lock(mutex_);
    Entry& entry = entries_[std::string(name)];
    if (!entry.is_new) entry.diagnosis = "no region needs it";
    entry.is_new = false;
  }
  Entry Get(std::string_view name) const {
    MutexLock lock(mutex_);
    const auto it = entries_.find(std::string(name));
    return it == entries_.end() ? Entry() : it->second;
  }

  struct Backlog {
    Progress::Notes notes;
    size_t queued_repairs = 0;
  };
  void SetBacklog(Backlog backlog) {
    MutexLock lock(mutex_);
    backlog_ = std::move(backlog);
  }
  Backlog backlog() const {
    MutexLock lock(mutex_);
    return backlog_;
  }

 private:
  mutable Mutex mutex_;
  Backlog backlog_ ABSL_GUARDED_BY(mutex_);
  absl::btree_map<std::string, Entry> entries_ ABSL_GUARDED_BY(mutex_);
};

class Coordinator {
 public:
  // What it works on; all must outlive it.
  struct Parts {
    Cluster* cluster = nullptr;
    OperatorController* operators = nullptr;
    HeartbeatStreams* streams = nullptr;
    const DirectiveBoard* directives = nullptr;
  };
  // Fetches `count` ids; the callback, which gets the first one, may run on any thread, at once or
  // after the coordinator is gone.
  using AllocateIds = absl::AnyInvocable<void(
      uint32_t count, absl::AnyInvocable<void(absl::StatusOr<uint64_t>) &&> done)>;

  // Makes a tombstone of a store that is lost or removed and has no replica left; repeated until it
  // is one.
  using BuryStore = absl::AnyInvocable<void(StoreId)>;

  Coordinator(Parts parts, env::Random random, AllocateIds allocate_ids, BuryStore bury_store);

  // One round of bounded work. The leadership stage calls it every tick_interval.
  void Tick();

  // Sends the region's leader the current step of its operator, if its stream is open.
  void Push(const RegionInfo& region);

  // Runs `look` with all that decisions are made by, under the locks: it must be short.
  void Look(absl::FunctionRef<void(const ScheduleView&)> look) const;
  // The same for many regions, but without operators and borders. It releases the locks in between,
  // so that heartbeats do not wait.
  void LookAtEach(const std::vector<RegionPtr>& regions,
                  absl::FunctionRef<void(const ScheduleView&, const RegionInfo&)> look) const;

  // A dry run of each scheduler, and the result of the latest survey. Begins the next survey with
  // its first batch, unless one is under way. It costs about one tick and changes no decision, not
  // even by using random numbers.
  steering::v1::OperatorPlan Plan();

  SplitQueue& splits() { return splits_; }
  const ScheduleLog& log() const { return log_; }

 private:
  // A dry run of the checkers on all regions, one batch in each tick. The patrol cannot do the
  // counting: it skips checkers that are paused or at their limit, and repeats a batch for as long
  // as that waits for peer ids.
  struct Survey {
    RegionId after;
    steering::v1::OperatorPlan plan;
  };

  // What the checkers have found in one tick.
  struct Findings {
    // Each has its checker's name.
    std::vector<std::pair<Operator, std::string_view>> operators;
    std::array<size_t, kOperatorKinds> limited = {};
    Influence influence;
  };

  // Look, with the requested split keys that the checkers also need.
  void LookToCheck(absl::FunctionRef<void(const CheckView&)> look) const;
  void FollowDirectives();
  void FollowPauses();
  void RunCheckers();
  // Finds the first thing that a checker has to do for the region, and tells the patrol when to
  // come back.
  RepairQueue::Outcome CheckRegion(const CheckView& view, const RegionInfo& region,
                                   Findings& found);
  // `again` is lowered to the time for which a checker waits.
  RepairQueue::Outcome AskCheckers(const CheckView& view, const RegionInfo& region, Findings& found,
                                   std::optional<env::Instant>& again);
  // Balance and merges leave the region as it is.
  bool IsLeftAlone(const ClusterView& view, const Directives& directives, RegionId id) const;
  void RunSchedulers();
  // Adds as many operators as the scheduler finds and the limits allow. False: run it again at
  // once, because it waits for peer ids, or probably has more to do.
  bool RunScheduler(const Scheduler& scheduler);
  // At most `limit` operators that are limited by kind (IsLimited), and some others, each decided
  // as if those before it were done; `why` there are no more, if that is not the limit.
  std::vector<Operator> Decide(const Scheduler& scheduler, size_t limit, std::string* why);
  void ContinueSurvey() ABSL_EXCLUSIVE_LOCKS_REQUIRED(survey_mutex_);
  void Remind();
  // Buries the stores that have been emptied, and describes the progress of the others.
  void ReviewStoresIfDue();
  void AcknowledgeReportsIfDue();
  // False: a step needs a new peer and there is no id yet.
  bool FillPeerIds(Operator& op);
  void RefillPeerIds();

  const Parts parts_;
  env::Random random_;
  AllocateIds allocate_ids_;
  BuryStore bury_store_;
  SplitQueue splits_;
  ScheduleLog log_;
  const std::shared_ptr<PeerIdPool> peer_ids_ = std::make_shared<PeerIdPool>();

  // It is taken before all other locks.
  Mutex survey_mutex_;
  std::optional<Survey> survey_ ABSL_GUARDED_BY(survey_mutex_);
  steering::v1::OperatorPlan surveyed_ ABSL_GUARDED_BY(survey_mutex_);

  // The stage's own.
  std::shared_ptr<const Directives> directives_;
  env::Instant now_;  // The time of the current tick.
  int64_t wall_ms_ = 0;
  Patrol patrol_;
  RepairQueue repairs_;
  Progress progress_;
  bool ids_wanted_ = false;
  absl::btree_map<std::string_view, env::Instant> asked_;  // When each scheduler found nothing.
  env::Instant last_review_{};
  env::Instant last_acknowledgement_{};
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_COORDINATOR_H_
