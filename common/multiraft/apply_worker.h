// The stage that applies committed entries of many groups: one engine write for all that waits, up
// to a bound of bytes, with each group's applied position in the same batch.
//
// With many groups the positions would be as many rows as the data, and only a flush needs them. So
// a hibernated group saves none for idempotent commands until its next other command, its waking or
// a sweep. Every command that reads therefore finds exactly the state of the entries before it: the
// entries that a crash replays over newer data are all idempotent, and precede it.
//
// Thread: its own; it owns the state machines of its groups. Place in the pipeline: RaftWorker ->
// ApplyWorker -> callbacks of the proposals, then Applied -> RaftWorker. Snapshots and tables are
// installed by the InstallWorker.
#ifndef FLOTILLA_COMMON_MULTIRAFT_APPLY_WORKER_H_
#define FLOTILLA_COMMON_MULTIRAFT_APPLY_WORKER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "common/engine/kv_engine.h"
#include "common/env/inbox.h"
#include "common/env/log_window.h"
#include "common/env/stage.h"
#include "common/env/wake_gate.h"
#include "common/multiraft/apply_task.h"
#include "common/multiraft/host_metrics.h"
#include "common/multiraft/state_machine.h"
#include "common/multiraft/worker_inbox.h"
#include "common/raft/types.h"

namespace flotilla::multiraft {

struct InstallTask {
  // It calls a state machine, which no other thread does until `done` has been called.
  absl::AnyInvocable<CommandResult() &&> install;
  // On this stage's thread.
  absl::AnyInvocable<void(CommandResult) &&> done;
  // The engine is flushed between the two.
  bool needs_flush = false;
};

// The stage that replaces the states of groups by snapshots, and ingests tables. That takes files
// to be checked and flushes to be waited for; meanwhile the apply workers proceed with all other
// groups, of which this store may lead some.
//
// Thread: its own. Place in the pipeline: ApplyWorker -> InstallWorker -> the same ApplyWorker,
// which keeps what follows for the group until then.
class InstallWorker final : public env::Stage {
 public:
  // At most this many groups share a flush and wait for each other.
  static constexpr size_t kMaxAtOnce = 16;

  // `engine` must outlive it.
  explicit InstallWorker(engine::KvEngine* engine) : engine_(engine) {}

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }

  // Thread-safe. Each group has at most one task waiting.
  void Submit(InstallTask task) { inbox_.PushCompletion(std::move(task)); }

  std::string_view name() const override { return "install"; }
  bool in_background() const override { return true; }
  bool RunOnce() override;

 private:
  engine::KvEngine* const engine_;
  env::Inbox<InstallTask> inbox_{std::numeric_limits<size_t>::max()};
  std::vector<InstallTask> taken_;
  std::deque<InstallTask> waiting_;
};

// All must outlive the worker.
struct ApplyDependencies {
  engine::KvEngine* engine = nullptr;
  const Router* router = nullptr;
  InstallWorker* installer = nullptr;
  const env::Clock* clock = nullptr;
  HostMetrics* metrics = nullptr;
  // Logs slow writes; null: not logged.
  env::SlowLog* slow_log = nullptr;
  // Held while callbacks run; null: none.
  env::WakeGate* response_gate = nullptr;
  // Deferred positions are saved after so much was applied, or after so long. Until then a flush
  // does not let the logs be truncated.
  uint64_t max_unsaved_bytes = 0;
  env::Duration max_unsaved_time = {};
};

class ApplyWorker final : public env::Stage, private ApplyContext {
 public:
  // Bytes of an engine write after which the next one is begun.
  static constexpr size_t kMaxBatchBytes = 1 << 20;

  ApplyWorker(int number, const ApplyDependencies& dependencies);
  // Proposals whose entries still wait become undetermined.
  ~ApplyWorker() override;

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }

  // Thread-safe. Never refuses: raft workers look at queued_bytes() before they let more in.
  void Submit(ApplyRound round);
  // Bytes of entries submitted and not applied yet. Thread-safe.
  uint64_t queued_bytes() const { return queued_bytes_.load(std::memory_order_relaxed); }
  // Whether a round waits or runs, and the number of batches so far. Thread-safe.
  bool has_work() const { return progress_.open_rounds.load(std::memory_order_relaxed) > 0; }
  uint64_t batches() const { return progress_.batches.load(std::memory_order_relaxed); }

  std::string_view name() const override { return name_; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return unsaved_.due; }

 private:
  // So many deferred positions are saved with one batch.
  static constexpr size_t kMaxSavedAtOnce = 1024;

  // An entry without effects touches only its first cache line.
  struct alignas(64) Group {
    RegionId region_id;
    Incarnation incarnation;
    int raft_worker = 0;
    std::unique_ptr<StateMachine> state_machine;
    raft::EntryId applied;
    bool dirty = false;  // Listed in dirty_: applied moved since the last write.
    // The stored position is older than `applied`; and it must not be after the next write.
    bool is_unsaved = false;
    bool must_save = false;
    bool awaits_sweep = false;  // It is listed in unsaved_.
    // While the install worker has the state machine, `held` keeps what follows.
    bool is_lent = false;
    // The entry after `applied` has been ingested.
    bool is_next_ingested = false;
    bool has_events = false;
    std::vector<AppliedEvent> events;
    std::optional<raft::SnapshotMeta> installing;
    std::vector<ApplyTask> held;
  };
  struct Answer {
    ProposalWaiter waiter;
    absl::StatusOr<Applied> result;
  };
  // The times at which an entry passed each stage.
  struct Timeline {
    RegionId region_id;
    raft::EntryId at;
    env::Instant came;
    env::Instant proposed;
    env::Instant committed;
  };

  // ApplyContext, for the state machine that is being called.
  raft::EntryId at() const override { return at_; }
  engine::WriteBatch& batch() override { return *batch_; }
  void WriteOut() override;

  void PrefetchGroups(const ApplyRound& round);
  void Handle(ApplyTask& task);
  // True: the install worker has the task's group, which keeps the task until then.
  bool HoldIfInstalling(ApplyTask& task);
  void Run(StartApplying& task);
  void Run(ApplyEntries& task) { Apply(GroupOf(task.region_id), task); }
  void Run(SavePosition& task) { Save(GroupOf(task.region_id)); }
  void Run(ApplySnapshot& task);
  void Run(SnapshotApplied& task);
  void Run(EntryIngested& task);
  void Run(StopApplying& task);
  void Apply(Group& group, ApplyEntries& task);
  // True: the install worker has got the entry's command, which is to be applied afterwards.
  bool MaybeIngest(Group& group, const raft::Entry& entry);
  void SubmitOne(ApplyTask task);
  void ResumeHeld(Group& group);
  // Returns whether all of them were idempotent.
  bool ApplyCommands(Group& group, const raft::Entry& entry, PendingEntry* pending);
  void ApplyConfChange(Group& group, const raft::Entry& entry, PendingEntry* pending);
  // Keeps the answer until its writes are visible, and the effect for the raft worker.
  void Finish(Group& group, CommandResult result, std::optional<raft::ConfChange> change,
              ProposalWaiter* waiter);
  Group& GroupOf(RegionId region_id);
  void MarkDirty(Group& group);
  // Adds the group's position to the batch, unless it is stored. REQUIRES: between two entries.
  void Save(Group& group);
  void Defer(Group& group);
  // Returns true if it has left some for the next call.
  bool MaybeSweep();

  // Writes the batch with the applied positions of its groups, then answers and reports. REQUIRES:
  // between two entries.
  void WriteBatchOut();
  // Records the latency of a written batch that had waiting callers.
  void MeasureBatch();
  void RunCallbacks();
  static void AddEvent(Group& group, AppliedEvent event);
  void Report(Group& group, std::unique_ptr<raft::ConfState> installed);
  void SendReports();

  const std::string name_;
  const ApplyDependencies deps_;
  env::Inbox<ApplyRound> inbox_;
  std::atomic<uint64_t> queued_bytes_{0};
  struct {
    std::atomic<uint64_t> open_rounds{0};
    std::atomic<uint64_t> batches{0};
  } progress_;

  std::vector<ApplyRound> taken_;
  uint64_t held_bytes_ = 0;  // The size of the entries in `held`, over all groups.
  // The groups that have deferred a position since the last sweep.
  struct {
    std::vector<Group*> groups;
    uint64_t bytes = 0;
    std::optional<env::Instant> due;
    // The running sweep has yet to look at these.
    std::vector<Group*> swept;
  } unsaved_;
  absl::flat_hash_map<RegionId, std::unique_ptr<Group>> groups_;
  std::unique_ptr<engine::WriteBatch> batch_;
  uint64_t batch_entries_ = 0;
  // Commit time of the batch's first entry with a waiting caller.
  std::optional<env::Instant> batch_since_;
  // The earliest request among the entries with waiting callers.
  std::optional<Timeline> batch_oldest_;
  // The latest entry with a waiting caller.
  Timeline timeline_;
  std::vector<Group*> dirty_;
  std::vector<Answer> answers_;
  std::vector<std::vector<GroupApplied>> reports_;  // By raft worker.
  raft::EntryId at_;
  bool own_entry_ = false;  // The command that is being applied is its entry's only one.
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_APPLY_WORKER_H_
