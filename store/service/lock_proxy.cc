#include "store/service/lock_proxy.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/status_macros.h"
#include "common/locks/resolution.h"

namespace flotilla::store {
namespace {

// For so long a transaction is reported as running. Clients ask again sooner, as they back off.
constexpr uint64_t kFeignedLifeMs = 3000;

bool HasAllKeys(const auth::KeySet& set, const auto& keys) {
  return std::ranges::all_of(keys, [&set](const std::string& key) { return set.Contains(key); });
}

}  // namespace

void LockProxy::OnLockMet(const auth::Rights& rights, kvrpcpb::LockInfo& lock) const {
  if (!rights.keys(auth::kWrite).Contains(lock.primary_lock())) ResolveIfExpired(lock);
  if (!HasAllKeys(rights.keys(auth::kRead), lock.secondaries())) lock.clear_secondaries();
}

void LockProxy::Restrain(const auth::Rights& rights, kvrpcpb::CheckTxnStatusRequest& request) {
  if (rights.keys(auth::kWrite).Contains(request.primary_key())) return;
  // Nothing has expired at this time. The user may still push the commit beyond its snapshot.
  request.set_current_ts(0);
  request.set_rollback_if_not_exist(false);
  request.set_force_sync_commit(false);
  request.set_verify_is_primary(true);
}

void LockProxy::OnStatus(const auth::Rights& rights, const kvrpcpb::CheckTxnStatusRequest& request,
                         kvrpcpb::CheckTxnStatusResponse& response) const {
  const auth::KeySet& writable = rights.keys(auth::kWrite);
  if (writable.Contains(request.primary_key()) &&
      HasAllKeys(writable, response.lock_info().secondaries())) {
    return;
  }
  if (response.has_lock_info()) {
    // Otherwise the client would begin to recover an async commit.
    ResolveIfExpired(response.lock_info());
    response.mutable_lock_info()->set_use_async_commit(false);
    response.mutable_lock_info()->clear_secondaries();
  } else if (response.error().has_txn_not_found()) {
    // The client then reads again, and so gets the store of its lock to resolve it.
    response.clear_error();
  } else {
    return;
  }
  const txn::Timestamp now = std::max(parts_.guard->max_ts(), request.lock_ts());
  const uint64_t age_ms = (now - request.lock_ts()) >> pdclient::kTimestampLogicalBits;
  response.set_lock_ttl(std::max(response.lock_ttl(), age_ms + kFeignedLifeMs));
}

bool LockProxy::TakeOver(const auth::Rights& rights, const kvrpcpb::ResolveLockRequest& request,
                         kvrpcpb::ResolveLockResponse* response, Responder& done) const {
  std::set<txn::Timestamp> named = {request.start_version()};
  for (const kvrpcpb::TxnInfo& info : request.txn_infos()) named.insert(info.txn());
  return Watch(rights, request, std::move(named), response, done);
}

bool LockProxy::TakeOver(const auth::Rights& rights,
                         const kvrpcpb::PessimisticRollbackRequest& request,
                         kvrpcpb::PessimisticRollbackResponse* response, Responder& done) const {
  return Watch(rights, request, {request.start_version()}, response, done);
}

template <typename Request, typename Response>
bool LockProxy::Watch(const auth::Rights& rights, const Request& request,
                      std::set<txn::Timestamp> named, Response* response, Responder& done) const {
  const kvrpcpb::Context& context = request.context();
  if (!request.keys().empty()) {
    if (HasAllKeys(rights.keys(auth::kWrite), request.keys())) return false;
  } else if (context.api_version() == kvrpcpb::V2 && context.has_keyspace_id()) {
    // Without keys it is about all locks of this keyspace in the region.
    const KeyRange all =
        parts_.codec->TxnRangeOfKeyspaces(context.keyspace_id(), context.keyspace_id());
    if (rights.boundaries(auth::kWrite).Covers(all.start, all.end)) return false;
  }
  const auto prepare = [&](TxnRead& read) {
    read.is_heavy = true;
    read.reads_versions = false;
    read.checks_erasures = false;
    if (request.keys().empty()) read.ranges = rights.boundaries(auth::kRead).ranges();
    for (const std::string& key : request.keys()) {
      read.ranges.push_back(parts_.codec->EncodeRange(key, key + '\0'));
    }
    for (KeyRange& range : read.ranges) range = Intersection(range, read.view->region.range());
    read.ranges = auth::KeySet(std::move(read.ranges)).ranges();
    return absl::OkStatus();
  };
  const auto serve = [this, named = std::move(named)](const TxnRead& read,
                                                      const txn::ReadLimits&) -> absl::Status {
    std::set<txn::Timestamp> found;
    const auto visit = [&](kvrpcpb::LockInfo& lock) {
      if (named.contains(lock.lock_version()) && found.insert(lock.lock_version()).second)
        Resolve(lock);
      return found.size() < LockResolver::kMaxRunning;
    };
    for (const KeyRange& range : read.ranges)
      RETURN_IF_ERROR(txn::VisitLocks(*parts_.engine, range, visit));
    if (found.empty()) return absl::OkStatus();
    // All clients repeat the request after this error, with a short pause.
    return errors::ReadIndexNotReady(read.view->region.id(), "the store is checking these locks");
  };
  parts_.txn->Read(request, response, std::move(done), prepare, serve);
  return true;
}

void LockProxy::ResolveIfExpired(const kvrpcpb::LockInfo& lock) const {
  if (locks::HasExpired(lock, parts_.guard->max_ts())) Resolve(lock);
}

void LockProxy::Resolve(const kvrpcpb::LockInfo& lock) const {
  const RegionViewPtr view = parts_.index->FindByKey(parts_.codec->Encode(lock.key()));
  if (view == nullptr) return;
  const metapb::Peer* const leader = view->region.FindPeer(PeerId(view->peer->leader));
  if (leader == nullptr) return;
  ExpiredLocks job{{view->region.meta(), *leader}, lock, {}, parts_.guard->max_ts()};
  if (locks::IsPessimistic(lock)) job.pessimistic_keys = {lock.key()};
  parts_.resolver->ResolveSoon(std::move(job));
}

}  // namespace flotilla::store
