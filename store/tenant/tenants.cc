#include "store/tenant/tenants.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/base/fair_shares.h"
#include "common/config/value.h"
#include "common/errors/errors.h"
#include "common/errors/region_error.h"

namespace flotilla::store {
namespace {

// A keyspace may save up its rate for so long.
constexpr double kBurstSeconds = 0.5;
constexpr env::Duration kRateRound = std::chrono::milliseconds(10);
constexpr env::Duration kExpiryInterval = std::chrono::milliseconds(100);
// Any client can claim to free space. It may rewrite its whole keyspace once, and this much more.
constexpr uint64_t kMinOverdraft = 64 << 20;
constexpr uint64_t kTenantBackoffMs = 100;
// A request that is served for longer has mostly waited.
constexpr env::Duration kLongestWork = std::chrono::milliseconds(100);

void Count(Account::Count& count, uint64_t more) {
  count.fetch_add(more, std::memory_order_relaxed);
}

}  // namespace

bool Tenants::Limited::Take(env::Instant now) {
  if (now > filled_at) {
    tokens = std::min(tokens + per_second * env::Seconds(now - filled_at),
                      std::max(1.0, per_second * kBurstSeconds));
    filled_at = now;
  }
  if (tokens < 1) return false;
  --tokens;
  return true;
}

Tenants::Tenants(const rpc::InFlightLimits& in_flight, const env::Clock* clock,
                 metrics::Registry* metrics)
    : in_flight_(in_flight),
      clock_(clock),
      refused_(metrics->AddCounter(
          "flotilla_store_tenant_refused_total",
          "Requests refused for their keyspace's quota, or for a full audit buffer")) {}

void Tenants::Connect(env::Waker* waker, env::BatchGates* gates) {
  waker_ = waker;
  gates_ = gates;
}

bool Tenants::IsAudited(const Charge& charge) const {
  return charge.demand.destroys || (charge.demand.writes && charge.account->tenant->is_audited.load(
                                                                std::memory_order_relaxed));
}

absl::Status Tenants::Check(const Charge& charge) const {
  if (!charge.demand.writes) return absl::OkStatus();
  const Tenant& tenant = *charge.account->tenant;
  const uint64_t spent = tenant.spent_bytes.load(std::memory_order_relaxed);
  const bool is_overdrawn =
      charge.demand.uses_reserve && tenant.overdraft_bytes > spent + kMinOverdraft;
  if (spent != 0 && (charge.demand.spends_quota() || is_overdrawn)) [[unlikely]] {
    return errors::kQuotaExceeded.Status(
        accounts_.TextOf(tenant.id), " has reached its size of ",
        config::FormatSize(static_cast<int64_t>(spent)),
        ": delete data, or have it raised with `flotilla quota set`");
  }
  if (audit_.is_full() && IsAudited(charge) && !charge.demand.ends_transaction) [[unlikely]] {
    return errors::ServerIsBusy(
        "the request must be audited, but PD has not taken the last entries", kTenantBackoffMs);
  }
  return absl::OkStatus();
}

absl::Status Tenants::Busy(const Charge& charge) const {
  return errors::ServerIsBusy(
      absl::StrCat("too many requests for ", accounts_.TextOf(charge.account->tenant->id),
                   " wait for the rate of its quota"),
      kTenantBackoffMs);
}

void Tenants::Enter(Charge& charge, env::Instant now) const {
  charge.entered = now;
  charge.is_audited = IsAudited(charge);
}

bool Tenants::TakeToken(uint32_t keyspace, env::Instant now) {
  const auto limited = limited_.find(keyspace);
  if (limited == limited_.end() || !limited->second.tenant->has_rate) return true;
  if (limited->second.Take(now)) return true;
  limited->second.has_waited = true;
  return false;
}

bool Tenants::TryEnter(Charge& charge) {
  const Tenant& tenant = *charge.account->tenant;
  charge.demand.needs_rate &= tenant.has_rate.load(std::memory_order_relaxed);
  if (!Check(charge).ok()) [[unlikely]]
    return false;
  if (charge.demand.needs_rate) {
    MutexLock lock(mutex_);
    if (const auto limited = limited_.find(tenant.id); limited != limited_.end()) {
      ++limited->second.arrivals;
    }
    if (queues_.contains(tenant.id) || !TakeToken(tenant.id, charge.came)) return false;
  }
  Enter(charge, charge.came);
  return true;
}

// One number stands for both limits on what is in flight.
size_t Tenants::CostOf(const Charge& charge) const {
  return charge.bytes + in_flight_.bytes / in_flight_.requests;
}

void Tenants::Wait(Charge& charge, env::Duration allowed, rpc::Done proceed) {
  absl::Status outcome = Check(charge);
  if (outcome.ok()) {
    const std::shared_ptr<Tenant>& tenant = charge.account->tenant;
    MutexLock lock(mutex_);
    const auto known = queues_.find(tenant->id);
    if (stopped_.has_value()) {
      outcome = *stopped_;
      Enter(charge, charge.came);
    } else if (FairShares::Allows(in_flight_.bytes / 8 * 3,
                                  known == queues_.end() ? 0 : known->second.bytes,
                                  waiting_bytes_)) {
      if (queues_.empty()) waker_->Wake();
      Queue& queue = queues_[tenant->id];
      queue.bytes += CostOf(charge);
      waiting_bytes_ += CostOf(charge);
      Count(charge.account->delayed, 1);
      const auto user = static_cast<uint32_t>(std::hash<std::string>()(charge.account->user));
      // The other half of the client's time is for the request itself.
      queue.waiting.Push(
          {user, charge.demand.is_background}, 1,
          {&charge, charge.came + std::min(allowed / 2, kLongestWait), std::move(proceed)});
      return;
    } else {
      outcome = Busy(charge);
    }
  }
  if (!outcome.ok()) refused_.Increment();
  std::move(proceed)(std::move(outcome));
}

void Tenants::End(const Charge& charge, bool has_failed, size_t answer_bytes, env::Instant now) {
  Account& account = *charge.account;
  const auto nanos = static_cast<uint64_t>((now - charge.came).count());
  Count(account.nanos, nanos);
  if (has_failed) Count(account.errors, 1);
  if (!charge.demand.writes) {
    Count(account.read_bytes, answer_bytes);
  } else if (!has_failed) {
    Count(account.writes, 1);
    if (charge.demand.uses_reserve) Count(account.tenant->overdraft_bytes, charge.bytes);
    Count(account.written_bytes, charge.bytes);
  }
  if (charge.demand.reads_range && !has_failed) {
    Count(account.range_nanos, std::min(now - charge.entered, kLongestWork).count());
  }
  Count(account.latencies[LatencyBucketOf(nanos / 1000)], 1);
}

void Tenants::Release(Queue& queue, Waiting& waiting, absl::Status outcome, Turns& turns) {
  queue.bytes -= CostOf(*waiting.charge);
  waiting_bytes_ -= CostOf(*waiting.charge);
  outcome.ok() ? Enter(*waiting.charge, clock_->Now()) : refused_.Increment();
  turns.emplace_back(std::move(waiting.proceed), std::move(outcome));
}

bool Tenants::RunOnce() {
  const env::Instant now = clock_->Now();
  const bool expires = now >= next_expiry_;
  if (expires) next_expiry_ = now + kExpiryInterval;
  Turns turns;
  {
    MutexLock lock(mutex_);
    for (auto& [keyspace, queue] : queues_) {
      while (!queue.waiting.empty() && TakeToken(keyspace, now)) {
        Waiting first = queue.waiting.Pop();
        Release(queue, first, Check(*first.charge), turns);
      }
      if (!expires) continue;
      for (Waiting& late : queue.waiting.TakeIf([now](auto& one) { return one.gives_up <= now; })) {
        Release(queue, late, Busy(*late.charge), turns);
      }
    }
    std::erase_if(queues_, [](const auto& one) { return one.second.waiting.empty(); });
    next_round_ = queues_.empty() ? std::nullopt : std::optional(now + kRateRound);
  }
  // Reads from memory are answered on this thread.
  const env::WakeGate::Hold responses(turns.size() > 1 ? &gates_->responses : nullptr);
  const env::WakeGate::Hold requests(turns.size() > 1 ? &gates_->requests : nullptr);
  for (auto& [proceed, outcome] : turns) std::move(proceed)(std::move(outcome));
  return false;
}

void Tenants::Stop(const absl::Status& outcome) {
  Turns turns;
  {
    MutexLock lock(mutex_);
    stopped_ = outcome;
    for (auto& [id, queue] : queues_) {
      for (Waiting& waiting : queue.waiting.TakeAll()) Release(queue, waiting, outcome, turns);
    }
    queues_.clear();
  }
  for (auto& [proceed, status] : turns) std::move(proceed)(std::move(status));
}

void Tenants::SetLimits(const std::vector<TenantLimits>& limits) {
  const env::Instant now = clock_->Now();
  const auto apply = [](const TenantLimits& allowed, Tenant& tenant) {
    tenant.has_rate = allowed.requests_per_second.has_value();
    if (tenant.spent_bytes.exchange(allowed.spent_bytes) == 0) tenant.overdraft_bytes = 0;
    tenant.is_audited = allowed.is_audited;
  };
  MutexLock lock(mutex_);
  std::map<uint32_t, Limited> before = std::exchange(limited_, {});
  for (const TenantLimits& allowed : limits) {
    auto known = before.extract(allowed.keyspace);
    Limited& limited = limited_[allowed.keyspace] =
        known ? std::move(known.mapped())
              : Limited{.tenant = accounts_.Pin(allowed.keyspace), .tokens = 1, .filled_at = now};
    limited.per_second = allowed.requests_per_second.value_or(0);
    apply(allowed, *limited.tenant);
  }
  for (const auto& [id, lifted] : before) apply({}, *lifted.tenant);
}

std::vector<usage::v1::Demand> Tenants::TakeDemands(double seconds) {
  std::vector<usage::v1::Demand> demands;
  MutexLock lock(mutex_);
  for (auto& [id, limited] : limited_) {
    if (limited.arrivals == 0 && !limited.has_waited) continue;
    usage::v1::Demand& demand = demands.emplace_back();
    demand.set_keyspace_id(id);
    demand.set_requests_per_second(static_cast<double>(std::exchange(limited.arrivals, 0)) /
                                   seconds);
    demand.set_has_waited(std::exchange(limited.has_waited, false));
  }
  return demands;
}

size_t Tenants::CountWaiting() {
  size_t count = 0;
  MutexLock lock(mutex_);
  for (const auto& [id, queue] : queues_) count += queue.waiting.backlog().items;
  return count;
}

}  // namespace flotilla::store
