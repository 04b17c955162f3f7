#include "store/resolve/resolved_timestamps.h"

#include <algorithm>
#include <span>
#include <tuple>
#include <utility>

#include "common/base/log.h"
#include "common/locks/resolution.h"
#include "common/pdclient/majority.h"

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
      quiet_regions_(parts.metrics->AddGauge(
          "flotilla_txn_quiet_regions",
          "Regions led here that have neither locks nor new entries, and share a safe timestamp")),
      locks_(parts.metrics->AddGauge("flotilla_txn_locks", "Locks in the regions led here")),
      oldest_lock_seconds_(parts.metrics->AddGauge(
          "flotilla_txn_oldest_lock_age_seconds",
          "Age of the oldest transaction with a lock in the regions led here")),
      lag_seconds_(parts.metrics->AddGauge("flotilla_txn_safe_ts_lag_seconds",
                                           "Age of the lowest safe timestamp of the regions led "
                                           "here, up to which stale reads work")) {}

txn::Timestamp ResolvedTimestamps::SafeTsIn(const KeyRange& range) const {
  txn::Timestamp min = txn::kMaxTimestamp;
  for (const RegionViewPtr& view : parts_.index->Overlapping(range)) {
    if (parts_.codec->MayHoldTxnKeys(view->region.range())) min = std::min(min, SafeTs(*view));
  }
  return min == txn::kMaxTimestamp ? 0 : min;
}

void ResolvedTimestamps::OnCheck(const CheckLeadersRequest& request, CheckLeadersResponse* response,
                                 rpc::Done done) {
  if (request.cluster_id() != parts_.cluster_id.value() ||
      request.to_store_id() != parts_.store_id.value()) {
    return std::move(done)(absl::InvalidArgumentError("the request is for another store"));
  }
  checks_.Answer(request, *response);
  std::move(done)(absl::OkStatus());
}

void ResolvedTimestamps::FollowChanges() {
  absl::erase_if(candidates_, [](const auto& entry) { return entry.second.has_become_quiet; });
  for (LeaderWatch::Change& change : watch_.Take()) {
    if (change.view != nullptr && quiet_.HasUnchanged(change.view)) continue;
    quiet_.Remove(change.region_id);
    if (change.view == nullptr || !parts_.codec->MayHoldTxnKeys(change.view->region.range())) {
      candidates_.erase(change.region_id);
    } else if (Candidate& known = candidates_[change.region_id]; known.view != change.view) {
      known = {std::move(change.view)};
    }
  }
}

bool ResolvedTimestamps::RunOnce() {
  std::vector<absl::AnyInvocable<void() &&>> events;
  inbox_.TakeAll(events);
  for (auto& event : events) std::move(event)();
  if (parts_.clock->Now() < next_round_) return false;
  next_round_ = parts_.clock->Now() + kInterval;
  parts_.readers->EndWindow();
  checks_.Tidy();
  if (awaits_timestamp_) return false;
  FollowChanges();
  if (candidates_.empty() && quiet_.size() == 0) {
    for (metrics::Gauge* gauge : {&quiet_regions_, &locks_, &oldest_lock_seconds_, &lag_seconds_})
      gauge->Set(0);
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
  quiet_.BeginRound(now);
  for (const RegionId region_id : parts_.guard->LockedRegions()) quiet_.Disturb(region_id);
  FollowChanges();
  LockCensus census{.now = now,
                    .txn_safe_point = parts_.safe_points->txn(),
                    .lock_grace_ms = parts_.safe_points->lock_grace_ms(),
                    .awaited = parts_.awaited()};
  const bool may_be_quiet = parts_.cluster_version->Get() >= kNewestClusterVersion;
  txn::Timestamp min = quiet_.size() == 0 ? now : quiet_.safe_ts();
  Requests requests;
  for (auto& [region_id, candidate] : candidates_) {
    if (!Examine(candidate, census)) continue;
    if (const txn::Timestamp safe_ts = SafeTs(*candidate.view); safe_ts != 0)
      min = std::min(min, safe_ts);
    const bool is_unlocked =
        candidate.safe_ts == now && candidate.unlocked_at == candidate.state.index;
    candidate.has_become_quiet =
        may_be_quiet && is_unlocked && quiet_.TryAdd(candidate.view, candidate.state);
    Confirm(candidate, PeerId(candidate.view->self.id()));
    AddTo(requests, candidate);
  }
  quiet_regions_.Set(static_cast<double>(quiet_.size()));
  locks_.Set(static_cast<double>(census.locks));
  oldest_lock_seconds_.Set(SecondsBetween(census.oldest, now));
  lag_seconds_.Set(SecondsBetween(min, now));
  quiet_.Ask(requests);
  Send(std::move(requests));
  // Those that will certainly be ended go first; the others are checked again in every round.
  std::stable_partition(
      census.expired.begin(), census.expired.end(),
      [](const ExpiredLocks& found) { return locks::HasExpired(found.lock, found.now); });
  parts_.resolver->Resolve(std::move(census.expired));
  next_round_ = std::max(next_round_, begun + (parts_.clock->Now() - begun) * kRoundsShare);
}

bool ResolvedTimestamps::Examine(Candidate& candidate, LockCensus& census) {
  const RegionView& view = *candidate.view;
  const PublishedPeer& peer = *view.peer;
  candidate.safe_ts = 0;
  candidate.confirmed.clear();
  const LeaderState first = LeaderState::Of(peer);
  if (first.term == 0 || peer.applied_version.load() != view.region.version()) return false;
  // Memory locks first: one that is gone by now is in the engine.
  txn::Timestamp oldest = parts_.guard->OldestStartIn(view.region.id(), view.region.range());
  const uint64_t visible = peer.log.applied.load();
  if (visible == 0 || candidate.unlocked_at != peer.applying.load()) {
    const uint64_t before = census.locks;
    const absl::Status status =
        txn::VisitLocks(*parts_.engine, view.region.range(), [&](kvrpcpb::LockInfo& lock) {
          if (lock.lock_type() != kvrpcpb::PessimisticLock) {
            oldest = std::min(oldest, lock.lock_version());
          }
          census.Add(view, lock);
          return true;
        });
    if (!status.ok()) {
      LOG_WARN("region {}: cannot read its locks: {}", view.region.id(), status.ToString());
      return false;
    }
    if (census.locks == before) candidate.unlocked_at = visible;
  }
  candidate.state = LeaderState::Of(peer);
  if (candidate.state.generation != first.generation || candidate.state.term != first.term)
    return false;
  candidate.safe_ts = std::min(census.now, std::max<txn::Timestamp>(oldest, 1) - 1);
  return true;
}

void ResolvedTimestamps::AddTo(Requests& requests, const Candidate& candidate) const {
  const RegionView& view = *candidate.view;
  const SafeMark reached = marks_.Reached(view);
  for (const metapb::Peer& peer : view.region.meta().peers()) {
    if (peer.id() == view.self.id()) continue;
    CheckLeadersRequest::Leader& leader = *requests[StoreId(peer.store_id())].add_leaders();
    leader.set_region_id(view.region.id().value());
    leader.set_term(candidate.state.term);
    leader.set_version(view.region.version());
    // The mark may be one of an earlier leader, while later timestamps need the present index.
    leader.set_applied_index(candidate.has_become_quiet ? candidate.state.index : reached.index);
    leader.set_safe_ts(reached.safe_ts);
    leader.set_is_quiet(candidate.has_become_quiet);
  }
}

void ResolvedTimestamps::Send(Requests&& requests) {
  for (auto& [store_id, request] : requests) {
    request.set_cluster_id(parts_.cluster_id.value());
    std::vector<RegionId> asked;
    for (const auto& leader : request.leaders()) asked.emplace_back(leader.region_id());
    parts_.caller->CallStore<CheckLeadersResponse>(
        store_id, "flotilla.txn.v1.TxnPeers/CheckLeaders", std::move(request), kInterval,
        [this, from = store_id, round = round_,
         asked = std::move(asked)](absl::StatusOr<CheckLeadersResponse> response) {
          inbox_.PushCompletion([this, from, round, asked, response = std::move(response)] {
            if (round != round_) return;
            if (response.ok()) OnConfirmed(from, asked, *response);
            quiet_.OnAnswer(from, response.ok() ? &*response : nullptr);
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
    if (found == candidates_.end() || unconfirmed.contains(region_id.value())) continue;
    Candidate& candidate = found->second;
    if (candidate.safe_ts == 0) continue;
    if (const metapb::Peer* const peer = candidate.view->region.FindPeerOn(store_id))
      Confirm(candidate, PeerId(peer->id()));
  }
}

void ResolvedTimestamps::Confirm(Candidate& candidate, PeerId peer) {
  candidate.confirmed.push_back(peer);
  const auto has_confirmed = [&candidate](const metapb::Peer& member) {
    return std::ranges::count(candidate.confirmed, PeerId(member.id())) > 0;
  };
  // An outdated view would replace the marks of the present one.
  if (HasMajority(candidate.view->region.meta(), has_confirmed) &&
      parts_.index->Find(candidate.view->region.id()) == candidate.view) {
    marks_.Reach(*candidate.view, {std::exchange(candidate.safe_ts, 0), candidate.state.index});
  }
}

}  // namespace flotilla::store
