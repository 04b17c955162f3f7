#include "store/resolve/resolved_timestamps.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/log.h"
#include "common/locks/resolution.h"

namespace flotilla::store {
namespace {

using txnpb::CheckLeadersRequest;
using txnpb::CheckLeadersResponse;

// Clients resolve most locks themselves: they get so much time beyond the TTL.
constexpr uint64_t kClientsTurnMs = 2000;
// These limits apply to one round.
constexpr size_t kMaxExpiredTransactions = 4096;
constexpr size_t kMaxExpiredKeyBytes = 8 << 20;
constexpr size_t kMaxPessimisticKeys = 4096;
// Rounds take at most this share of the time.
constexpr int kRoundsShare = 10;

bool IsMajority(const std::vector<PeerId>& voters, const std::set<PeerId>& confirmed) {
  const auto count =
      std::ranges::count_if(voters, [&](PeerId id) { return confirmed.contains(id); });
  return voters.empty() || 2 * static_cast<size_t>(count) > voters.size();
}

double SecondsBetween(txn::Timestamp from, txn::Timestamp to) {
  return from >= to ? 0 : static_cast<double>(txn::MillisOf(to) - txn::MillisOf(from)) / 1000;
}

}  // namespace

// What a round finds in the regions.
struct ResolvedTimestamps::LockCensus {
  void Add(const RegionView& view, kvrpcpb::LockInfo& lock) {
    ++locks;
    const txn::Timestamp start_ts = lock.lock_version();
    oldest = std::min(oldest, start_ts);
    const bool is_too_old = start_ts <= txn_safe_point.Of(GcKeyspaceOf(lock.key()));
    if (!is_too_old && !locks::HasExpired(lock, Before(kClientsTurnMs))) return;
    if (key_bytes > kMaxExpiredKeyBytes) return;
    const bool is_pessimistic = locks::IsPessimistic(lock);
    auto group = std::tuple(view.region.id(), start_ts, is_pessimistic, lock.primary_lock());
    auto at = groups.find(group);
    if (at == groups.end()) {
      if (expired.size() >= kMaxExpiredTransactions) return;
      at = groups.emplace(std::move(group), expired.size()).first;
      lock.clear_secondaries();
      key_bytes += lock.key().size() + 2 * lock.primary_lock().size();
      const txn::Timestamp judged_at = is_too_old                   ? txn::kMaxTimestamp
                                       : awaited.contains(start_ts) ? now
                                                                    : Before(lock_grace_ms);
      expired.push_back({{view.region.meta(), view.self}, lock, {}, judged_at});
    }
    ExpiredLocks& found = expired[at->second];
    if (!is_pessimistic || found.pessimistic_keys.size() >= kMaxPessimisticKeys) return;
    key_bytes += lock.key().size();
    found.pessimistic_keys.push_back(lock.key());
    found.lock.set_lock_for_update_ts(
        std::max(found.lock.lock_for_update_ts(), lock.lock_for_update_ts()));
  }

  txn::Timestamp Before(uint64_t millis) const {
    return now - std::min(now, millis << pdclient::kTimestampLogicalBits);
  }

  txn::Timestamp now = 0;
  GcPoint txn_safe_point = {};
  uint64_t lock_grace_ms = 0;
  std::set<txn::Timestamp> awaited = {};
  uint64_t locks = 0;
  txn::Timestamp oldest = txn::kMaxTimestamp;
  std::vector<ExpiredLocks> expired = {};
  // Positions in `expired`.
  std::map<std::tuple<RegionId, txn::Timestamp, bool, std::string>, size_t> groups = {};
  size_t key_bytes = 0;
};

ResolvedTimestamps::ResolvedTimestamps(const Parts& parts)
    : parts_(parts),
      next_round_(parts.clock->Now() + kInterval),
      locks_(parts.metrics->AddGauge("flotilla_txn_locks", "Locks in the regions led here")),
      oldest_lock_seconds_(parts.metrics->AddGauge(
          "flotilla_txn_oldest_lock_age_seconds",
          "Age of the oldest transaction with a lock in the regions led here")),
      lag_seconds_(parts.metrics->AddGauge("flotilla_txn_safe_ts_lag_seconds",
                                           "Age of the lowest safe timestamp of the regions led "
                                           "here, up to which stale reads work")) {}

txn::Timestamp ResolvedTimestamps::SafeTs(const RegionView& view) const {
  MutexLock lock(mutex_);
  const auto at = replicas_.find(view.region.id());
  if (at == replicas_.end()) return 0;
  const Replica& replica = at->second;
  if (replica.peer_id != view.self.id() || replica.version != view.region.version()) return 0;
  const bool has_caught_up = replica.ahead.index <= view.peer->applied.load();
  return std::max(replica.reached.safe_ts, has_caught_up ? replica.ahead.safe_ts : 0);
}

txn::Timestamp ResolvedTimestamps::SafeTsIn(const KeyRange& range) const {
  txn::Timestamp min = txn::kMaxTimestamp;
  for (const RegionViewPtr& view : parts_.index->Overlapping(range)) {
    if (parts_.codec->MayHoldTxnKeys(view->region.range())) min = std::min(min, SafeTs(*view));
  }
  return min == txn::kMaxTimestamp ? 0 : min;
}

ResolvedTimestamps::Replica& ResolvedTimestamps::ReplicaOf(const RegionView& view) {
  Replica& replica = replicas_[view.region.id()];
  if (replica.peer_id != view.self.id() || replica.version != view.region.version()) {
    replica = {view.self.id(), view.region.version(), {}, {}, 0};
  }
  return replica;
}

void ResolvedTimestamps::OnCheck(const CheckLeadersRequest& request, CheckLeadersResponse* response,
                                 rpc::Done done) {
  if (request.cluster_id() != parts_.cluster_id.value() ||
      request.to_store_id() != parts_.store_id.value()) {
    return std::move(done)(absl::InvalidArgumentError("the request is for another store"));
  }
  for (const CheckLeadersRequest::Leader& leader : request.leaders()) {
    const RegionViewPtr view = parts_.index->Find(RegionId(leader.region_id()));
    // A peer publishes a new term before it votes in it.
    if (view == nullptr || view->peer->term.load() != leader.term()) {
      response->add_unconfirmed(leader.region_id());
    }
    if (view == nullptr || view->region.version() != leader.version()) continue;
    MutexLock lock(mutex_);
    Replica& replica = ReplicaOf(*view);
    // A replica that lags keeps its mark until it gets there.
    if (replica.ahead.index > view->peer->applied.load()) continue;
    if (replica.ahead.safe_ts > replica.reached.safe_ts) replica.reached = replica.ahead;
    replica.ahead = {leader.safe_ts(), leader.applied_index()};
  }
  std::move(done)(absl::OkStatus());
}

std::vector<RegionViewPtr> ResolvedTimestamps::LedRegions() const {
  std::vector<RegionViewPtr> views;
  for (const KeyRange& range : parts_.codec->TxnSpace()) {
    for (RegionViewPtr& view : parts_.index->Overlapping(range)) {
      if (view->IsLedHere() && (views.empty() || views.back()->region.id() != view->region.id())) {
        views.push_back(std::move(view));
      }
    }
  }
  return views;
}

bool ResolvedTimestamps::RunOnce() {
  std::vector<absl::AnyInvocable<void() &&>> events;
  inbox_.TakeAll(events);
  for (auto& event : events) std::move(event)();
  if (parts_.clock->Now() < next_round_) return false;
  next_round_ = parts_.clock->Now() + kInterval;
  parts_.readers->EndWindow();
  {
    MutexLock lock(mutex_);
    absl::erase_if(replicas_, [this](const auto& entry) {
      return parts_.index->Find(entry.first) == nullptr;
    });
  }
  if (awaits_timestamp_) return false;
  if (LedRegions().empty()) {
    candidates_.clear();
    for (metrics::Gauge* gauge : {&locks_, &oldest_lock_seconds_, &lag_seconds_}) gauge->Set(0);
    return false;
  }
  awaits_timestamp_ = true;
  parts_.guard->Sync([this](const absl::StatusOr<txn::Timestamp>& now) {
    inbox_.PushCompletion([this, now] {
      awaits_timestamp_ = false;
      if (now.ok()) BeginRound(*now);
    });
  });
  return false;
}

void ResolvedTimestamps::BeginRound(txn::Timestamp now) {
  const env::Instant begun = parts_.clock->Now();
  ++round_;
  candidates_.clear();
  LockCensus census{.now = now,
                    .txn_safe_point = parts_.safe_points->txn(),
                    .lock_grace_ms = parts_.safe_points->lock_grace_ms(),
                    .awaited = parts_.awaited()};
  txn::Timestamp min = now;
  for (const RegionViewPtr& view : LedRegions()) {
    std::optional<Candidate> candidate = Examine(view, census);
    if (!candidate.has_value()) continue;
    if (const txn::Timestamp safe_ts = SafeTs(*view); safe_ts != 0) min = std::min(min, safe_ts);
    MaybePublish(*candidate);
    candidates_.emplace(view->region.id(), *std::move(candidate));
  }
  locks_.Set(static_cast<double>(census.locks));
  oldest_lock_seconds_.Set(SecondsBetween(census.oldest, now));
  lag_seconds_.Set(SecondsBetween(min, now));
  AskFollowers();
  // Those that will certainly be ended go first; the others are checked again in every round.
  std::stable_partition(
      census.expired.begin(), census.expired.end(),
      [](const ExpiredLocks& found) { return locks::HasExpired(found.lock, found.now); });
  parts_.resolver->Resolve(std::move(census.expired));
  next_round_ = std::max(next_round_, begun + (parts_.clock->Now() - begun) * kRoundsShare);
}

std::optional<ResolvedTimestamps::Candidate> ResolvedTimestamps::Examine(const RegionViewPtr& view,
                                                                         LockCensus& census) {
  const PublishedPeer& peer = *view->peer;
  const uint64_t generation = peer.generation.load();
  const uint64_t term = peer.ready_term.load();
  if (term == 0 || peer.applied_version.load() != view->region.version()) return std::nullopt;
  // Memory locks first: one that is gone by now is in the engine.
  txn::Timestamp oldest = parts_.guard->OldestStartIn(view->region.id(), view->region.range());
  const uint64_t visible = peer.applied.load();
  bool may_have_locks = true;
  {
    MutexLock lock(mutex_);
    may_have_locks = visible == 0 || ReplicaOf(*view).unlocked_at != peer.applying.load();
  }
  if (may_have_locks) {
    const uint64_t before = census.locks;
    const absl::Status status =
        txn::VisitLocks(*parts_.engine, view->region.range(), [&](kvrpcpb::LockInfo& lock) {
          if (lock.lock_type() != kvrpcpb::PessimisticLock) {
            oldest = std::min(oldest, lock.lock_version());
          }
          census.Add(*view, lock);
          return true;
        });
    if (!status.ok()) {
      LOG_WARN("region {}: cannot read its locks: {}", view->region.id(), status.ToString());
      return std::nullopt;
    }
    MutexLock lock(mutex_);
    if (census.locks == before) ReplicaOf(*view).unlocked_at = visible;
  }
  const Mark mark{std::min(census.now, std::max<txn::Timestamp>(oldest, 1) - 1),
                  peer.applying.load()};
  if (peer.generation.load() != generation || peer.ready_term.load() != term) return std::nullopt;
  return Candidate{view, term, mark, {PeerId(view->self.id())}};
}

void ResolvedTimestamps::AskFollowers() {
  std::map<StoreId, CheckLeadersRequest> requests;
  for (const auto& [region_id, candidate] : candidates_) {
    CheckLeadersRequest::Leader leader;
    leader.set_region_id(region_id.value());
    leader.set_term(candidate.term);
    {
      MutexLock lock(mutex_);
      const Replica& replica = ReplicaOf(*candidate.view);
      leader.set_version(replica.version);
      leader.set_applied_index(replica.reached.index);
      leader.set_safe_ts(replica.reached.safe_ts);
    }
    for (const metapb::Peer& peer : candidate.view->region.meta().peers()) {
      if (peer.id() != candidate.view->self.id()) {
        *requests[StoreId(peer.store_id())].add_leaders() = leader;
      }
    }
  }
  for (auto& [store_id, request] : requests) {
    request.set_cluster_id(parts_.cluster_id.value());
    std::vector<RegionId> asked;
    for (const auto& leader : request.leaders()) asked.emplace_back(leader.region_id());
    parts_.caller->CallStore<CheckLeadersResponse>(
        store_id, "flotilla.txn.v1.TxnPeers/CheckLeaders", std::move(request), kInterval,
        [this, from = store_id, round = round_,
         asked = std::move(asked)](absl::StatusOr<CheckLeadersResponse> response) {
          if (!response.ok()) return;
          inbox_.PushCompletion([this, from, round, asked, response = *std::move(response)] {
            if (round == round_) OnConfirmed(from, asked, response);
          });
        });
  }
}

void ResolvedTimestamps::OnConfirmed(StoreId store_id, const std::vector<RegionId>& asked,
                                     const CheckLeadersResponse& response) {
  const std::set<uint64_t> unconfirmed(response.unconfirmed().begin(),
                                       response.unconfirmed().end());
  for (const RegionId region_id : asked) {
    const auto found = candidates_.find(region_id);
    if (found == candidates_.end()) continue;
    Candidate& candidate = found->second;
    const metapb::Peer* const peer = candidate.view->region.FindPeerOn(store_id);
    if (peer == nullptr || unconfirmed.contains(region_id.value())) continue;
    candidate.confirmed.insert(PeerId(peer->id()));
    MaybePublish(candidate);
  }
}

void ResolvedTimestamps::MaybePublish(Candidate& candidate) {
  const raft::ConfState members = candidate.view->region.conf_state();
  if (!IsMajority(members.voters, candidate.confirmed) ||
      !IsMajority(members.voters_outgoing, candidate.confirmed)) {
    return;
  }
  MutexLock lock(mutex_);
  Replica& replica = ReplicaOf(*candidate.view);
  // The leader has applied all that it looked at.
  if (candidate.mark.safe_ts > replica.reached.safe_ts) replica.reached = candidate.mark;
}

}  // namespace flotilla::store
