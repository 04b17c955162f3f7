#include "common/multiraft/apply_worker.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/prefetch.h"
#include "common/env/thread_scheduler.h"
#include "common/errors/region_error.h"
#include "common/multiraft/command_frame.h"

namespace flotilla::multiraft {
namespace {

void AnswerStopped(std::vector<ApplyTask>& tasks) {
  for (ApplyTask& task : tasks) {
    auto* entries = std::get_if<ApplyEntries>(&task);
    if (entries == nullptr) continue;
    for (PendingEntry& pending : entries->pending) {
      pending.Answer(errors::Undetermined("the host stopped before the proposal was applied"));
    }
  }
}

}  // namespace

bool InstallWorker::RunOnce() {
  inbox_.TakeAll(taken_);
  for (InstallTask& task : taken_) waiting_.push_back(std::move(task));
  taken_.clear();
  if (waiting_.empty()) return false;
  std::vector<std::pair<InstallTask, CommandResult>> installed;
  while (!waiting_.empty() && installed.size() < kMaxAtOnce) {
    InstallTask task = std::move(waiting_.front());
    waiting_.pop_front();
    CommandResult result = std::move(task.install)();
    if (task.needs_flush) {
      installed.emplace_back(std::move(task), std::move(result));
    } else {
      std::move(task.done)(std::move(result));
    }
  }
  if (installed.empty()) return false;
  CHECK_OK(engine_->Flush()) << "the data engine refuses to flush";
  for (auto& [task, result] : installed) std::move(task.done)(std::move(result));
  return !waiting_.empty();
}

ApplyWorker::ApplyWorker(int number, const ApplyDependencies& dependencies)
    : name_(absl::StrCat("apply-", number)),
      deps_(dependencies),
      inbox_(std::numeric_limits<size_t>::max()),
      batch_(deps_.engine->NewBatch()),
      reports_(deps_.router->workers()) {}

ApplyWorker::~ApplyWorker() {
  std::vector<ApplyRound> left;
  inbox_.TakeAll(left);
  for (ApplyRound& round : left) AnswerStopped(round.tasks);
  for (auto& [id, group] : groups_) AnswerStopped(group->held);
}

void ApplyWorker::Submit(ApplyRound round) {
  queued_bytes_.fetch_add(round.bytes, std::memory_order_relaxed);
  progress_.open_rounds.fetch_add(1, std::memory_order_relaxed);
  inbox_.PushCompletion(std::move(round));
}

bool ApplyWorker::RunOnce() {
  inbox_.TakeAll(taken_);
  uint64_t bytes = held_bytes_;
  for (ApplyRound& round : taken_) {
    PrefetchGroups(round);
    for (ApplyTask& task : round.tasks) Handle(task);
    bytes += round.bytes;
    unsaved_.bytes += round.bytes;
  }
  const bool has_more = MaybeSweep();
  // The raft workers are woken only after the write, which may block.
  const env::LentThread lent;
  WriteBatchOut();
  progress_.open_rounds.fetch_sub(taken_.size(), std::memory_order_relaxed);
  taken_.clear();
  queued_bytes_.fetch_sub(bytes - held_bytes_, std::memory_order_relaxed);
  return has_more;
}

// Each pass follows one more pointer, for all groups at once.
void ApplyWorker::PrefetchGroups(const ApplyRound& round) {
  constexpr size_t kMaxGroups = 256;
  absl::InlinedVector<const Group*, kMaxGroups> groups;
  for (const ApplyTask& task :
       std::span(round.tasks).first(std::min(kMaxGroups, round.tasks.size()))) {
    const auto* const entries = std::get_if<ApplyEntries>(&task);
    const auto found = entries == nullptr ? groups_.end() : groups_.find(entries->region_id);
    if (found != groups_.end()) Prefetch(groups.emplace_back(found->second.get()), 64);
  }
  for (const Group* group : groups) Prefetch(group->state_machine.get(), 64);
  for (const Group* group : groups) {
    if (!group->is_lent) group->state_machine->Prefetch();
  }
}

void ApplyWorker::Save(Group& group) {
  group.must_save = false;
  if (!std::exchange(group.is_unsaved, false)) return;
  at_ = group.applied;
  group.state_machine->PersistApplied(*this, group.applied);
}

void ApplyWorker::Defer(Group& group) {
  group.state_machine->DeferApplied(group.applied);
  if (std::exchange(group.awaits_sweep, true)) return;
  if (unsaved_.groups.empty()) unsaved_.due = deps_.clock->Now() + deps_.max_unsaved_time;
  unsaved_.groups.push_back(&group);
}

bool ApplyWorker::MaybeSweep() {
  if (!unsaved_.due.has_value()) {
    unsaved_.bytes = 0;
  } else if (unsaved_.swept.empty() &&
             (unsaved_.bytes >= deps_.max_unsaved_bytes || deps_.clock->Now() >= *unsaved_.due)) {
    unsaved_.swept.swap(unsaved_.groups);
    unsaved_.due.reset();
    unsaved_.bytes = 0;
  }
  for (size_t i = 0; i < kMaxSavedAtOnce && !unsaved_.swept.empty(); ++i) {
    unsaved_.swept.back()->awaits_sweep = false;
    Save(*unsaved_.swept.back());
    unsaved_.swept.pop_back();
  }
  return !unsaved_.swept.empty();
}

void ApplyWorker::Handle(ApplyTask& task) {
  if (auto* const entries = std::get_if<ApplyEntries>(&task)) {
    if (Group& group = GroupOf(entries->region_id); !group.is_lent) return Apply(group, *entries);
  }
  if (HoldIfInstalling(task)) return;
  std::visit([this](auto& t) { Run(t); }, task);
}

bool ApplyWorker::HoldIfInstalling(ApplyTask& task) {
  if (std::holds_alternative<SnapshotApplied>(task) ||
      std::holds_alternative<EntryIngested>(task)) {
    return false;
  }
  const auto it = groups_.find(std::visit([](const auto& t) { return t.region_id; }, task));
  if (it == groups_.end() || !it->second->is_lent) return false;
  if (const auto* entries = std::get_if<ApplyEntries>(&task)) held_bytes_ += entries->bytes;
  it->second->held.push_back(std::move(task));
  return true;
}

void ApplyWorker::Run(StartApplying& task) {
  auto group = std::make_unique<Group>();
  group->region_id = task.region_id;
  group->incarnation = task.incarnation;
  group->raft_worker = task.raft_worker;
  group->state_machine = std::move(task.state_machine);
  group->applied = task.applied;
  const bool added = groups_.emplace(task.region_id, std::move(group)).second;
  CHECK(added) << "region " << task.region_id << " is started twice";
}

void ApplyWorker::Run(StopApplying& task) {
  Group& group = GroupOf(task.region_id);
  Save(group);
  WriteBatchOut();
  if (group.awaits_sweep && std::erase(unsaved_.groups, &group) == 0)
    std::erase(unsaved_.swept, &group);
  if (task.clears_log) {
    CHECK_OK(group.state_machine->PrepareForLossOfLog()) << "region " << task.region_id;
  }
  deps_.router->worker(group.raft_worker).Push(GroupStopped{task.region_id});
  groups_.erase(task.region_id);
}

void ApplyWorker::Apply(Group& group, ApplyEntries& task) {
  auto pending = task.pending.begin();
  for (auto next = task.entries.begin(); next != task.entries.end(); ++next) {
    const raft::Entry& entry = *next;
    CHECK_EQ(entry.index, group.applied.index + 1) << "region " << task.region_id;
    if (MaybeIngest(group, entry)) [[unlikely]] {
      task.entries.erase(task.entries.begin(), next);
      task.pending.erase(task.pending.begin(), pending);
      held_bytes_ += task.bytes;
      group.held.emplace_back(std::move(task));
      return;
    }
    PendingEntry* waiting = nullptr;
    if (pending != task.pending.end() && pending->at.index == entry.index) {
      waiting = &*pending++;
      if (!batch_since_) batch_since_ = waiting->since;
      timeline_ = {task.region_id, waiting->at, waiting->came, waiting->proposed, waiting->since};
      if (!batch_oldest_ || waiting->came < batch_oldest_->came) batch_oldest_ = timeline_;
    }
    at_ = {entry.term, entry.index};
    bool is_idempotent = false;
    if (entry.type == raft::EntryType::kConfChange) {
      ApplyConfChange(group, entry, waiting);
    } else {
      is_idempotent = ApplyCommands(group, entry, waiting);
    }
    group.applied = {entry.term, entry.index};
    group.is_unsaved = true;
    group.must_save |= !task.may_defer || !is_idempotent;
    MarkDirty(group);
    ++batch_entries_;
    if (batch_->ByteSize() >= kMaxBatchBytes) WriteBatchOut();
  }
}

bool ApplyWorker::MaybeIngest(Group& group, const raft::Entry& entry) {
  if (std::exchange(group.is_next_ingested, false) || entry.type != raft::EntryType::kNormal) {
    return false;
  }
  CommandFrameReader frame(entry.data.view());
  std::string_view command;
  if (!frame.Next(command) || !group.state_machine->NeedsIngestion(command)) [[likely]]
    return false;
  CHECK(frame.AtEnd()) << "an ingestion must be proposed with own_entry";
  Save(group);
  WriteBatchOut();
  group.is_lent = true;
  const auto ingest = [machine = group.state_machine.get(), entry] {
    std::string_view own;
    CommandFrameReader(entry.data.view()).Next(own);
    machine->Ingest({entry.term, entry.index}, own);
    return CommandResult();
  };
  deps_.installer->Submit({ingest, [this, region_id = group.region_id](CommandResult) {
                             SubmitOne(EntryIngested{region_id});
                           }});
  return true;
}

void ApplyWorker::Run(EntryIngested& task) {
  Group& group = GroupOf(task.region_id);
  group.is_next_ingested = true;
  ResumeHeld(group);
}

bool ApplyWorker::ApplyCommands(Group& group, const raft::Entry& entry, PendingEntry* pending) {
  bool is_idempotent = true;
  CommandFrameReader frame(entry.data.view());
  std::string_view command;
  for (size_t i = 0; frame.Next(command); ++i) {
    own_entry_ = i == 0 && frame.AtEnd();
    CommandResult result = group.state_machine->Apply(*this, command);
    is_idempotent &= result.is_idempotent;
    ProposalWaiter* waiter = pending != nullptr ? &pending->waiters[i] : nullptr;
    if (waiter != nullptr || result.effect != nullptr)
      Finish(group, std::move(result), std::nullopt, waiter);
  }
  CHECK_OK(frame.status()) << "region " << group.region_id << " entry " << entry.index;
  return is_idempotent;
}

void ApplyWorker::ApplyConfChange(Group& group, const raft::Entry& entry, PendingEntry* pending) {
  absl::StatusOr<raft::ConfChange> change = raft::DecodeConfChange(entry.data.view());
  CHECK_OK(change.status()) << "region " << group.region_id << " entry " << entry.index;
  own_entry_ = true;
  CommandResult result = group.state_machine->ApplyConfChange(*this, *change);
  ProposalWaiter* waiter = pending != nullptr ? &pending->waiters[0] : nullptr;
  Finish(group, std::move(result), *std::move(change), waiter);
}

void ApplyWorker::Finish(Group& group, CommandResult result, std::optional<raft::ConfChange> change,
                         ProposalWaiter* waiter) {
  if (!result.status.ok()) change.reset();
  if (change || result.effect != nullptr) {
    AddEvent(group, {at_.index, std::move(change), std::move(result.effect)});
  }
  if (waiter == nullptr) return;
  if (result.status.ok()) {
    answers_.push_back(
        {std::exchange(*waiter, {}),
         Applied{at_, std::move(result.payload), timeline_.proposed, timeline_.committed}});
  } else {
    answers_.push_back({std::exchange(*waiter, {}), std::move(result.status)});
  }
}

void ApplyWorker::Run(ApplySnapshot& task) {
  Group& group = GroupOf(task.region_id);
  Save(group);
  WriteBatchOut();
  const raft::SnapshotMeta& meta = task.snapshot.meta;
  CHECK_GT(meta.index, group.applied.index) << "region " << task.region_id;
  group.installing = meta;
  group.is_lent = true;
  auto install = [machine = group.state_machine.get(), snapshot = std::move(task.snapshot)] {
    return machine->InstallSnapshot(snapshot);
  };
  auto done = [this, region_id = task.region_id](CommandResult result) {
    SubmitOne(SnapshotApplied{region_id, std::move(result)});
  };
  deps_.installer->Submit({std::move(install), std::move(done), /*needs_flush=*/true});
}

void ApplyWorker::SubmitOne(ApplyTask task) {
  ApplyRound round;
  round.tasks.push_back(std::move(task));
  Submit(std::move(round));
}

void ApplyWorker::Run(SnapshotApplied& task) {
  Group& group = GroupOf(task.region_id);
  const raft::SnapshotMeta meta = *std::exchange(group.installing, std::nullopt);
  CHECK_OK(task.result.status) << "region " << task.region_id << " snapshot at " << meta.index;
  group.applied = {meta.term, meta.index};
  if (task.result.effect != nullptr)
    AddEvent(group, {meta.index, std::nullopt, std::move(task.result.effect)});
  deps_.metrics->snapshots_installed.Increment();
  Report(group, std::make_unique<raft::ConfState>(meta.conf_state));
  SendReports();
  ResumeHeld(group);
}

void ApplyWorker::ResumeHeld(Group& group) {
  group.is_lent = false;
  // Among them may be the next snapshot, which holds what follows it, or the group's end.
  std::vector<ApplyTask> held = std::exchange(group.held, {});
  for (ApplyTask& next : held) {
    if (const auto* entries = std::get_if<ApplyEntries>(&next)) held_bytes_ -= entries->bytes;
    Handle(next);
  }
}

ApplyWorker::Group& ApplyWorker::GroupOf(RegionId region_id) {
  auto it = groups_.find(region_id);
  CHECK(it != groups_.end()) << "region " << region_id << " is not started here";
  return *it->second;
}

void ApplyWorker::MarkDirty(Group& group) {
  if (group.dirty) return;
  group.dirty = true;
  dirty_.push_back(&group);
}

void ApplyWorker::WriteOut() {
  // The batch holds whole entries only, so that a crash after a flush of what is written now
  // replays from the entry that is being applied:
  //  1. An entry holds cas(k, 1 -> 2) and cas(k, 0 -> 1); k is 0. The first fails, the second sets
  //     k to 1.
  //  2. If the second one's result were flushed before the entry's position, a replay would start
  //     with k = 1: the first would set it to 2 and the second fail.
  CHECK(own_entry_) << "a command that reads must be proposed with own_entry";
  const raft::EntryId at = at_;
  WriteBatchOut();
  at_ = at;
}

void ApplyWorker::MeasureBatch() {
  const env::Instant now = deps_.clock->Now();
  deps_.metrics->apply_seconds.Observe(env::Seconds(now - *batch_since_));
  batch_since_.reset();
  const Timeline oldest = *std::exchange(batch_oldest_, std::nullopt);
  if (deps_.slow_log == nullptr || !deps_.slow_log->IsSlow(now - oldest.came)) [[likely]]
    return;
  deps_.slow_log->Write(now, now - oldest.came, [&] {
    return fmt::format(
        "region {}: a write took {:.3f} s: {:.3f} s until it was proposed, {:.3f} s "
        "until it was committed, {:.3f} s until it was applied; entry {} of term {}",
        oldest.region_id, env::Seconds(now - oldest.came),
        env::Seconds(oldest.proposed - oldest.came),
        env::Seconds(oldest.committed - oldest.proposed), env::Seconds(now - oldest.committed),
        oldest.at.index, oldest.at.term);
  });
}

void ApplyWorker::RunCallbacks() {
  const env::WakeGate::Hold hold(deps_.response_gate);
  for (auto& [waiter, result] : answers_) {
    // First: a client that has its response may send the next command for those keys at once.
    waiter.settled.reset();
    if (waiter.callback) std::move(waiter.callback)(std::move(result));
  }
  answers_.clear();
}

void ApplyWorker::WriteBatchOut() {
  for (Group* group : dirty_) group->must_save || !group->is_unsaved ? Save(*group) : Defer(*group);
  if (!dirty_.empty() || !batch_->empty()) {
    CHECK_OK(deps_.engine->Write(*batch_)) << "applied entries could not be written";
    deps_.metrics->apply_batch_entries.Observe(static_cast<double>(batch_entries_));
    deps_.metrics->apply_batch_bytes.Observe(static_cast<double>(batch_->ByteSize()));
    if (batch_since_) MeasureBatch();
    batch_->Clear();
    batch_entries_ = 0;
  }
  if (!answers_.empty()) RunCallbacks();
  for (Group* group : dirty_) {
    group->dirty = false;
    Report(*group, nullptr);
  }
  dirty_.clear();
  progress_.batches.fetch_add(1, std::memory_order_relaxed);
  SendReports();
}

void ApplyWorker::AddEvent(Group& group, AppliedEvent event) {
  group.events.push_back(std::move(event));
  group.has_events = true;
}

void ApplyWorker::Report(Group& group, std::unique_ptr<raft::ConfState> installed) {
  GroupApplied& report = reports_[group.raft_worker].emplace_back();
  report.region_id = group.region_id;
  report.incarnation = group.incarnation;
  report.at = group.applied;
  report.installed = std::move(installed);
  if (std::exchange(group.has_events, false)) report.events.swap(group.events);
}

void ApplyWorker::SendReports() {
  for (size_t i = 0; i < reports_.size(); ++i) {
    if (reports_[i].empty()) continue;
    deps_.router->worker(static_cast<int>(i)).Push(AppliedGroups{TakeRound(reports_[i])});
  }
}

}  // namespace flotilla::multiraft
