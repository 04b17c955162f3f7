#include "pd/schedule/store_limiter.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "common/base/units.h"

namespace flotilla::pd {
namespace {

constexpr double kUnitBytes = 64 * kMiB;
// Even an empty region costs a snapshot and some Raft entries.
constexpr double kMinCost = 1.0 / 64;
// An idle store saves up at most this many minutes of its budget.
constexpr double kSavedMinutes = 0.25;

double CostOfMove(const Operator& op) {
  return std::max(kMinCost, static_cast<double>(op.bytes) / kUnitBytes);
}

// Null: there is none, or the store loses nothing by it.
const RemovePeer* CountedRemoval(const Operator& op, const OpStep& step) {
  return op.kind == OperatorKind::kReplica ? nullptr : std::get_if<RemovePeer>(&step);
}

uint32_t AddsOf(const OperatorLimits& limits, StoreId store) {
  return StoreLimitOf(limits.own_store_adds, store, limits.store_adds);
}

uint32_t RemovalsOf(const OperatorLimits& limits, StoreId store) {
  return StoreLimitOf(limits.own_store_removals, store, limits.store_removals);
}

// Returns what is left of the budget.
double& Fill(MoveBudget& budget, uint32_t a_minute, env::Instant now) {
  const double max = std::max(1.0, a_minute * kSavedMinutes);
  const double gained = env::Seconds(now - budget.as_of.value_or(now)) / 60 * a_minute;
  budget.replicas = budget.as_of.has_value() ? std::min(max, budget.replicas + gained) : max;
  budget.as_of = now;
  return budget.replicas;
}

constexpr int kMaxWindow = 256;
// Several round trips between distant zones take less, elections that queue in a store take more.
constexpr env::Duration kSlowTransfer = std::chrono::seconds(1);

}  // namespace

absl::Status StoreLimiter::Check(const OperatorLimits& limits, const Operator& op,
                                 env::Instant now) {
  for (const OpStep& step : op.steps) {
    if (const auto* add = std::get_if<AddLearner>(&step)) {
      if (Fill(stores_[add->store].adds, AddsOf(limits, add->store), now) <= 0) {
        return absl::ResourceExhaustedError(absl::StrCat(
            "store ", add->store.value(), " has reached its limit of replicas added per minute"));
      }
    } else if (const RemovePeer* remove = CountedRemoval(op, step)) {
      if (Fill(stores_[remove->store].removals, RemovalsOf(limits, remove->store), now) <= 0) {
        return absl::ResourceExhaustedError(
            absl::StrCat("store ", remove->store.value(),
                         " has reached its limit of replicas removed per minute"));
      }
    }
  }
  return absl::OkStatus();
}

absl::Status StoreLimiter::Peek(const OperatorLimits& limits, const Operator& op,
                                env::Instant now) const {
  // Only the operator's stores: there may be thousands of others.
  StoreLimiter copy;
  const auto add_store = [&](StoreId store) {
    if (const auto it = stores_.find(store); it != stores_.end()) copy.stores_.insert(*it);
  };
  for (const OpStep& step : op.steps) {
    if (const auto* add = std::get_if<AddLearner>(&step)) add_store(add->store);
    if (const RemovePeer* remove = CountedRemoval(op, step)) add_store(remove->store);
  }
  return copy.Check(limits, op, now);
}

void StoreLimiter::Take(const OperatorLimits& limits, const Operator& op, env::Instant now) {
  for (const OpStep& step : op.steps) {
    if (const auto* add = std::get_if<AddLearner>(&step)) {
      Fill(stores_[add->store].adds, AddsOf(limits, add->store), now) -= CostOfMove(op);
    } else if (const RemovePeer* remove = CountedRemoval(op, step)) {
      Fill(stores_[remove->store].removals, RemovalsOf(limits, remove->store), now) -=
          CostOfMove(op);
    }
  }
}

void StoreLimiter::AddTo(const OperatorLimits& limits, const ClusterView& view,
                         Influence& influence) {
  const auto own_adds = OwnLimits(limits.own_store_adds);
  const auto own_removals = OwnLimits(limits.own_store_removals);
  for (const auto& [id, info] : view.stores) {
    const uint32_t adds = own_adds.contains(id) ? own_adds.at(id) : limits.store_adds;
    const uint32_t removals =
        own_removals.contains(id) ? own_removals.at(id) : limits.store_removals;
    MoveBudgets& budgets = stores_[id];
    StoreInfluence& store = influence.stores[id];
    store.adds_left = Fill(budgets.adds, adds, view.now);
    store.removals_left = Fill(budgets.removals, removals, view.now);
    store.could_give_more = store.removals_left > removals * kSavedMinutes / 2;
    store.could_take_more = store.adds_left > adds * kSavedMinutes / 2;
  }
}

void AddPlanned(const Operator& op, const RegionInfo& region, Influence& influence) {
  AddInfluence(op, 0, region, influence);
  for (const OpStep& step : op.steps) {
    if (const auto* add = std::get_if<AddLearner>(&step)) {
      influence.stores[add->store].adds_left -= CostOfMove(op);
    } else if (const RemovePeer* remove = CountedRemoval(op, step)) {
      influence.stores[remove->store].removals_left -= CostOfMove(op);
    }
  }
}

void TransferWindows::Begin(const Operator& op) {
  const TransferLeader* const transfer = TransferOf(op);
  if (transfer == nullptr) return;
  for (const StoreId store : std::array{transfer->from, transfer->to}) {
    Window& window = stores_[store];
    if (++window.under_way >= window.size) window.was_full = true;
  }
}

void TransferWindows::End(const Operator& op, env::Instant began, env::Instant now,
                          bool succeeded) {
  const TransferLeader* const transfer = TransferOf(op);
  if (transfer == nullptr) return;
  for (const StoreId store : std::array{transfer->from, transfer->to}) {
    Window& window = stores_[store];
    if (now - began > kSlowTransfer) {
      if (began >= window.halved) {
        window.size = std::max(window.size / 2, kFirstTransferWindow);
        window.halved = now;
      }
    } else if (succeeded && window.was_full) {
      window.size = std::min(window.size + 1, kMaxWindow);
    }
    if (--window.under_way == 0) window.was_full = false;
  }
}

void TransferWindows::AddTo(Influence& influence) const {
  for (const auto& [store, window] : stores_) {
    influence.stores[store].transfer_window = window.size;
  }
}

}  // namespace flotilla::pd
