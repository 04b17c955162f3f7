#include "pd/schedule/coordinator.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/store_loss.h"

namespace flotilla::pd {
namespace {

constexpr env::Duration kReviewInterval = std::chrono::seconds(2);
// Well below the 10 s that a store waits for it.
constexpr env::Duration kAcknowledgeInterval = std::chrono::seconds(1);
// A scheduler that makes one operator at a time is asked so often, unless it moves leaders in bulk.
constexpr size_t kMaxDecisions = 8;
// A decision about leaders ranks all stores; with thousands of them there are fewer in a tick.
constexpr size_t kMaxStoresRanked = 100'000;
constexpr char kNoRoom[] = "the limit of concurrent operators of its kind is reached";
// Beyond this number of entries, a plan has one more for the remaining regions of each checker.
constexpr int kMaxPlannedEntries = 32;
constexpr int kMaxRegionsOfEntry = 5;

bool HasLostReplica(const ScheduleView& view, const RegionInfo& region) {
  const auto& peers = region.meta.peers();
  return std::any_of(peers.begin(), peers.end(), [&](const metapb::Peer& peer) {
    return IsGone(view, region, peer) && !IsDrained(view, region, peer);
  });
}

// In the order in which a tick tests it. `kind` is that of the scheduler or checker, which is not
// run without room for it, whatever kind its operator has.
std::string WhatBlocks(const OperatorController& operators, bool is_on, OperatorKind kind,
                       const Operator& op) {
  if (!is_on) return "paused";
  for (const OperatorKind limited : {kind, IsLimited(op) ? op.kind : kind}) {
    if (operators.HasRoom(limited)) continue;
    // It has no option.
    if (limited == OperatorKind::kSplit) return "the limit of concurrent splits is reached";
    return absl::StrCat("the limit schedule.max-", ToAbsl(KindName(limited)),
                        "-operators is reached");
  }
  return std::string(operators.CheckStoreLimits(op).message());
}

steering::v1::PlannedOperator ToPlanned(std::string_view scheduler, const Postponed& work) {
  steering::v1::PlannedOperator planned;
  planned.set_scheduler(std::string(scheduler));
  planned.set_desc(work.desc);
  planned.set_reason(work.reason);
  planned.set_blocker(work.blocker);
  return planned;
}

std::string WithoutDigits(std::string text) {
  std::erase_if(text, [](char c) { return absl::ascii_isdigit(static_cast<unsigned char>(c)); });
  return text;
}

// Regions share an entry if their blockers differ only in ids and counts.
void AddToPlan(std::string_view checker, const Postponed& work, RegionId region,
               steering::v1::OperatorPlan& plan) {
  auto& entries = *plan.mutable_operators();
  const auto find = [&](const Postponed& wanted) {
    return std::find_if(entries.begin(), entries.end(), [&](const auto& entry) {
      return entry.scheduler() == checker && entry.desc() == wanted.desc &&
             entry.reason() == wanted.reason &&
             WithoutDigits(entry.blocker()) == WithoutDigits(wanted.blocker);
    });
  };
  const bool fits = entries.size() < kMaxPlannedEntries || find(work) != entries.end();
  const Postponed shown = fits ? work : Postponed{"", "", "other causes"};
  const auto same = find(shown);
  auto& entry = same == entries.end() ? (*entries.Add() = ToPlanned(checker, shown)) : *same;
  entry.set_count(entry.count() + 1);
  if (entry.region_ids_size() < kMaxRegionsOfEntry) entry.add_region_ids(region.value());
}

// The counterpart of Coordinator::CheckRegion that also runs checkers that are paused or at their
// limit. A region whose operator is running is left out, although the repair of a lost replica
// would replace that operator.
void PlanRegion(const OperatorController& operators, const CheckView& check,
                const RegionInfo& region, steering::v1::OperatorPlan& plan) {
  if (operators.HasOperator(region.id())) return;
  for (const Checker& checker : AllCheckers()) {
    Postponed work;
    const std::optional<Operator> op = checker.check(check, region, &work);
    if (op.has_value()) {
      const bool is_on =
          check.view.directives.SwitchOf(checker.name, true).IsOn(check.view.cluster.wall_ms);
      // The reason of a merge has the region's size, so that no two would share an entry.
      work = {op->desc, op->kind == OperatorKind::kMerge ? "" : op->reason,
              WhatBlocks(operators, is_on, checker.kind, *op)};
    } else if (work.blocker.empty()) {
      continue;
    }
    AddToPlan(checker.name, work, region.id(), plan);
    if (work.blocker.empty()) return;
  }
}

}  // namespace

Coordinator::Coordinator(Parts parts, env::Random random, AllocateIds allocate_ids,
                         BuryStore bury_store)
    : parts_(parts),
      random_(random),
      allocate_ids_(std::move(allocate_ids)),
      bury_store_(std::move(bury_store)) {}

void Coordinator::Tick() {
  SilentStores silent;
  parts_.cluster->WithView([&](const ClusterView& view) {
    now_ = view.now;
    wall_ms_ = view.wall_ms;
    for (const auto& [id, store] : view.stores) {
      if (store.PingAge(now_) >= kPingOverdueAfter) silent[id] = store.PingAge(now_);
    }
  });
  parts_.operators->SetSilentStores(std::move(silent));
  FollowDirectives();
  FollowPauses();
  parts_.operators->ExpireOverdue();
  ids_wanted_ = false;
  RunCheckers();
  RunSchedulers();
  // Ids are not kept for operators to come.
  if (!ids_wanted_) peer_ids_->Clear();
  Remind();
  ReviewStoresIfDue();
  AcknowledgeReportsIfDue();
  splits_.Answer(*parts_.cluster, now_);
  MutexLock lock(survey_mutex_);
  if (survey_.has_value()) ContinueSurvey();
}

void Coordinator::FollowDirectives() {
  std::shared_ptr<const Directives> present = parts_.directives->Get();
  if (present == directives_) return;
  directives_ = std::move(present);
  parts_.operators->SetLimits(directives_->config.limits);
  parts_.cluster->SetStoreDownAfter(directives_->config.store_down_after);
  patrol_.CheckAll();
}

void Coordinator::FollowPauses() {
  for (const Checker& checker : AllCheckers()) {
    const bool is_paused = !directives_->SwitchOf(checker.name, true).IsOn(wall_ms_);
    patrol_.SetPaused(checker.name, is_paused);
    if (is_paused) log_.OnNothing(checker.name, "paused");
  }
}

bool Coordinator::IsLeftAlone(const ClusterView& view, const Directives& directives,
                              RegionId id) const {
  if (parts_.operators->HasOperator(id)) return true;
  if (directives.still.empty()) return false;
  const RegionPtr region = view.regions.Find(id);
  return region != nullptr && directives.IsStill(region->start(), region->end());
}

void Coordinator::LookToCheck(absl::FunctionRef<void(const CheckView&)> look) const {
  const std::shared_ptr<const Directives> directives = parts_.directives->Get();
  splits_.WithKeys([&](const SplitBoundaries& borders, const SplitBoundaries& asked_for) {
    parts_.cluster->WithView([&](const ClusterView& view) {
      const Influence influence = parts_.operators->Remaining(view);
      const auto is_busy = [&](RegionId id) { return IsLeftAlone(view, *directives, id); };
      look({ScheduleView{view, *directives, influence, borders, is_busy}, asked_for});
    });
  });
}

void Coordinator::Look(absl::FunctionRef<void(const ScheduleView&)> look) const {
  LookToCheck([&](const CheckView& check) { look(check.view); });
}

void Coordinator::LookAtEach(
    const std::vector<RegionPtr>& regions,
    absl::FunctionRef<void(const ScheduleView&, const RegionInfo&)> look) const {
  constexpr size_t kRegionsPerLook = 1024;
  const std::shared_ptr<const Directives> directives = parts_.directives->Get();
  const Influence no_influence;
  const SplitBoundaries no_borders;
  const auto is_busy = [](RegionId) { return false; };
  for (size_t next = 0; next < regions.size();) {
    const size_t end = std::min(next + kRegionsPerLook, regions.size());
    parts_.cluster->WithView([&](const ClusterView& cluster) {
      const ScheduleView view{cluster, *directives, no_influence, no_borders, is_busy};
      while (next < end) look(view, *regions[next++]);
    });
  }
}

steering::v1::OperatorPlan Coordinator::Plan() {
  steering::v1::OperatorPlan plan;
  {
    MutexLock lock(survey_mutex_);
    if (!survey_.has_value()) {
      survey_ = Survey();
      ContinueSurvey();
    }
    plan = surveyed_;
    if (plan.counted_at_ms() == 0 && survey_.has_value()) {
      // The first survey has not ended.
      plan = survey_->plan;
      plan.set_counted_at_ms(-1);
      for (auto& planned : *plan.mutable_operators()) planned.set_is_partial(true);
    }
  }
  // One Look for each, so that heartbeats wait no longer than in a tick.
  for (const Scheduler& scheduler : AllSchedulers()) {
    Look([&](const ScheduleView& view) {
      const bool is_on =
          view.directives.SwitchOf(scheduler.name, scheduler.is_usual).IsOn(view.cluster.wall_ms);
      // Those for tests always find something to do.
      if (!is_on && !scheduler.is_usual) return;
      // With a fixed seed the plan changes only if the cluster does.
      env::Random random(1);
      const std::vector<Operator> found = scheduler.schedule(view, random).operators;
      if (found.empty()) return;
      steering::v1::PlannedOperator& planned = *plan.add_operators();
      const Operator& first = found.front();
      planned = ToPlanned(
          scheduler.name,
          {first.desc, first.reason, WhatBlocks(*parts_.operators, is_on, scheduler.kind, first)});
      planned.set_count(static_cast<uint32_t>(found.size()));
      planned.set_is_partial(true);
      for (const Operator& op : found) {
        if (planned.region_ids_size() == kMaxRegionsOfEntry) break;
        planned.add_region_ids(op.region_id.value());
      }
    });
  }
  return plan;
}

void Coordinator::ContinueSurvey() {
  Survey& survey = *survey_;
  LookToCheck([&](const CheckView& check) {
    if (survey.after == RegionId()) survey.plan.set_counted_at_ms(check.view.cluster.wall_ms);
    const size_t limit = check.view.config().patrol_batch;
    const std::vector<RegionPtr> batch = check.view.cluster.regions.NextById(survey.after, limit);
    for (const RegionPtr& one : batch) PlanRegion(*parts_.operators, check, *one, survey.plan);
    survey.after = batch.size() < limit ? RegionId() : batch.back()->id();
  });
  if (survey.after != RegionId()) return;
  surveyed_ = std::move(survey.plan);
  survey_.reset();
}

void Coordinator::RunCheckers() {
  Findings found;
  Patrol::Place before;
  if (splits_.TakeRemovals()) patrol_.CheckAll();
  const Cluster::News news = parts_.cluster->TakeNews();
  const size_t limit = directives_->config.patrol_batch;
  const std::vector<RegionPtr> to_cut = splits_.RegionsToCut(*parts_.cluster, limit);
  absl::btree_set<StoreId> lost;
  absl::btree_set<StoreId> failing;
  splits_.WithKeys([&](const SplitBoundaries& borders, const SplitBoundaries& asked_for) {
    parts_.cluster->WithView([&](const ClusterView& cluster) {
      found.influence = parts_.operators->RemainingWithBudgets(cluster);
      const auto is_busy = [&](RegionId id) { return IsLeftAlone(cluster, *directives_, id); };
      const ScheduleView view{cluster, *directives_, found.influence, borders, is_busy};
      const auto check = [&](const RegionInfo& region) {
        return CheckRegion({view, asked_for}, region, found);
      };
      patrol_.Follow(cluster, news);
      repairs_.FollowStores(view);
      const bool is_served = !patrol_.IsPaused("replica-checker");
      if (is_served) repairs_.Serve(view, check);
      for (const RegionPtr& region : to_cut) check(*region);
      before = patrol_.place();
      for (const RegionPtr& region : patrol_.Next(cluster, limit)) {
        const bool is_queued = is_served && repairs_.Contains(region->id());
        if (is_queued || check(*region) == RepairQueue::Outcome::kWaits)
          repairs_.Add(view, *region);
      }
      for (const auto& [id, store] : cluster.stores) {
        // Copies to a silent store would keep their senders from serving others.
        const bool is_silent =
            store.IsDisconnected(cluster.now) && !store.IsReachedByPeers(cluster.now);
        if (is_silent || store.IsLost(cluster.now)) lost.insert(id);
        if (store.has_failed || store.IsUnreachable(cluster.now)) failing.insert(id);
      }
    });
  });
  parts_.operators->GiveUpLostTargets(lost);
  parts_.operators->GiveUpMergesOn(failing);
  if (patrol_.is_between_rounds()) {
    for (const Checker& checker : AllCheckers()) log_.OnRound(checker.name);
  }
  for (auto& [op, checker] : found.operators) {
    if (!FillPeerIds(op)) {
      // The next round begins here again.
      patrol_.ReturnTo(before);
      break;
    }
    std::string diagnosis = absl::StrCat("region ", op.region_id.value(), ": ", op.reason);
    const absl::Status status = parts_.operators->Add(std::move(op));
    if (status.ok()) {
      log_.OnOperator(checker, std::move(diagnosis));
    } else {
      log_.OnNothing(checker, std::string(status.message()));
    }
  }
}

RepairQueue::Outcome Coordinator::CheckRegion(const CheckView& view, const RegionInfo& region,
                                              Findings& found) {
  std::optional<env::Instant> again;
  const RepairQueue::Outcome outcome = AskCheckers(view, region, found, again);
  if (outcome != RepairQueue::Outcome::kLeaves) again = now_;
  patrol_.OnChecked(region.id(), again, view.view.now());
  return outcome;
}

RepairQueue::Outcome Coordinator::AskCheckers(const CheckView& view, const RegionInfo& region,
                                              Findings& found, std::optional<env::Instant>& again) {
  using Outcome = RepairQueue::Outcome;
  // Leave a running operator alone, unless it is a balance or merge that a lost store holds up.
  if (found.influence.regions.contains(region.id()) &&
      !(parts_.operators->HasOperator(region.id()) &&
        parts_.operators->MayAdd(region.id(), Priority::kHigh) &&
        HasLostReplica(view.view, region))) {
    return Outcome::kRunning;
  }
  Outcome outcome = Outcome::kLeaves;
  for (const Checker& checker : AllCheckers()) {
    if (patrol_.IsPaused(checker.name)) continue;
    Postponed postponed;
    std::optional<Operator> op = checker.check(view, region, &postponed);
    if (op.has_value() || !postponed.blocker.empty() || postponed.until.has_value())
      again = std::min(again.value_or(env::Instant::max()), postponed.until.value_or(now_));
    if (postponed.is_brief) outcome = Outcome::kWaits;
    if (!postponed.blocker.empty()) log_.OnNothing(checker.name, std::move(postponed.blocker));
    if (!op.has_value()) continue;
    size_t& limited = found.limited[static_cast<size_t>(op->kind)];
    if (!parts_.operators->HasRoom(checker.kind) ||
        (IsLimited(*op) && limited >= parts_.operators->Room(op->kind))) {
      log_.OnNothing(checker.name, kNoRoom);
      if (checker.kind == OperatorKind::kReplica) return Outcome::kWaits;
      continue;
    }
    limited += IsLimited(*op);
    AddPlanned(*op, region, found.influence);
    found.operators.emplace_back(*std::move(op), checker.name);
    return Outcome::kBegun;
  }
  return outcome;
}

void Coordinator::RunSchedulers() {
  for (const Scheduler& scheduler : AllSchedulers()) {
    if (!directives_->SwitchOf(scheduler.name, scheduler.is_usual).IsOn(wall_ms_)) {
      log_.OnNothing(scheduler.name, "paused");
      continue;
    }
    env::Instant& asked = asked_[scheduler.name];
    if (now_ - asked < directives_->config.balance_interval) continue;
    if (RunScheduler(scheduler)) asked = now_;
  }
}

std::vector<Operator> Coordinator::Decide(const Scheduler& scheduler, size_t limit,
                                          std::string* why) {
  std::vector<Operator> found;
  splits_.WithKeys([&](const SplitBoundaries& borders, const SplitBoundaries&) {
    parts_.cluster->WithView([&](const ClusterView& cluster) {
      Influence influence = parts_.operators->RemainingWithBudgets(cluster);
      progress_.AddTo(influence);
      const auto is_busy = [&](RegionId id) {
        return influence.regions.contains(id) || IsLeftAlone(cluster, *directives_, id);
      };
      ScheduleView view{cluster, *directives_, influence, borders, is_busy, limit};
      const size_t affordable =
          scheduler.is_bulk ? kMaxStoresRanked / (cluster.stores.size() + 1) : 0;
      for (size_t i = 0; i < std::max(affordable, kMaxDecisions) && view.room > 0; ++i) {
        Decision decision = scheduler.schedule(view, random_);
        progress_.OnLacking(decision.lacking, now_);
        *why = std::move(decision.why);
        for (Operator& op : decision.operators) {
          AddPlanned(op, *cluster.regions.Find(op.region_id), influence);
          view.room -= view.room > 0 && IsLimited(op);
          found.push_back(std::move(op));
        }
        if (!decision.is_partial) return;
      }
    });
  });
  return found;
}

bool Coordinator::RunScheduler(const Scheduler& scheduler) {
  const size_t room = parts_.operators->Room(scheduler.kind);
  if (room == 0) {
    log_.OnNothing(scheduler.name, kNoRoom);
    return !scheduler.is_bulk;
  }
  std::string why;
  std::vector<Operator> found = Decide(scheduler, room, &why);
  bool has_more =
      found.size() > kMaxDecisions || (!found.empty() && std::ranges::none_of(found, IsLimited));
  for (Operator& op : found) {
    if (!FillPeerIds(op)) return false;
    std::string diagnosis = absl::StrCat("region ", op.region_id.value(), ": ", op.reason);
    if (absl::Status status = parts_.operators->Add(std::move(op)); !status.ok()) {
      why = std::string(status.message());
      has_more = false;
      continue;
    }
    log_.OnOperator(scheduler.name, std::move(diagnosis));
  }
  if (!why.empty()) log_.OnNothing(scheduler.name, std::move(why));
  if (!scheduler.is_bulk) return !has_more;
  // With each leader that arrives there may be room for another one.
  return found.empty() && room == directives_->config.limits.leader;
}

void Coordinator::Remind() {
  for (const RegionId id : parts_.operators->RegionsToRemind()) {
    const RegionPtr region = parts_.cluster->GetRegion(id);
    if (region != nullptr) Push(*region);
  }
}

void Coordinator::ReviewStoresIfDue() {
  if (now_ - last_review_ < kReviewInterval) return;
  last_review_ = now_;
  std::vector<StoreId> stores;
  Look([&](const ScheduleView& view) {
    stores = StoresToBury(view.cluster);
    log_.SetBacklog({progress_.Describe(view), repairs_.size()});
  });
  for (const StoreId store : stores) bury_store_(store);
}

void Coordinator::AcknowledgeReportsIfDue() {
  if (now_ - last_acknowledgement_ < kAcknowledgeInterval) return;
  last_acknowledgement_ = now_;
  parts_.streams->Acknowledge();
}

void Coordinator::Push(const RegionInfo& region) {
  std::optional<pdpb::RegionHeartbeatResponse> instruction = parts_.operators->OnRegion(region);
  if (!instruction.has_value()) return;
  // Without a stream it is sent in response to the region's next heartbeat.
  (void)parts_.streams->Send(region.leader_store(), *std::move(instruction));
}

bool Coordinator::FillPeerIds(Operator& op) {
  if (WantedIds(op) == 0) return true;
  ids_wanted_ = true;
  const RegionPtr region = parts_.cluster->GetRegion(op.region_id);
  if (region == nullptr) return false;
  // A region that a split made got its peers' ids together with its own.
  uint64_t floor = region->id().value();
  for (const metapb::Peer& peer : region->meta.peers()) floor = std::max(floor, peer.id());
  const auto next = [&] { return peer_ids_->TakeAbove(floor); };
  if (GiveIds(op, next)) return true;
  // The allocator usually has ids at hand.
  RefillPeerIds();
  return GiveIds(op, next);
}

void Coordinator::RefillPeerIds() {
  if (!peer_ids_->BeginRefill()) return;
  allocate_ids_(PeerIdPool::kRefill, [pool = peer_ids_](absl::StatusOr<uint64_t> first) {
    pool->OnRefilled(first.value_or(0));
  });
}

}  // namespace flotilla::pd
