// What the transactional operations of one client share. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_SERVICES_H_
#define FLOTILLA_CLIENT_SDK_TXN_SERVICES_H_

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

// As a read's version: the newest committed value.
inline constexpr Timestamp kMaxTimestamp = UINT64_MAX;

// The outcomes of the latest transactions that are known to be decided, so that their locks are
// resolved without a request to their primary key.
class DecidedCache {
 public:
  static constexpr size_t kCapacity = 2048;

  // `commit_ts` 0: rolled back.
  void Add(Timestamp start_ts, Timestamp commit_ts);
  std::optional<Timestamp> Find(Timestamp start_ts) const;

 private:
  mutable Mutex mutex_;
  absl::flat_hash_map<Timestamp, Timestamp> commits_ ABSL_GUARDED_BY(mutex_);
  std::deque<Timestamp> order_ ABSL_GUARDED_BY(mutex_);
};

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

  // A lock request has waited in vain for this transaction, whose client may have crashed.
  void Suspect(Timestamp start_ts);
  // The last of them; 0: none within kSuspicion.
  Timestamp suspect() const;
  static constexpr env::Duration kSuspicion = std::chrono::seconds(2);

  // Counts in work that no caller waits for. False: the client is closing or has too much in
  // flight, and the work must be left out. EndBackground must follow success.
  bool BeginBackground();
  void EndBackground();
  // Calls `start(done)` as background work that releases locks. If it fails, they expire.
  void CleanUp(absl::AnyInvocable<void(StatusCallback) &&> start);
  RetryBudget BackgroundBudget() const { return core_->RangeBudgetFor({}); }
  size_t background() const;
  // Blocks until no background work is left, or for `timeout`.
  void AwaitBackground(env::Duration timeout);

 private:
  void AskForTimestamp(RetryBudget budget, Callback<Timestamp> callback);

  Core* const core_;
  pdclient::PdClient* const pd_;
  TxnMetrics metrics_;
  DecidedCache decided_;
  mutable Mutex mutex_;
  CondVar idle_;
  size_t background_ ABSL_GUARDED_BY(mutex_) = 0;
  Timestamp suspect_ ABSL_GUARDED_BY(mutex_) = 0;
  env::Instant suspected_until_ ABSL_GUARDED_BY(mutex_);
};

// What the requests of one transaction have in common.
struct TxnIdentity {
  // A lock's TTL counts from start_ts.
  uint64_t LockTtlMs(env::Instant now) const {
    const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(now - began);
    return static_cast<uint64_t>((age + options.lock_ttl).count());
  }

  Timestamp start_ts = 0;
  env::Instant began{};
  TxnOptions options{};
  // A request key. Empty before the first lock; it never changes afterwards.
  std::string primary{};
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_SERVICES_H_
