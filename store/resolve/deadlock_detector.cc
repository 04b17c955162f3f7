#include "store/resolve/deadlock_detector.h"

#include <algorithm>
#include <deque>

namespace flotilla::store {
namespace {

constexpr env::Duration kLongestWait = std::chrono::seconds(2);
constexpr env::Duration kDetectTimeout = std::chrono::milliseconds(500);
constexpr env::Duration kDetectRetryDelay = std::chrono::milliseconds(50);

}  // namespace

void WaitForGraph::Update(const txnpb::DetectRequest& request, env::Instant now,
                          txnpb::DetectResponse* response) {
  MutexLock lock(mutex_);
  RemoveExpired(now);
  for (const auto& wait : request.waits()) Remove({request.store_id(), wait.id()});
  for (const auto& wait : request.waits()) {
    const WaitId id(request.store_id(), wait.id());
    if (!wait.has_edge() || edges_.size() >= kMaxEdges || waiters_.contains(id)) continue;
    const deadlock::WaitForEntry& entry = wait.edge();
    const std::vector<const Edge*> path = FindPath(entry.wait_for_txn(), entry.txn(), now);
    if (path.empty()) {
      const env::Duration remaining = std::chrono::milliseconds(wait.remaining_ms());
      edges_.emplace(std::pair(entry.txn(), id),
                     Edge{entry, now + std::min(remaining, kLongestWait)});
      waiters_.emplace(id, entry.txn());
      continue;
    }
    auto& cycle = *response->add_cycles();
    cycle.set_id(wait.id());
    for (const Edge* edge : path) *cycle.add_wait_chain() = edge->entry;
    *cycle.add_wait_chain() = entry;
  }
}

size_t WaitForGraph::size() const {
  MutexLock lock(mutex_);
  return edges_.size();
}

void WaitForGraph::Remove(WaitId id) {
  const auto at = waiters_.find(id);
  if (at == waiters_.end()) return;
  edges_.erase({at->second, id});
  waiters_.erase(at);
}

void WaitForGraph::RemoveExpired(env::Instant now) {
  if (now < next_expiry_) return;
  next_expiry_ = now + kLongestWait;
  std::erase_if(edges_, [now](const auto& edge) { return edge.second.expires <= now; });
  for (auto at = waiters_.begin(); at != waiters_.end();) {
    at = edges_.contains({at->second, at->first}) ? std::next(at) : waiters_.erase(at);
  }
}

std::vector<const WaitForGraph::Edge*> WaitForGraph::FindPath(txn::Timestamp from,
                                                              txn::Timestamp to,
                                                              env::Instant now) const {
  std::map<txn::Timestamp, const Edge*> reached_by = {{from, nullptr}};
  for (std::deque<txn::Timestamp> open = {from}; !open.empty() && !reached_by.contains(to);
       open.pop_front()) {
    for (auto at = edges_.lower_bound({open.front(), {}});
         at != edges_.end() && at->first.first == open.front(); ++at) {
      const Edge& edge = at->second;
      if (edge.expires > now && reached_by.emplace(edge.entry.wait_for_txn(), &edge).second) {
        open.push_back(edge.entry.wait_for_txn());
      }
    }
  }
  std::vector<const Edge*> path;
  for (const Edge* edge = reached_by[to]; edge != nullptr; edge = reached_by[edge->entry.txn()]) {
    path.push_back(edge);
  }
  std::ranges::reverse(path);
  return path;
}

bool WaitReporter::RunOnce() {
  const env::Instant now = clock_->Now();
  std::vector<Outcome> outcomes;
  inbox_.TakeAll(outcomes);
  for (Outcome& outcome : outcomes) {
    is_calling_ = false;
    route_ = std::move(outcome.route);
    for (const auto& cycle : outcome.response.cycles()) scheduler_->OnDeadlock(cycle);
    if (route_.has_value()) continue;
    scheduler_->ForgetWaitReports();
    retry_at_ = now + kDetectRetryDelay;
  }
  if (is_calling_ || (retry_at_.has_value() && now < *retry_at_)) return false;
  retry_at_.reset();
  txnpb::DetectRequest request;
  scheduler_->TakeWaitChanges(request);
  if (request.waits().empty()) return false;
  request.set_store_id(store_id_.value());
  is_calling_ = true;
  if (route_.has_value()) {
    Send(*route_, std::move(request));
    return false;
  }
  caller_->Locate("", [this, request = std::move(request)](
                          const absl::StatusOr<StoreCaller::Route>& route) mutable {
    route.ok() ? Send(*route, std::move(request)) : inbox_.PushCompletion({});
  });
  return false;
}

void WaitReporter::Send(const StoreCaller::Route& route, txnpb::DetectRequest request) {
  using Response = txnpb::DetectResponse;
  caller_->CallLeader<Response>(
      route, "flotilla.txn.v1.TxnPeers/Detect", std::move(request), kDetectTimeout,
      [this, route](absl::StatusOr<Response> response) {
        inbox_.PushCompletion(response.ok() ? Outcome{route, *std::move(response)} : Outcome{});
      });
}

}  // namespace flotilla::store
