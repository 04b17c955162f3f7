#include "pd/schedule/operator_controller.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/steered_operator.h"

namespace flotilla::pd {
namespace {

constexpr size_t kMaxHeldRegions = 10'000;

// FailedPrecondition when the region is not the one that the operator was made for any more: its
// range changed, or its peers changed by more than what the operator's own steps have done. What
// they have yet to do explains nothing:
//  1. An operator removes peer A and is cancelled because A leads. The change is in A's log.
//  2. The next one is to remove B. The region loses A: conf_ver grows, as by the removal of B.
//  3. If that counted for B, B would be removed next, and two of four replicas would be lost.
absl::Status CheckSameRegion(const Operator& op, size_t steps_begun, const RegionInfo& region) {
  bool changes_range = false;
  uint64_t own_changes = 0;
  for (size_t i = 0; i < steps_begun && i < op.steps.size(); ++i) {
    own_changes += ConfVerChange(op.steps[i], region);
    changes_range = changes_range || ChangesRange(op.steps[i]);
  }
  if (region.version() != op.version && !changes_range) {
    return absl::FailedPreconditionError(
        absl::StrCat("the region was split or merged: ", DescribeRegion(region.meta)));
  }
  if (region.conf_ver() > op.conf_ver + own_changes) {
    return absl::FailedPreconditionError(
        absl::StrCat("the region's peers were changed by others: ", DescribeRegion(region.meta)));
  }
  return absl::OkStatus();
}

std::shared_ptr<const pdpb::Region> ResultOf(const RegionInfo& region) {
  auto result = std::make_shared<pdpb::Region>();
  *result->mutable_region() = region.meta;
  *result->mutable_leader() = region.leader;
  return result;
}

const MergeInto* MergeOf(const Operator& op) {
  return op.steps.empty() ? nullptr : std::get_if<MergeInto>(&op.steps.back());
}

// Keeps others away from the region that is to absorb the one that `op` merges.
Operator Absorbing(const Operator& op, const MergeInto& merge) {
  Operator other;
  other.desc = op.desc;
  other.kind = op.kind;
  other.priority = op.priority;
  other.region_id = RegionId(merge.target.id());
  other.version = merge.target.region_epoch().version();
  other.conf_ver = merge.target.region_epoch().conf_ver();
  other.steps = {AbsorbRegion{op.region_id, merge.range, other.version}};
  other.reason = op.reason;
  return other;
}

}  // namespace

void OperatorController::SetLimits(const OperatorLimits& limits) {
  MutexLock lock(mutex_);
  limits_ = limits;
}

void OperatorController::SetSilentStores(SilentStores silent) {
  MutexLock lock(mutex_);
  silent_ = std::move(silent);
  if (silent_.empty()) return;
  GiveUp(pdpb::CANCEL, [this](const Run& run) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return std::string(CheckNextLeader(run.op.steps[run.step]).message());
  });
}

absl::Status OperatorController::CheckPings(StoreId store, env::Duration limit) const {
  const auto it = silent_.find(store);
  if (it == silent_.end() || it->second < limit) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("store ", store.value(), " is unreachable: its pings to PD have stopped"));
}

// A leader refuses writes while it waits for its successor.
absl::Status OperatorController::CheckNextLeader(const OpStep& step) const {
  const auto* const transfer = std::get_if<TransferLeader>(&step);
  return transfer == nullptr ? absl::OkStatus() : CheckPings(transfer->to, kStoreUnreachableAfter);
}

absl::Status OperatorController::CheckTargets(const Operator& op) const {
  // PD's own operators are made again in the next round; a late ping must not fail a command.
  const env::Duration limit =
      op.priority == Priority::kUrgent ? kStoreUnreachableAfter : kPingOverdueAfter;
  for (const OpStep& step : op.steps) {
    for (const StoreId store : TargetsOf(step)) RETURN_IF_ERROR(CheckPings(store, limit));
    if (const auto* const transfer = std::get_if<TransferLeader>(&step)) {
      RETURN_IF_ERROR(CheckPings(transfer->to, limit));
    }
  }
  return absl::OkStatus();
}

absl::Status OperatorController::CheckGivesWay(RegionId region, Priority priority) const {
  const auto it = running_.find(region);
  if (it == running_.end() || it->second.op.priority < priority) return absl::OkStatus();
  return absl::AlreadyExistsError(absl::StrCat("region ", region.value(), " has an operator, ",
                                               it->second.op.desc, ", under way"));
}

absl::Status OperatorController::CheckMayBegin(const Operator& op) {
  RETURN_IF_ERROR(CheckTargets(op));
  RETURN_IF_ERROR(CheckGivesWay(op.region_id, op.priority));
  if (const MergeInto* merge = MergeOf(op)) {
    RETURN_IF_ERROR(CheckGivesWay(RegionId(merge->target.id()), op.priority));
  }
  if (op.priority == Priority::kUrgent || op.steps.empty()) return absl::OkStatus();
  if (IsLimited(op) && running_by_kind_[static_cast<size_t>(op.kind)] >= Limit(op.kind)) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the limit of ", Limit(op.kind), " operators of its kind is reached"));
  }
  return stores_.Check(limits_, op, clock_->Now());
}

absl::Status OperatorController::Add(Operator op, OperatorRecord* record) {
  MutexLock lock(mutex_);
  RETURN_IF_ERROR(CheckMayBegin(op));
  if (op.steps.empty()) {
    // What it finds as it should be would not stay so.
    MakeWay(op);
    Run run;
    op.id = ++last_id_;
    run.op = std::move(op);
    run.began_at_ms = clock_->WallMillis();
    OperatorRecord done = RecordOf(run);
    done.status = pdpb::SUCCESS;
    done.reason = "nothing to do";
    done.ended_at_ms = done.began_at_ms;
    if (record != nullptr) *record = done;
    Remember(std::move(done));
    return absl::OkStatus();
  }
  RegionId partner;
  if (const MergeInto* merge = MergeOf(op)) {
    partner = RegionId(merge->target.id());
    Begin(Absorbing(op, *merge), op.region_id);
  }
  const Run& run = Begin(std::move(op), partner);
  if (record != nullptr) *record = RecordOf(run);
  return absl::OkStatus();
}

absl::StatusOr<OperatorRecord> OperatorController::Preview(Operator op) {
  MutexLock lock(mutex_);
  RETURN_IF_ERROR(CheckMayBegin(op));
  Run run;
  run.op = std::move(op);
  return RecordOf(run);
}

void OperatorController::MakeWay(const Operator& op) {
  const auto it = running_.find(op.region_id);
  if (it != running_.end()) Finish(it, pdpb::REPLACE, absl::StrCat("replaced by ", op.desc));
}

const OperatorController::Run& OperatorController::Begin(Operator op, RegionId partner) {
  MakeWay(op);
  if (IsLimited(op)) ++running_by_kind_[static_cast<size_t>(op.kind)];
  op.id = ++last_id_;
  stores_.Take(limits_, op, clock_->Now());
  transfers_.Begin(op);
  LOG_INFO("region {}: operator {} started ({}): {}", op.region_id, op.desc,
           op.reason.empty() ? "asked for" : op.reason, Describe(op.steps.front()));
  Run run;
  run.op = std::move(op);
  run.began_at_ms = clock_->WallMillis();
  run.partner = partner;
  run.began = run.step_began = clock_->Now();
  const RegionId region = run.op.region_id;
  return running_.emplace(region, std::move(run)).first->second;
}

bool OperatorController::Cancel(RegionId region, const std::string& reason) {
  MutexLock lock(mutex_);
  const auto it = running_.find(region);
  if (it == running_.end()) return false;
  Finish(it, pdpb::CANCEL, reason);
  return true;
}

bool OperatorController::AdvanceSteps(Runs::iterator it, const RegionInfo& region) {
  Run& run = it->second;
  absl::Status status = CheckSameRegion(run.op, run.step + 1, region);
  if (!status.ok()) {
    Finish(it, pdpb::CANCEL, std::string(status.message()));
    return false;
  }
  while (run.step < run.op.steps.size() && IsFinished(run.op.steps[run.step], region)) {
    ++run.step;
    run.step_began = clock_->Now();
    run.told.reset();
  }
  if (run.step == run.op.steps.size()) {
    run.result = ResultOf(region);
    Finish(it, pdpb::SUCCESS, "");
    return false;
  }
  status = CheckInProgress(run.op.steps[run.step], region);
  status.Update(CheckNextLeader(run.op.steps[run.step]));
  if (!status.ok()) {
    Finish(it, pdpb::CANCEL, std::string(status.message()));
    return false;
  }
  return true;
}

std::optional<pdpb::RegionHeartbeatResponse> OperatorController::OnRegion(
    const RegionInfo& region) {
  if (!region.HasLeader()) return std::nullopt;
  MutexLock lock(mutex_);
  const auto it = running_.find(region.id());
  if (it == running_.end() || !AdvanceSteps(it, region)) return std::nullopt;
  Run& run = it->second;
  const env::Instant now = clock_->Now();
  // The former leader may have failed. Its successor serves before a merge stops the region again.
  const bool has_new_leader = std::exchange(run.told_term, region.term) != region.term;
  if (has_new_leader && run.told.has_value() &&
      std::holds_alternative<MergeInto>(run.op.steps[run.step])) {
    run.told = now;
  }
  if (run.told.has_value() && now - *run.told < limits_.resend_after) return std::nullopt;
  run.told = now;
  pdpb::RegionHeartbeatResponse response;
  if (!FillInstruction(run.op.steps[run.step], region, &response)) return std::nullopt;
  return response;
}

void OperatorController::OnRegionGone(RegionId region, const RegionInfo& other) {
  MutexLock lock(mutex_);
  const auto it = running_.find(region);
  if (it == running_.end()) return;
  // After a split the new regions may report first: that does not end the operator.
  const auto* merge = std::get_if<MergeInto>(&it->second.op.steps[it->second.step]);
  if (merge == nullptr) return;
  if (RegionId(merge->target.id()) == other.id() &&
      KeyRange{other.start(), other.end()}.ContainsRange(merge->range)) {
    ++it->second.step;
    it->second.result = ResultOf(other);
    Finish(it, pdpb::SUCCESS, "");
  } else {
    Finish(it, pdpb::CANCEL, absl::StrCat("its range belongs to ", DescribeRegion(other.meta)));
  }
}

std::vector<RegionId> OperatorController::RegionsToRemind() const {
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  std::vector<RegionId> regions;
  for (const auto& [region, run] : running_) {
    if (!run.told.has_value() || now - *run.told >= limits_.resend_after) {
      regions.push_back(region);
    }
  }
  return regions;
}

void OperatorController::ExpireOverdue() {
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  GiveUp(pdpb::TIMEOUT, [now](const Run& run) -> std::string {
    // The target's side of a merge ends with its partner, which has the timeout.
    const OpStep& step = run.op.steps[run.step];
    if (std::holds_alternative<AbsorbRegion>(step)) return "";
    if (now - run.step_began <= StepTimeout(step, run.op.bytes)) return "";
    return absl::StrCat("step took too long: ", Describe(step));
  });
}

void OperatorController::GiveUpLostTargets(const absl::btree_set<StoreId>& lost) {
  if (lost.empty()) return;
  MutexLock lock(mutex_);
  GiveUp(pdpb::CANCEL, [&lost](const Run& run) -> std::string {
    const OpStep& step = run.op.steps[run.step];
    for (const StoreId target : TargetsOf(step)) {
      if (!lost.contains(target)) continue;
      return absl::StrCat("store ", target.value(), " is lost or silent: ", Describe(step));
    }
    return "";
  });
}

void OperatorController::GiveUpMergesOn(const absl::btree_set<StoreId>& failing) {
  if (failing.empty()) return;
  MutexLock lock(mutex_);
  GiveUp(pdpb::CANCEL, [&failing](const Run& run) -> std::string {
    const MergeInto* const merge = MergeOf(run.op);
    if (merge == nullptr) return "";
    for (const metapb::Peer& peer : merge->target.peers()) {
      if (!failing.contains(StoreId(peer.store_id()))) continue;
      return absl::StrCat("the merge needs store ", peer.store_id(), ", which fails");
    }
    return "";
  });
}

void OperatorController::GiveUp(pdpb::OperatorStatus status,
                                absl::FunctionRef<std::string(const Run&)> why) {
  // Erasing from a btree moves its neighbours, and partners end together.
  std::vector<RegionId> regions;
  for (const auto& [region, run] : running_) regions.push_back(region);
  for (const RegionId region : regions) {
    const auto it = running_.find(region);
    if (it == running_.end()) continue;
    if (std::string reason = why(it->second); !reason.empty()) {
      Finish(it, status, std::move(reason));
    }
  }
}

bool OperatorController::HasOperator(RegionId region) const {
  MutexLock lock(mutex_);
  return running_.contains(region);
}

bool OperatorController::MayAdd(RegionId region, Priority priority) const {
  MutexLock lock(mutex_);
  return CheckGivesWay(region, priority).ok();
}

size_t OperatorController::Room(OperatorKind kind) const {
  MutexLock lock(mutex_);
  const size_t running = running_by_kind_[static_cast<size_t>(kind)];
  return running < Limit(kind) ? Limit(kind) - running : 0;
}

bool OperatorController::HasRoom(OperatorKind kind) const { return Room(kind) > 0; }

absl::Status OperatorController::CheckStoreLimits(const Operator& op) const {
  MutexLock lock(mutex_);
  return stores_.Peek(limits_, op, clock_->Now());
}

size_t OperatorController::running_count() const {
  MutexLock lock(mutex_);
  return running_.size();
}

Influence OperatorController::Remaining(const ClusterView& view) const {
  MutexLock lock(mutex_);
  Influence influence;
  influence.held = held_;
  transfers_.AddTo(influence);
  for (const auto& [id, run] : running_) {
    const RegionPtr region = view.regions.Find(id);
    if (region == nullptr) continue;
    AddInfluence(run.op, run.step, *region, influence);
  }
  return influence;
}

Influence OperatorController::RemainingWithBudgets(const ClusterView& view) {
  Influence influence = Remaining(view);
  MutexLock lock(mutex_);
  stores_.AddTo(limits_, view, influence);
  return influence;
}

OperatorRecord OperatorController::RecordOf(const Run& run) {
  OperatorRecord record;
  record.id = run.op.id;
  record.desc = run.op.desc;
  record.kind = run.op.kind;
  record.priority = run.op.priority;
  record.region_id = run.op.region_id;
  for (const OpStep& step : run.op.steps) {
    record.steps.push_back(Describe(step));
    record.step_details.push_back(ToProto(step));
  }
  record.steps_done = run.step;
  record.purpose = run.op.reason;
  record.began_at_ms = run.began_at_ms;
  record.result = run.result;
  return record;
}

std::optional<OperatorRecord> OperatorController::Status(RegionId region) const {
  MutexLock lock(mutex_);
  if (const auto it = running_.find(region); it != running_.end()) return RecordOf(it->second);
  for (auto it = history_.rbegin(); it != history_.rend(); ++it) {
    if (it->region_id == region) return *it;
  }
  return std::nullopt;
}

std::vector<OperatorRecord> OperatorController::Running() const {
  MutexLock lock(mutex_);
  std::vector<OperatorRecord> all;
  for (const auto& [region, run] : running_) all.push_back(RecordOf(run));
  return all;
}

std::vector<OperatorRecord> OperatorController::Ended(
    absl::FunctionRef<bool(const OperatorRecord&)> wanted, size_t limit) const {
  MutexLock lock(mutex_);
  std::vector<OperatorRecord> ended;
  for (auto it = history_.rbegin(); it != history_.rend() && ended.size() < limit; ++it) {
    if (wanted(*it)) ended.push_back(*it);
  }
  return ended;
}

size_t OperatorController::Limit(OperatorKind kind) const {
  switch (kind) {
    case OperatorKind::kReplica:
      return limits_.replica;
    case OperatorKind::kLeader:
      return limits_.leader;
    case OperatorKind::kSplit:
      return limits_.split;
    case OperatorKind::kRegion:
      return limits_.region;
    case OperatorKind::kMerge:
      return limits_.merge;
  }
  return 0;
}

void OperatorController::Finish(Runs::iterator it, pdpb::OperatorStatus status,
                                std::string reason) {
  const Operator& op = it->second.op;
  LOG_INFO("region {}: operator {} ended: {}{}{}", op.region_id, op.desc,
           pdpb::OperatorStatus_Name(status), reason.empty() ? "" : ", ", reason);
  if (IsLimited(op)) --running_by_kind_[static_cast<size_t>(op.kind)];
  transfers_.End(op, it->second.began, clock_->Now(), status == pdpb::SUCCESS);
  OperatorRecord record = RecordOf(it->second);
  record.status = status;
  record.reason = std::move(reason);
  record.ended_at_ms = clock_->WallMillis();
  const RegionId region = op.region_id;
  const RegionId partner = it->second.partner;
  running_.erase(it);
  Remember(std::move(record));
  if (status == pdpb::SUCCESS || partner == RegionId()) return;
  const auto other = running_.find(partner);
  if (other == running_.end() || other->second.partner != region) return;
  other->second.partner = RegionId();
  Finish(other, status, absl::StrCat("the operator of region ", region.value(), " ended"));
}

EndedOperators OperatorController::CountEnded() const {
  MutexLock lock(mutex_);
  return ended_;
}

void OperatorController::Remember(OperatorRecord record) {
  if (record.desc == kSteered && record.status == pdpb::SUCCESS) {
    auto held = std::make_shared<HeldRegions>(held_ == nullptr ? HeldRegions() : *held_);
    const env::Instant now = (*held)[record.region_id] = clock_->Now();
    absl::erase_if(
        *held, [end = now - limits_.manual_hold](const auto& one) { return one.second <= end; });
    if (held->size() > kMaxHeldRegions) {
      held->erase(std::ranges::min_element(*held, {}, &HeldRegions::value_type::second));
    }
    held_ = std::move(held);
  }
  ++ended_[{record.desc, record.status}];
  history_.push_back(std::move(record));
  if (history_.size() > limits_.history) history_.pop_front();
}

}  // namespace flotilla::pd
