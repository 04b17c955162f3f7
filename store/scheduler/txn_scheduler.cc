#include "store/scheduler/txn_scheduler.h"

#include <algorithm>
#include <utility>

#include "store/scheduler/txn_task.h"

namespace flotilla::store {
namespace {

// The resolution of timeouts, while anything waits.
constexpr env::Duration kSweepInterval = std::chrono::milliseconds(10);

absl::Status StoreIsStopping() { return absl::UnavailableError("the store is stopping"); }

absl::Status NotLeaderOf(const RegionView& view) {
  if (view.IsLedHere()) return errors::StaleCommand();
  return errors::NotLeader(view.region.id(), view.region.FindPeer(PeerId(view.peer->leader)));
}

bool HasMoved(const RegionView& view) {
  return !view.IsLedHere() || view.peer->applied_version.load() != view.region.version();
}

}  // namespace

TxnScheduler::TxnScheduler(const KvDependencies& store, const KvLimits& limits, ReadGuard* guard,
                           metrics::Registry* metrics)
    : store_(store),
      limits_(limits),
      guard_(guard),
      waits_(static_cast<uint64_t>(store.clock->WallMillis()) << 20),
      deadlocks_(metrics->AddCounter("flotilla_txn_deadlocks_total",
                                     "Lock requests refused because they would deadlock")),
      lock_wait_seconds_(metrics->AddHistogram("flotilla_txn_lock_wait_seconds",
                                               "Time that lock requests waited, of those that did",
                                               metrics::LatencyBounds())),
      figures_(metrics, [this](metrics::Samples& samples) {
        MutexLock lock(mutex_);
        samples.AddGauge("flotilla_txn_lock_waiters", "Requests that wait for a lock",
                         static_cast<double>(waits_.size()));
        samples.AddGauge("flotilla_txn_latch_waiters",
                         "Commands that wait for an earlier command on the same key",
                         static_cast<double>(CountUnlatched()));
        samples.AddGauge("flotilla_txn_deferred_commits",
                         "Commits of decided transactions that wait for their region's next entry",
                         static_cast<double>(deferred_.size()));
      }) {}

TxnScheduler::~TxnScheduler() {
  // A round that was cut short leaves commands, which must release their latches while those exist.
  taken_.clear();
  Stop();
}

void TxnScheduler::Run(TxnCommand command) {
  const RegionId region_id = command.view->region.id();
  // A request may be waiting for one of the commit's locks.
  if (command.is_deferrable && !has_waits_ && command.view->IsLedHere() &&
      deferred_.Add(command, store_.clock->Now())) {
    if (is_stopped_) [[unlikely]]
      return Stop();
    return Deliver({.latched = {}, .starts_sweeps = !is_sweeping_.exchange(true)});
  }
  StartAll(deferred_.Take(region_id));
  Start(std::move(command));
}

void TxnScheduler::StartAll(std::vector<TxnCommand> commits) {
  for (TxnCommand& commit : commits) Start(std::move(commit));
}

void TxnScheduler::Start(TxnCommand command) {
  auto task = std::make_unique<Task>();
  task->command = std::move(command);
  task->since = store_.clock->Now();
  task->deadline = task->since + LocalReader::TimeOf(*task->command.context);
  task->until = std::min(task->since + task->command.lock_wait, task->deadline);
  task->start_ts = task->command.start_ts;
  task->holds_locks = task->command.holds_locks;
  task->keeps_place = task->command.keeps_place;
  task->resource_tag = task->command.context->resource_group_tag();
  if (!task->command.view->IsLedHere()) {
    absl::Status status = NotLeaderOf(*task->command.view);
    return Finish(std::move(task), std::move(status));
  }
  const txn::Timestamp version = task->command.reads_at;
  if (guard_->TryRaise(version)) [[likely]]
    return Latch(std::move(task));
  guard_->RaiseAfterCheck(version, [this, task = std::move(task)](absl::Status status) mutable {
    if (!status.ok()) return Finish(std::move(task), std::move(status));
    Latch(std::move(task));
  });
}

void TxnScheduler::RunInternal(RegionViewPtr view, std::vector<std::string> engine_keys,
                               absl::AnyInvocable<absl::StatusOr<std::string>()> decide,
                               rpc::Done done) {
  auto context = std::make_unique<kvrpcpb::Context>();
  context->set_region_id(view->region.id().value());
  *context->mutable_region_epoch() = view->region.meta().region_epoch();
  *context->mutable_peer() = view->self;
  context->set_max_execution_duration_ms(env::Millis(multiraft::kOwnProposalTimeout));
  TxnCommand command;
  command.context = context.get();
  command.view = std::move(view);
  command.keys = std::move(engine_keys);
  command.decide = [decide = std::move(decide)](auto, TxnDecision& decision) mutable {
    absl::StatusOr<std::string> entry = decide();
    if (entry.ok()) decision.command.swap(*entry);
    return entry.status();
  };
  command.done = [context = std::move(context), done = std::move(done)](
                     absl::Status status) mutable { std::move(done)(std::move(status)); };
  Run(std::move(command));
}

void TxnScheduler::Latch(TaskPtr task) {
  if (is_stopped_) [[unlikely]]
    return Finish(std::move(task), StoreIsStopping());
  const bool is_large = task->command.keys.size() > limits_.max_inline_pairs;
  Wakeups wakeups;
  Enqueue(std::move(task), wakeups);
  if (wakeups.latched.empty()) return Deliver(std::move(wakeups));
  task = std::move(wakeups.latched.front());
  is_large ? Resume(std::move(task)) : ConfirmLeader(std::move(task));
}

void TxnScheduler::Enqueue(TaskPtr task, Wakeups& wakeups) {
  task->claim = std::make_unique<Claim>(this);
  Claim& claim = *task->claim;
  const std::vector<std::string>& keys = task->command.keys;
  const RegionId region_id = task->command.view->region.id();
  Shard& shard = ShardOf(region_id);
  MutexLock lock(shard.mutex);
  bool holds = false;
  if (keys.empty()) {
    holds = shard.latches.AcquireRegion(claim, region_id);
  } else if (task->has_turn && keys.size() == 1) {
    holds = shard.latches.AcquireNext(claim, region_id, keys.front());
  } else {
    holds = shard.latches.Acquire(claim, region_id, keys);
  }
  if (holds) return wakeups.latched.push_back(std::move(task));
  claim.arrival = ++shard.arrivals;
  shard.unlatched.emplace(claim.arrival, std::move(task));
  wakeups.starts_sweeps |= !is_sweeping_.exchange(true);
}

size_t TxnScheduler::CountUnlatched() const {
  size_t count = 0;
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    count += shard.unlatched.size();
  }
  return count;
}

void TxnScheduler::Resume(TaskPtr task) {
  Post([this, task = std::move(task)](absl::Status status) mutable {
    if (!status.ok()) return Finish(std::move(task), std::move(status));
    ConfirmLeader(std::move(task));
  });
}

// An answer without a write is a linearizable read, so it needs a permit like any other.
void TxnScheduler::ConfirmLeader(TaskPtr task) {
  if (const auto permit = store_.reader->PermitByLease(task->command.view)) [[likely]]
    return Decide(std::move(task), *permit);
  const kvrpcpb::Context& context = *task->command.context;
  store_.reader->Read(context, Access::kAny,
                      [this, task = std::move(task)](absl::StatusOr<ReadPermit> permit) mutable {
                        Post([this, task = std::move(task),
                              permit = std::move(permit)](absl::Status status) mutable {
                          if (status.ok()) status = permit.status();
                          if (!status.ok()) return Finish(std::move(task), std::move(status));
                          Decide(std::move(task), *permit);
                        });
                      });
}

void TxnScheduler::Decide(TaskPtr task, const ReadPermit& permit) {
  TxnCommand& command = task->command;
  const RegionView& view = *permit.view;
  // Before the engine is read: it then holds all writes of earlier terms.
  const Term term(view.peer->ready_term.load());
  if (term == Term() || term != task->term.value_or(term)) {
    return Finish(std::move(task), NotLeaderOf(view));
  }
  if (command.prepare != nullptr) [[unlikely]]
    return Prepare(std::move(task), term);
  if (task->keeps_place && WaitForTurn(task)) return;
  std::optional<txn::Timestamp> max_ts = task->timestamp;
  if (command.takes_timestamp) {
    if (!max_ts.has_value()) return FetchTimestamp(std::move(task), term);
  } else if (command.min_commit_ts.has_value()) {
    // A merge changes the version and not the term.
    const uint64_t key = term.value() << 32 ^ view.region.version();
    if (view.peer->max_ts_synced.load() == key) {
      Claim& claim = *task->claim;
      claim.memory_keys = std::move(command.keys);
      claim.memory = {claim.memory_keys, command.start_ts, *command.min_commit_ts, {}};
      max_ts = guard_->Lock(view.region.id(), claim.memory);
    } else if (!std::exchange(task->has_synced, true)) {
      return SyncMaxTs(std::move(task), key);
    }
  } else if (command.is_deferrable) {
    // Reads wait for it, instead of finding locks that their clients would have to resolve.
    Claim& claim = *task->claim;
    claim.memory_keys = std::move(command.keys);
    claim.memory = {claim.memory_keys, command.start_ts, command.start_ts, {}};
    guard_->Lock(view.region.id(), claim.memory, ReadGuard::Commit::kDecided);
  }
  task->decided_in = term;
  Evaluate(std::move(task), permit, max_ts);
}

void TxnScheduler::Evaluate(TaskPtr task, const ReadPermit& permit,
                            std::optional<txn::Timestamp> max_ts) {
  const auto decide = [own = task.get(), max_ts] {
    own->decision = {};
    return own->command.decide(max_ts, own->decision);
  };
  // Other commands must not wait for room: the requests that take it may wait for their latches.
  const rpc::InFlight* const room = task->command.returns_values ? store_.in_flight : nullptr;
  const bool is_bulk = task->command.demand.is_bulk;
  if (const auto decided = is_bulk ? std::nullopt : TryReadKeys(room, decide)) [[likely]]
    return Conclude(std::move(task), permit, *decided);
  const ReadOrder order(task->deadline, task->command.ticket);
  store_.ExecutorForKeys(/*is_heavy=*/is_bulk)
      ->Run(order, ReadKeys(room, is_bulk, decide),
            [this, permit, task = std::move(task)](const absl::Status& decided) mutable {
              Conclude(std::move(task), permit, decided);
            });
}

void TxnScheduler::Conclude(TaskPtr task, const ReadPermit& permit, const absl::Status& decided) {
  const RegionView& view = *permit.view;
  const TxnDecision& decision = task->decision;
  absl::Status status = permit.CheckAfterRead();
  // Latches do not hold back another leader, whose writes may have been applied between two reads.
  if (status.ok() && view.peer->ready_term.load() != task->decided_in.value()) [[unlikely]]
    status = NotLeaderOf(view);
  status.Update(decided);
  if (status.ok() && !decision.copies_values && decision.command.size() > limits_.max_entry_bytes) {
    status = errors::RaftEntryTooLarge(view.region.id(), decision.command.size(),
                                       limits_.max_entry_bytes);
  }
  if (status.ok() && decision.blocked != nullptr && WaitForLock(task, *decision.blocked)) return;
  if (!status.ok() || decision.command.empty()) return Finish(std::move(task), std::move(status));
  const bool makes_tables = store_.tables->Wants(decision.command, task->command.demand.is_bulk);
  makes_tables ? MakeTables(std::move(task)) : Propose(std::move(task));
}

void TxnScheduler::MakeTables(TaskPtr task) {
  std::string write = std::exchange(task->decision.command, {});
  const env::Instant deadline = task->deadline;
  store_.tables->Convert(
      std::move(write), deadline,
      [this, task = std::move(task)](absl::StatusOr<std::string> command) mutable {
        if (!command.ok()) return Finish(std::move(task), command.status());
        task->decision.command = *std::move(command);
        Propose(std::move(task), /*own_entry=*/true);
      });
}

// If PD does not answer, the commit falls back to two phases.
void TxnScheduler::SyncMaxTs(TaskPtr task, uint64_t key) {
  guard_->Sync([this, key, task = std::move(task)](absl::StatusOr<txn::Timestamp> now) mutable {
    if (now.ok()) task->command.view->peer->max_ts_synced.store(key);
    Resume(std::move(task));
  });
}

void TxnScheduler::Propose(TaskPtr task, bool own_entry) {
  TxnCommand& command = task->command;
  TxnDecision& decision = task->decision;
  Ticket* const ticket = command.ticket;
  const bool is_urgent = !command.demand.may_queue;
  task->claim->start_ts = command.start_ts;
  task->claim->locked = std::move(decision.locked);
  task->claim->unlocked = std::move(decision.unlocked);
  const RegionId region_id = command.view->region.id();
  multiraft::Proposal proposal;
  proposal.command = std::move(decision.command);
  proposal.own_entry = own_entry || decision.copies_values;
  proposal.term = task->decided_in;
  proposal.deadline = task->deadline;
  proposal.epoch_version = command.view->region.version();
  proposal.uses_reserve = command.demand.uses_reserve;
  proposal.adds_data = command.demand.adds_data || decision.copies_values;
  proposal.settled = std::move(task->claim);
  proposal.callback =
      [this, task = std::move(task)](const absl::StatusOr<multiraft::Applied>& applied) mutable {
        Finish(std::move(task), applied.status());
      };
  store_.writes->Propose(region_id, std::move(proposal), ticket, is_urgent);
}

void TxnScheduler::Finish(TaskPtr task, absl::Status status) {
  if (task->id != 0) [[unlikely]] {
    lock_wait_seconds_.Observe(env::Seconds(store_.clock->Now() - task->since));
    Wakeups wakeups;
    {
      MutexLock lock(mutex_);
      PassTurn(*task, wakeups);
    }
    Deliver(std::move(wakeups));
  }
  rpc::Done done = std::move(task->command.done);
  // First: a client that has its response may send the next command at once.
  task.reset();
  std::move(done)(std::move(status));
}

// Whether the proposal took effect is not known here. If it did not, a waiter is woken in vain, or
// later than it could be.
void TxnScheduler::Release(Claim& claim) {
  if (claim.memory.is_held()) {
    for (ReadGuard::Reader& reader : guard_->Unlock(claim.region_id, claim.memory))
      Post(std::move(reader.resume));
  }
  Wakeups wakeups;
  // A waiter for one of these keys was added under its latch, and so before this claim got it.
  if (has_waits_) {
    MutexLock lock(mutex_);
    const env::Instant now = store_.clock->Now();
    for (const std::string& key : claim.locked) waits_.OnLocked(key, claim.start_ts, now);
    for (const std::string& key : claim.unlocked) {
      waits_.OnUnlocked(key, now);
      // While the latch is still held, so that no newcomer gets the lock first.
      WakeFirst(key, wakeups);
    }
    wakeups.waits_changed = waits_.has_changes();
  }
  {
    Shard& shard = ShardOf(claim.region_id);
    MutexLock lock(shard.mutex);
    std::vector<Latches::Ticket*> holders;
    shard.latches.Release(claim, holders);
    for (Latches::Ticket* holder : holders) {
      // Missing if a sweep is about to fail it.
      auto waiting = shard.unlatched.extract(static_cast<Claim*>(holder)->arrival);
      if (!waiting.empty()) wakeups.latched.push_back(std::move(waiting.mapped()));
    }
  }
  Deliver(std::move(wakeups));
}

void TxnScheduler::Deliver(Wakeups wakeups) {
  for (TaskPtr& task : wakeups.latched) {
    EndStage(task->command.ticket, Ticket::kLocks, store_.clock->Now());
    // Otherwise the commands of a contended key would pass the whole queue one after the other.
    task->command.demand.may_queue = false;
    Resume(std::move(task));
  }
  if (wakeups.starts_sweeps) {
    Post([this](const absl::Status& status) {
      // It began to wait while the store stopped.
      if (!status.ok()) Stop();
    });
  }
  if (wakeups.waits_changed && detector_ != nullptr && !is_stopped_) detector_->Wake();
}

bool TxnScheduler::MustWait(const ReadSpan& span, txn::Timestamp version,
                            absl::FunctionRef<ReadGuard::Reader()> reader) {
  StartAll(deferred_.TakeIfRead(span));
  if (!guard_->MustWait(span, version, reader)) [[likely]]
    return false;
  Deliver({.latched = {}, .starts_sweeps = !is_sweeping_.exchange(true)});
  return true;
}

void TxnScheduler::Post(rpc::Done work) {
  if (is_stopped_) [[unlikely]]
    return std::move(work)(StoreIsStopping());
  inbox_.PushCompletion(std::move(work));
  if (is_stopped_) [[unlikely]]
    Stop();
}

bool TxnScheduler::RunOnce() {
  inbox_.TakeAll(taken_);
  for (rpc::Done& work : taken_) std::move(work)(absl::OkStatus());
  taken_.clear();
  const env::Instant now = store_.clock->Now();
  if (next_sweep_.has_value() && now < *next_sweep_) return false;
  if (next_sweep_.has_value()) Sweep(now);
  // This comes first, so that a wait which the following lines do not see wakes the stage.
  is_sweeping_ = false;
  {
    MutexLock lock(mutex_);
    has_waits_ = !waits_.empty();
  }
  const bool has_waiting =
      has_waits_ || deferred_.size() > 0 || guard_->has_readers() || CountUnlatched() > 0;
  if (has_waiting) is_sweeping_ = true;
  next_sweep_ = has_waiting ? std::optional(now + kSweepInterval) : std::nullopt;
  return false;
}

void TxnScheduler::Sweep(env::Instant now) {
  StartAll(deferred_.TakeDue(now));
  std::vector<TaskPtr> failed;
  Wakeups wakeups;
  {
    MutexLock lock(mutex_);
    const auto is_due = [now](const LockWaits::Waiter& waiter) {
      return waiter.retry_at <= now || HasMoved(*static_cast<const Task&>(waiter).command.view);
    };
    // They decide again, and so find the lock free, or the error to answer with.
    for (LockWaits::Waiter* waiter : waits_.TakeIf(now, is_due)) {
      Enqueue(TaskPtr(static_cast<Task*>(waiter)), wakeups);
    }
    wakeups.waits_changed = waits_.has_changes();
  }
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    for (auto& [arrival, task] : shard.unlatched) {
      if (task->deadline <= now || !task->command.view->IsLedHere())
        failed.push_back(std::move(task));
    }
    std::erase_if(shard.unlatched, [](const auto& entry) { return entry.second == nullptr; });
  }
  const absl::Status late =
      is_stopped_ ? StoreIsStopping()
                  : absl::DeadlineExceededError("an earlier write of the key is still under way");
  for (TaskPtr& task : failed) {
    const RegionViewPtr view = task->command.view;
    Finish(std::move(task), view->IsLedHere() ? late : NotLeaderOf(*view));
  }
  for (ReadGuard::Reader& reader : guard_->TakeExpired(now)) std::move(reader.resume)(late);
  Deliver(std::move(wakeups));
}

void TxnScheduler::Stop() {
  is_stopped_ = true;
  is_sweeping_ = false;
  Sweep(env::Instant::max());
  std::vector<rpc::Done> posted;
  inbox_.TakeAll(posted);
  for (rpc::Done& work : posted) std::move(work)(StoreIsStopping());
}

}  // namespace flotilla::store
