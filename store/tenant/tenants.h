// Decides when a client's request may enter the store, by its keyspace: a quota's rate delays it,
// a spent size refuses it, and while several keyspaces use the store, each has a window
// (shared_window.h). docs/internals/tenants.md has the reasons.
//
// Thread-safe. Only a request that waits or has a rate takes a lock. Those that have waited
// proceed on the stage's thread.
#ifndef FLOTILLA_STORE_TENANT_TENANTS_H_
#define FLOTILLA_STORE_TENANT_TENANTS_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/tunable.h"
#include "common/config/live_store_options.h"
#include "common/env/stage.h"
#include "common/env/wake_gate.h"
#include "common/metrics/registry.h"
#include "common/rpc/done.h"
#include "common/rpc/in_flight.h"
#include "store/tenant/audit_buffer.h"
#include "store/tenant/shared_window.h"
#include "store/tenant/ticket.h"

namespace flotilla::store {

// What PD has allowed a keyspace on this store.
struct TenantLimits {
  uint32_t keyspace = 0;
  // Nothing: any.
  std::optional<double> requests_per_second = std::nullopt;
  uint64_t spent_bytes = 0;
  bool is_audited = false;
};

class Tenants final : public env::Stage {
 public:
  // The windows apply for so long after two keyspaces have used the store. They cannot begin with
  // the second one's request, which would find the first one's flood inside.
  static constexpr env::Duration kSharedFor = std::chrono::minutes(5);
  static constexpr env::Duration kLongestWait = std::chrono::seconds(10);

  struct Options {
    // See SharedWindow. 0: there are no windows.
    Tunable<env::Duration> shared_delay = config::LiveStoreOptions().shared_delay;
    // Waiting requests take at most half of it.
    rpc::InFlightLimits in_flight = {};
  };

  // Both must outlive it, and so must it all tickets.
  Tenants(const Options& options, const env::Clock* clock, metrics::Registry* metrics);

  // Set once, after Scheduler::Add. The gates are held while requests proceed.
  void Connect(env::Waker* waker, env::BatchGates* gates);
  // Those that wait, and all that would from now on, proceed with `outcome`.
  void Stop(const absl::Status& outcome);

  Accounts& accounts() { return accounts_; }
  AuditBuffer& audit() { return audit_; }
  const env::Clock& clock() const { return *clock_; }
  // 0 while only one keyspace uses the store.
  int64_t window() const { return clock_->Now() < sharing_.until.load() ? window_.places() : 0; }

  // False: call Wait.
  bool TryEnter(Ticket& ticket);
  // Calls `proceed` once, perhaps at once: with OK when the request has entered, or else with
  // QuotaExceeded or ServerIsBusy. The ticket must stay where it is. Its client waits `allowed`.
  void Wait(Ticket& ticket, env::Duration allowed, rpc::Done proceed);
  // Counts the request when its answer leaves, and gives up its place.
  void End(Ticket& ticket, bool has_failed, size_t answer_bytes, env::Instant now);
  // For Ticket::Leave.
  void OnLeft(Tenant& tenant, uint64_t generation, int64_t places);

  // Keyspaces that are not among them have no limits from now on.
  void SetLimits(const std::vector<TenantLimits>& limits);
  // Of the keyspaces with a rate, in the `seconds` since the last call.
  std::vector<usage::v1::Demand> TakeDemands(double seconds);

  std::string_view name() const override { return "tenants"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override;

 private:
  struct Waiting {
    Ticket* ticket;
    env::Instant gives_up;
    rpc::Done proceed;
  };
  struct Queue {
    std::shared_ptr<Tenant> tenant;
    std::deque<Waiting> for_rate;
    std::deque<Waiting> for_share;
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
  // Whether several keyspaces use the store, as the requests that need a place tell.
  struct Sharing {
    bool OnRequest(uint32_t keyspace, env::Instant now);

    std::atomic<uint32_t> last_keyspace{0};
    std::atomic<env::Instant> last_seen{env::Instant::min()};
    std::atomic<env::Instant> until{env::Instant::min()};
  };
  using Turns = std::vector<std::pair<rpc::Done, absl::Status>>;

  bool IsAudited(const Ticket& ticket) const;
  // Why the request cannot enter however long it waits.
  absl::Status Check(const Ticket& ticket) const;
  absl::Status Busy(const Ticket& ticket, bool for_rate) const;
  void Enter(Ticket& ticket, env::Instant now, bool takes_place);
  bool TakeToken(uint32_t keyspace, env::Instant now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  size_t CostOf(const Ticket& ticket) const;
  void Release(Queue& queue, Waiting& waiting, absl::Status outcome, Turns& turns)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Advance(Queue& queue, env::Instant now, Turns& turns) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Expire(Queue& queue, env::Instant now, Turns& turns) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AddMetrics(metrics::Samples& samples);

  const Options options_;
  const env::Clock* const clock_;
  env::Waker* waker_ = nullptr;
  env::BatchGates* gates_ = nullptr;
  Accounts accounts_;
  AuditBuffer audit_;
  Sharing sharing_;
  SharedWindow window_;
  // A place counts for two generations, so that requests that are stuck let others pass.
  std::atomic<uint64_t> generation_{0};
  // The stage will run again without being woken.
  std::atomic<bool> is_ticking_{false};
  // The stage's own.
  struct {
    env::Instant round;
    env::Instant expiry;
    env::Instant generation;
  } next_;
  metrics::Counter& refused_;
  Mutex mutex_;
  std::map<uint32_t, Limited> limited_ ABSL_GUARDED_BY(mutex_);
  // None is empty.
  std::map<uint32_t, Queue> queues_ ABSL_GUARDED_BY(mutex_);
  size_t waiting_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  // In this round of the window.
  bool has_waiters_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<absl::Status> stopped_ ABSL_GUARDED_BY(mutex_);
  const metrics::Source metrics_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_TENANTS_H_
