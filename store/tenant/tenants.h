// Applies the quotas of keyspaces to requests: a rate delays them, and a spent size refuses them.
// It also counts them. docs/internals/tenants.md has the reasons.
//
// Thread-safe. Only a request that waits or has a rate takes a lock. Those that have waited
// proceed on the stage's thread.
#ifndef FLOTILLA_STORE_TENANT_TENANTS_H_
#define FLOTILLA_STORE_TENANT_TENANTS_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/fair_queue.h"
#include "common/env/stage.h"
#include "common/env/wake_gate.h"
#include "common/metrics/registry.h"
#include "common/rpc/done.h"
#include "common/rpc/in_flight.h"
#include "store/tenant/accounts.h"
#include "store/tenant/audit_buffer.h"

namespace flotilla::store {

// What PD has allowed a keyspace on this store.
struct TenantLimits {
  uint32_t keyspace = 0;
  // Nothing: any.
  std::optional<double> requests_per_second = std::nullopt;
  uint64_t spent_bytes = 0;
  bool is_audited = false;
};

// What a request asks of its keyspace, of the queues and of the disk. The entrance decides it.
struct Demand {
  // It counts for the quota's rate, and may wait for it.
  bool needs_rate = false;
  bool writes = false;
  // A full disk and a spent quota refuse it. Locks and the records of deletions take a little space
  // too, but nothing could be freed without them.
  bool adds_data = false;
  // It adds data in order to free space, which both allow up to a bound.
  bool uses_reserve = false;
  // The mirror's source has admitted it under the same quota, so only the disk refuses its data.
  bool is_mirrored = false;
  // It may wait in the queue of writes although it holds latches.
  bool may_queue = false;
  // It is a part of a load, and may become tables.
  bool is_bulk = false;
  // Nothing holds it back.
  bool ends_transaction = false;
  // It is audited in every keyspace.
  bool destroys = false;
  bool reads_range = false;
  bool is_background = false;

  bool spends_quota() const { return adds_data && !is_mirrored; }
};

// One request on an account.
struct Charge {
  // Null: the request is not counted.
  std::shared_ptr<Account> account;
  Demand demand;
  // Tenants sets these two when the request enters.
  bool is_audited = false;
  env::Instant entered;
  env::Instant came;
  size_t bytes = 0;
};

class Tenants final : public env::Stage {
 public:
  static constexpr env::Duration kLongestWait = std::chrono::seconds(10);

  // Waiting requests take at most half of `in_flight`. The pointers must outlive it.
  Tenants(const rpc::InFlightLimits& in_flight, const env::Clock* clock,
          metrics::Registry* metrics);
  // Set once, after Scheduler::Add. The gates are held while requests proceed.
  void Connect(env::Waker* waker, env::BatchGates* gates);
  // Those that wait, and all that would from now on, proceed with `outcome`.
  void Stop(const absl::Status& outcome);

  Accounts& accounts() { return accounts_; }
  AuditBuffer& audit() { return audit_; }
  const env::Clock& clock() const { return *clock_; }
  size_t CountWaiting();

  // False: call Wait.
  bool TryEnter(Charge& charge);
  // Calls `proceed` once, perhaps at once: with OK when the request has entered, or else with
  // QuotaExceeded or ServerIsBusy. The charge must stay where it is. Its client waits `allowed`.
  void Wait(Charge& charge, env::Duration allowed, rpc::Done proceed);
  // Counts the request when its answer leaves.
  static void End(const Charge& charge, bool has_failed, size_t answer_bytes, env::Instant now);

  // Keyspaces that are not among them have no limits from now on.
  void SetLimits(const std::vector<TenantLimits>& limits);
  // Of the keyspaces with a rate, in the `seconds` since the last call.
  std::vector<usage::v1::Demand> TakeDemands(double seconds);

  std::string_view name() const override { return "tenants"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_round_; }

 private:
  struct Waiting {
    Charge* charge;
    env::Instant gives_up;
    rpc::Done proceed;
  };
  // Each user of the keyspace is a flow, and so is its background work.
  struct Queue {
    env::FairQueue<Waiting> waiting{/*credit=*/1};
    size_t bytes = 0;
  };
  // A token bucket, and the demand for it.
  struct Limited {
    bool Take(env::Instant now);

    std::shared_ptr<Tenant> tenant;
    double per_second = 0;
    double tokens = 0;
    env::Instant filled_at;
    uint64_t arrivals = 0;
    bool has_waited = false;
  };
  using Turns = std::vector<std::pair<rpc::Done, absl::Status>>;

  bool IsAudited(const Charge& charge) const;
  // Why the request cannot enter however long it waits.
  absl::Status Check(const Charge& charge) const;
  absl::Status Busy(const Charge& charge) const;
  void Enter(Charge& charge, env::Instant now) const;
  bool TakeToken(uint32_t keyspace, env::Instant now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  size_t CostOf(const Charge& charge) const;
  void Release(Queue& queue, Waiting& waiting, absl::Status outcome, Turns& turns)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const rpc::InFlightLimits in_flight_;
  const env::Clock* const clock_;
  env::Waker* waker_ = nullptr;
  env::BatchGates* gates_ = nullptr;
  Accounts accounts_;
  AuditBuffer audit_;
  // These two are the stage's own.
  std::optional<env::Instant> next_round_;
  env::Instant next_expiry_;
  metrics::Counter& refused_;
  Mutex mutex_;
  std::map<uint32_t, Limited> limited_ ABSL_GUARDED_BY(mutex_);
  // None is empty.
  std::map<uint32_t, Queue> queues_ ABSL_GUARDED_BY(mutex_);
  size_t waiting_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<absl::Status> stopped_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_TENANTS_H_
