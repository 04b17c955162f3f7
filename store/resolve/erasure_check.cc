#include "store/resolve/erasure_check.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <set>
#include <utility>

#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "common/locks/resolution.h"
#include "store/region/region_storage.h"
#include "store/txn/reader.h"

namespace flotilla::store {
namespace {

constexpr int kMaxFoundLocks = 256;
constexpr env::Duration kFindLocksTimeout = std::chrono::seconds(1);
constexpr env::Duration kSilentStorePause = std::chrono::seconds(5);
// One search wakes at most so many regions. They have leases when the erasure is repeated.
constexpr size_t kMaxConfirmedLeaders = 4096;

// The checksums of ranges add up to that of a larger one if they cover it once.
uint64_t ChecksumOf(const KeyRange& range) {
  return (range.end.empty() ? 0 : Xxh3(range.end)) - Xxh3(range.start);
}

// A transaction stays within its keyspace.
KeyRange ReachOfTransactions(const KeyCodec& codec, const std::string& engine_key) {
  const auto keyspace = codec.KeyspaceOfTxnKey(engine_key);
  return keyspace.has_value() ? codec.TxnRangeOfKeyspaces(*keyspace, *keyspace) : KeyRange();
}

absl::StatusOr<bool> HasCommitted(txn::Reader& reader, const std::string& key,
                                  txn::Timestamp start_ts) {
  txn::KeyState state(key);
  RETURN_IF_ERROR(reader.LoadNewest(state));
  ASSIGN_OR_RETURN(const txn::Timestamp commit_ts, reader.CommitTsOf(state, start_ts));
  return commit_ts != 0;
}

}  // namespace

struct ErasureCheck::Job {
  KeyRange span() const { return {ranges.front().start, ranges.back().end}; }

  std::vector<KeyRange> ranges;
  rpc::Done done;
  std::vector<StoreId> stores;
  bool needs_leaders = false;
  int rounds = 0;
  // The stores' versions from before the round, and whether a response has had another one.
  std::map<StoreId, uint64_t> versions;
  std::atomic<bool> has_new_version = false;
  // The responses of the stores. Each call writes only its own.
  std::vector<absl::StatusOr<txnpb::FindLocksResponse>> found;
  std::atomic<size_t> unanswered = 0;
};

struct ErasureCheck::Search {
  struct Confirmation {
    kvrpcpb::Context context;
    std::optional<ReadPermit> permit;
  };

  KeyRange erased;
  KeyRange reach;
  env::Instant deadline;
  txnpb::FindLocksResponse* response = nullptr;
  rpc::Done done;
  std::vector<ReadPermit> permits;
  // For the leaders without a lease. Each callback writes only its own.
  std::deque<Confirmation> confirmations;
  std::atomic<size_t> unchecked = 1;
};

void ErasureCheck::Check(std::vector<KeyRange> ranges, rpc::Done done) {
  std::erase_if(ranges, [&](const KeyRange& one) { return !store_.codec->MayHoldTxnKeys(one); });
  if (ranges.empty()) return std::move(done)(absl::OkStatus());
  const auto job = std::make_shared<Job>();
  job->ranges = std::move(ranges);
  job->done = std::move(done);
  Post(job, &ErasureCheck::CheckInside);
}

void ErasureCheck::Post(const JobPtr& job, absl::Status (ErasureCheck::*step)(const JobPtr&)) {
  auto work = [this, job, step](absl::Status status) {
    if (status.ok()) status = (this->*step)(job);
    if (!status.ok()) std::move(job->done)(std::move(status));
  };
  store_.ExecutorForKeys(/*is_heavy=*/false)->Run(env::Instant::max(), nullptr, std::move(work));
}

absl::Status ErasureCheck::CheckInside(const JobPtr& job) {
  std::vector<kvrpcpb::LockInfo> locks;
  for (const KeyRange& range : job->ranges) {
    RETURN_IF_ERROR(txn::VisitLocks(*store_.engine, range, [&](kvrpcpb::LockInfo& lock) {
      locks.push_back(std::move(lock));
      return locks.size() < kMaxFoundLocks;
    }));
  }
  if (!locks.empty()) return Refuse(std::move(locks));
  if (HoldsData(store_.engine, job->span())) {
    BeginRound(job);
  } else {
    std::move(job->done)(absl::OkStatus());
  }
  return absl::OkStatus();
}

void ErasureCheck::BeginRound(const JobPtr& job) {
  ++job->rounds;
  job->stores.clear();
  job->has_new_version = false;
  {
    MutexLock lock(mutex_);
    job->versions = versions_;
  }
  parts_.pd->GetAllStores(/*exclude_tombstones=*/true, [this, job](const auto& stores) {
    if (!stores.ok()) {
      return std::move(job->done)(absl::UnavailableError(
          absl::StrCat("erasing a range needs PD: ", stores.status().message())));
    }
    for (const metapb::Store& store : *stores) job->stores.emplace_back(store.id());
    AskStores(job);
  });
}

void ErasureCheck::AskStores(const JobPtr& job) {
  std::vector<StoreId> asked = job->stores;
  {
    MutexLock lock(mutex_);
    const env::Instant now = store_.clock->Now();
    std::erase_if(silent_until_, [now](const auto& store) { return store.second <= now; });
    for (const auto& [store, until] : silent_until_) std::erase(asked, store);
  }
  job->needs_leaders |= asked.size() < job->stores.size();
  txnpb::FindLocksRequest request;
  request.set_wants_led_ranges(job->needs_leaders);
  request.mutable_range()->set_start_key(job->span().start);
  request.mutable_range()->set_end_key(job->span().end);
  job->found.resize(asked.size());
  job->unanswered = asked.size() + 1;
  const auto count = [this, job] {
    if (--job->unanswered == 0) OnAllAsked(job);
  };
  for (size_t i = 0; i < asked.size(); ++i) {
    parts_.caller->CallStore<txnpb::FindLocksResponse>(
        asked[i], "flotilla.txn.v1.TxnPeers/FindLocks", request, kFindLocksTimeout,
        [this, job, count, i, store = asked[i]](absl::StatusOr<txnpb::FindLocksResponse> found) {
          if (absl::IsDeadlineExceeded(found.status())) {
            MutexLock lock(mutex_);
            silent_until_[store] = store_.clock->Now() + kSilentStorePause;
          } else if (found.ok()) {
            MutexLock lock(mutex_);
            versions_[store] = found->replicas_version();
            if (job->versions[store] != found->replicas_version()) job->has_new_version = true;
          }
          job->found[i] = std::move(found);
          count();
        });
  }
  count();
}

void ErasureCheck::OnAllAsked(const JobPtr& job) {
  bool is_complete = job->found.size() == job->stores.size();
  uint64_t led = 0;
  for (const auto& found : job->found) {
    is_complete &= found.ok() && !found->is_new();
    if (found.ok()) led += found->led_ranges();
  }
  if ((is_complete && !job->has_new_version) ||
      led == ChecksumOf(ReachOfTransactions(*store_.codec, job->span().start))) {
    return Post(job, &ErasureCheck::CheckOutside);
  }
  // The version has probably changed long ago, and a second round is cheaper than asking leaders.
  if (is_complete && job->rounds == 1) return BeginRound(job);
  if (!std::exchange(job->needs_leaders, true)) return BeginRound(job);
  {
    // The missing leader may be on a store that was only slow.
    MutexLock lock(mutex_);
    if (job->found.size() < job->stores.size()) silent_until_.clear();
  }
  std::move(job->done)(absl::UnavailableError(
      "a region of the keyspace has no leader that responds, and its locks may depend on these "
      "keys; see `flotilla status`"));
}

absl::Status ErasureCheck::CheckOutside(const JobPtr& job) {
  const std::shared_ptr<const engine::Snapshot> snapshot = store_.engine->NewSnapshot();
  txn::Reader reader(*store_.engine, snapshot.get());
  std::vector<kvrpcpb::LockInfo> locks;
  for (auto& found : job->found) {
    if (!found.ok()) continue;
    for (kvrpcpb::LockInfo& lock : *found->mutable_locks()) {
      // Among so many, one that matters may be missing.
      bool is_in_the_way = found->has_more();
      lock.add_secondaries(lock.primary_lock());
      for (const std::string& key : lock.secondaries()) {
        if (is_in_the_way || !job->span().Contains(EncodeMemcomparable(key))) continue;
        ASSIGN_OR_RETURN(is_in_the_way, HasCommitted(reader, key, lock.lock_version()));
      }
      if (is_in_the_way) locks.push_back(std::move(lock));
    }
  }
  if (!locks.empty()) return Refuse(std::move(locks));
  std::move(job->done)(absl::OkStatus());
  return absl::OkStatus();
}

absl::Status ErasureCheck::Refuse(std::vector<kvrpcpb::LockInfo> locks) {
  absl::Status refusal = absl::UnavailableError(
      absl::StrCat("transaction ", locks.front().lock_version(),
                   " holds locks that depend on these keys; `flotilla lock list` shows them"));
  std::map<txn::Timestamp, ExpiredLocks> groups;
  for (kvrpcpb::LockInfo& lock : locks) {
    lock.clear_secondaries();
    ExpiredLocks& group = groups[lock.lock_version()];
    if (group.lock.key().empty()) group.lock = lock;
    if (locks::IsPessimistic(lock)) group.pessimistic_keys.push_back(lock.key());
  }
  parts_.pd->GetTimestamps(1, [this, groups](const absl::StatusOr<txn::Timestamp>& now) {
    for (auto at = groups.begin(); now.ok() && at != groups.end(); ++at) {
      parts_.caller->Locate(EncodeMemcomparable(at->second.lock.key()),
                            [this, group = at->second, now = *now](auto route) mutable {
                              if (!route.ok()) return;
                              group.route = *std::move(route);
                              group.now = now;
                              parts_.resolver->ResolveSoon(std::move(group));
                            });
    }
  });
  return refusal;
}

void ErasureCheck::FindLocks(const txnpb::FindLocksRequest& request,
                             txnpb::FindLocksResponse* response, rpc::Done done) {
  if (absl::Status status = CheckAddressee(request.to_store_id(), store_.store_id); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  const auto search = std::make_shared<Search>();
  search->erased = {request.range().start_key(), request.range().end_key()};
  search->reach = ReachOfTransactions(*store_.codec, search->erased.start);
  search->deadline = store_.clock->Now() + kFindLocksTimeout;
  search->response = response;
  search->done = std::move(done);
  if (!request.wants_led_ranges()) return OnLeaderChecked(search);
  store_.executor->Run(search->deadline, nullptr, [this, search](absl::Status status) {
    if (!status.ok()) return std::move(search->done)(std::move(status));
    ConfirmLeaders(search);
    OnLeaderChecked(search);
  });
}

void ErasureCheck::ConfirmLeaders(const std::shared_ptr<Search>& search) {
  for (const RegionViewPtr& view : parts_.index->Overlapping(search->reach)) {
    if (view->peer->ready_term.load() == 0) continue;
    if (std::optional<ReadPermit> permit = store_.reader->PermitByLease(view)) {
      search->permits.push_back(*std::move(permit));
      continue;
    }
    if (search->confirmations.size() == kMaxConfirmedLeaders) continue;
    Search::Confirmation& one = search->confirmations.emplace_back();
    one.context.set_region_id(view->region.id().value());
    *one.context.mutable_region_epoch() = view->region.meta().region_epoch();
    *one.context.mutable_peer() = view->self;
    // A deposed leader must not keep the store from responding for its other regions.
    one.context.set_max_execution_duration_ms(
        static_cast<uint64_t>(env::Millis(kFindLocksTimeout / 2)));
    ++search->unchecked;
    store_.reader->Read(one.context, Access::kAny,
                        [this, search, &one](absl::StatusOr<ReadPermit> permit) {
                          if (permit.ok()) one.permit = *std::move(permit);
                          OnLeaderChecked(search);
                        });
  }
}

void ErasureCheck::OnLeaderChecked(const std::shared_ptr<Search>& search) {
  if (--search->unchecked > 0) return;
  store_.executor->Run(search->deadline, nullptr, [this, search](absl::Status status) {
    for (Search::Confirmation& one : search->confirmations) {
      if (one.permit.has_value()) search->permits.push_back(*std::move(one.permit));
    }
    if (status.ok()) status = SearchEngine(*search);
    std::move(search->done)(WithoutDataLoss(status));
  });
}

absl::Status ErasureCheck::SearchEngine(const Search& search) {
  txnpb::FindLocksResponse* const response = search.response;
  ASSIGN_OR_RETURN(const bool has_replayed, replay_.IsDone(*store_.engine));
  response->set_is_new(!has_replayed);
  const auto is_outside = [&](const std::string& key) {
    return !search.erased.Contains(EncodeMemcomparable(key));
  };
  std::set<txn::Timestamp> seen;
  const auto visit = [&](kvrpcpb::LockInfo& lock) {
    if (locks::IsPessimistic(lock) || !is_outside(lock.key())) return true;
    auto& keys = *lock.mutable_secondaries();
    keys.erase(std::remove_if(keys.begin(), keys.end(), is_outside), keys.end());
    if (keys.empty() && is_outside(lock.primary_lock())) return true;
    if (seen.insert(lock.lock_version()).second) *response->add_locks() = std::move(lock);
    response->set_has_more(response->locks_size() == kMaxFoundLocks);
    return !response->has_more();
  };
  RETURN_IF_ERROR(txn::VisitLocks(*store_.engine, search.reach, visit));
  // Both follow the search, so that they reveal data that went away before or during it.
  constexpr int kCountBits = 20;
  response->set_replicas_version((static_cast<uint64_t>(started_ms_) << kCountBits) +
                                 parts_.safe_points->dropped_replicas());
  for (const ReadPermit& permit : search.permits) {
    if (!permit.CheckAfterRead().ok()) continue;
    response->set_led_ranges(response->led_ranges() +
                             ChecksumOf(permit.view->region.Clip(search.reach)));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::store
