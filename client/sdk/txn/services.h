// What the transactional operations of one client share. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_SERVICES_H_
#define FLOTILLA_CLIENT_SDK_TXN_SERVICES_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "client/sdk/core.h"
#include "client/sdk/txn/txn_metrics.h"
#include "common/base/mutex.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_types.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::client::txn {

template <typename T>
using Callback = RawClient::Callback<T>;
using StatusCallback = RawClient::StatusCallback;
using Locks = std::vector<kvrpcpb::LockInfo>;

// A read at this version returns the newest committed value.
inline constexpr Timestamp kMaxTimestamp = UINT64_MAX;

// The outcomes of the latest transactions that are known to be decided, so that their locks are
// resolved without a request to their primary key.
class DecidedCache {
 public:
  static constexpr size_t kCapacity = 2048;

  // A `commit_ts` of 0 means that the transaction is rolled back.
  void Add(Timestamp start_ts, Timestamp commit_ts);
  std::optional<Timestamp> Find(Timestamp start_ts) const;

 private:
  mutable Mutex mutex_;
  absl::flat_hash_map<Timestamp, Timestamp> commits_ ABSL_GUARDED_BY(mutex_);
  std::deque<Timestamp> order_ ABSL_GUARDED_BY(mutex_);
};

struct TxnIdentity;

class Services {
 public:
  Services(Core* core, pdclient::PdClient* pd, metrics::Registry* registry)
      : core_(core), pd_(pd), metrics_(registry) {}

  Core& core() { return *core_; }
  const KeyCodec& codec() const { return core_->codec(); }
  env::Instant Now() const { return core_->clock().Now(); }
  pdclient::PdClient& pd() { return *pd_; }
  TxnMetrics& metrics() { return metrics_; }
  DecidedCache& decided() { return decided_; }

  // Retries while PD is unavailable. The PD client merges concurrent calls into one request.
  void GetTimestamp(RetryBudget budget, Callback<Timestamp> callback);

  // The TTL that keeps a lock for the transaction's lock_ttl beyond `now`. It counts from start_ts
  // in the time of timestamps, which may jump ahead of this process's.
  uint64_t LockTtlMs(const TxnIdentity& txn, env::Instant now) const;
  // The time of the last timestamp minus that of the monotonic clock.
  int64_t pd_offset_ms() const { return pd_offset_ms_.load(); }

  // Notes that a lock request has waited in vain for this transaction: its client may have crashed.
  void Suspect(Timestamp start_ts);
  // The transaction that was noted last, or 0 if that was more than kSuspicion ago.
  Timestamp suspect() const;
  static constexpr env::Duration kSuspicion = std::chrono::seconds(2);

  // Registers work that no caller waits for. Returns false if the client is closing or has too much
  // in flight; the work must then be left out. Otherwise EndBackground must follow.
  bool BeginBackground();
  void EndBackground();
  // Calls `start(done)` as background work that releases locks. If it fails, they expire.
  void CleanUp(absl::AnyInvocable<void(StatusCallback) &&> start);
  RetryBudget BackgroundBudget() const { return core_->RangeBudgetFor({}); }
  size_t background() const;
  // Whether stores may delay commits, to save log entries. Only a busy client lets them, because it
  // waits for its commits when it closes, and they count against max_in_flight.
  bool MayDeferCommits() const;
  // The background work from which on it is busy. Tests set it before the first operation.
  void set_busy_from(size_t operations) { busy_from_ = operations; }
  // Blocks until no background work is left, or for `timeout`.
  void AwaitBackground(env::Duration timeout);

 private:
  void AskForTimestamp(RetryBudget budget, Callback<Timestamp> callback);

  Core* const core_;
  pdclient::PdClient* const pd_;
  TxnMetrics metrics_;
  DecidedCache decided_;
  size_t busy_from_ = 8;
  std::atomic<int64_t> pd_offset_ms_{INT64_MIN / 2};
  mutable Mutex mutex_;
  CondVar idle_;
  size_t background_ ABSL_GUARDED_BY(mutex_) = 0;
  Timestamp suspect_ ABSL_GUARDED_BY(mutex_) = 0;
  env::Instant suspected_until_ ABSL_GUARDED_BY(mutex_);
};

// What the requests of one transaction have in common.
struct TxnIdentity {
  Timestamp start_ts = 0;
  env::Instant began{};
  TxnOptions options{};
  // The primary key, as a request key. It is empty before the first lock, and then never changes.
  std::string primary{};
  // A full disk or a spent quota is to accept its values.
  bool frees_space = false;
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_SERVICES_H_
