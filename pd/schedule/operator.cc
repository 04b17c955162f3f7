#include "pd/schedule/operator.h"

#include <algorithm>
#include <span>
#include <utility>

namespace flotilla::pd {
namespace {

Priority UsualPriority(OperatorKind kind) {
  return kind == OperatorKind::kReplica || kind == OperatorKind::kSplit ? Priority::kHigh
                                                                        : Priority::kLow;
}

void GiveId(OpStep& step, StoreId store, PeerId id) {
  if (auto* promote = std::get_if<PromoteLearner>(&step)) {
    if (promote->store == store && promote->peer == PeerId()) promote->peer = id;
  } else if (auto* roles = std::get_if<ChangeRoles>(&step)) {
    for (ChangeRoles::Member& member : roles->promote) {
      if (member.store == store && member.peer == PeerId()) member.peer = id;
    }
  }
}

bool WantsId(const OpStep& step) {
  const auto* add = std::get_if<AddLearner>(&step);
  return add != nullptr && add->peer == PeerId();
}

// Where the step, if it is not done, will bring leaders and replicas, and from where.
void AddStep(const OpStep& step, const RegionInfo& region, Influence& influence) {
  const auto bytes = static_cast<int64_t>(region.approximate_bytes);
  RegionInfluence& own = influence.regions[region.id()];
  if (const auto* add = std::get_if<AddLearner>(&step)) {
    influence.stores[region.leader_store()].sending += !IsNearlyEmpty(region.approximate_bytes);
    StoreInfluence& store = influence.stores[add->store];
    ++(IsNearlyEmpty(region.approximate_bytes) ? store.adding_empty : store.adding);
    if (region.PeerOn(add->store) != nullptr) return;
    ++store.peers;
    store.bytes += bytes;
    store.incoming_bytes += bytes;
    own.comes_to.push_back(add->store);
  } else if (const auto* remove = std::get_if<RemovePeer>(&step)) {
    if (region.PeerOn(remove->store) == nullptr) return;
    StoreInfluence& store = influence.stores[remove->store];
    --store.peers;
    store.bytes -= bytes;
    own.leaves.push_back(remove->store);
  } else if (const auto* transfer = std::get_if<TransferLeader>(&step)) {
    // If there are several transfers, the last one counts.
    const StoreId from = own.leader == StoreId() ? region.leader_store() : own.leader;
    --influence.stores[from].leaders;
    ++influence.stores[transfer->to].leaders;
    own.leader = transfer->to;
  }
}

void AddPartners(std::span<const OpStep> steps, const RegionInfo& region, Influence& influence) {
  absl::btree_set<StoreId> voters;
  const auto count = [&](int sign) {
    for (const StoreId store : voters) {
      for (const StoreId other : voters) {
        if (other != store) influence.stores[store].partners[other] += sign;
      }
    }
  };
  for (const metapb::Peer& peer : region.meta.peers()) {
    if (WillVote(peer)) voters.emplace(peer.store_id());
  }
  count(-1);
  for (const OpStep& step : steps) {
    for (const StoreId store : TargetsOf(step)) voters.insert(store);
    if (const auto* remove = std::get_if<RemovePeer>(&step)) voters.erase(remove->store);
  }
  count(1);
}

}  // namespace

std::string_view KindName(OperatorKind kind) {
  switch (kind) {
    case OperatorKind::kReplica:
      return "replica";
    case OperatorKind::kLeader:
      return "leader";
    case OperatorKind::kSplit:
      return "split";
    case OperatorKind::kRegion:
      return "region";
    case OperatorKind::kMerge:
      return "merge";
  }
  return "unknown";
}

std::string_view PriorityName(Priority priority) {
  switch (priority) {
    case Priority::kLow:
      return "low";
    case Priority::kMedium:
      return "medium";
    case Priority::kHigh:
      return "high";
    case Priority::kUrgent:
      return "urgent";
  }
  return "unknown";
}

Operator MakeOperator(std::string desc, OperatorKind kind, const RegionInfo& region,
                      std::vector<OpStep> steps, std::string reason) {
  Operator op;
  op.desc = std::move(desc);
  op.kind = kind;
  op.priority = UsualPriority(kind);
  op.region_id = region.id();
  op.version = region.version();
  op.conf_ver = region.conf_ver();
  for (const OpStep& step : steps) op.conf_ver -= ConfVerChange(step, region);
  op.bytes = region.approximate_bytes;
  op.steps = std::move(steps);
  op.reason = std::move(reason);
  return op;
}

bool IsLimited(const Operator& op) {
  return op.kind != OperatorKind::kRegion || !IsNearlyEmpty(op.bytes);
}

const TransferLeader* TransferOf(const Operator& op) {
  const bool is_one = op.kind == OperatorKind::kLeader && op.steps.size() == 1;
  return is_one ? std::get_if<TransferLeader>(&op.steps.front()) : nullptr;
}

uint32_t WantedIds(const Operator& op) {
  return static_cast<uint32_t>(std::count_if(op.steps.begin(), op.steps.end(), WantsId));
}

bool GiveIds(Operator& op, absl::FunctionRef<PeerId()> next) {
  for (size_t i = 0; i < op.steps.size(); ++i) {
    if (!WantsId(op.steps[i])) continue;
    auto& add = std::get<AddLearner>(op.steps[i]);
    add.peer = next();
    if (add.peer == PeerId()) return false;
    for (size_t later = i + 1; later < op.steps.size(); ++later) {
      GiveId(op.steps[later], add.store, add.peer);
    }
  }
  return true;
}

void AddInfluence(const Operator& op, size_t step, const RegionInfo& region, Influence& influence) {
  for (size_t i = step; i < op.steps.size(); ++i) AddStep(op.steps[i], region, influence);
  const TransferLeader* const transfer = TransferOf(op);
  if (transfer == nullptr) return AddPartners(std::span(op.steps).subspan(step), region, influence);
  ++influence.stores[transfer->from].transfers;
  ++influence.stores[transfer->to].transfers;
}

}  // namespace flotilla::pd
