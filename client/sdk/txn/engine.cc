#include "client/sdk/txn/engine.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "client/sdk/bounded_wait.h"
#include "client/sdk/keyspace_succession.h"

namespace flotilla::client::txn {
namespace {

constexpr BackoffCurve kRetryBackoff = {std::chrono::milliseconds(1),
                                        std::chrono::milliseconds(100)};
// A lock must last long enough for a heartbeat to renew it.
constexpr std::chrono::milliseconds kMinLockTtl{300};

}  // namespace

Engine::Engine(const Parts& parts, KeyCodec codec, const ClientOptions& options,
               const env::Random& random)
    : registry_(parts.registry),
      cache_(parts.clock, random.Fork("region cache"), RegionCache::Options()),
      jitter_(random.Fork("backoff")),
      locator_(std::move(codec), &cache_, parts.pd, parts.connector, parts.metrics),
      core_({parts.clock, parts.executor, &locator_, &jitter_, parts.metrics,
             parts.pd->cluster_id().value()},
            options),
      services_(&core_, parts.pd, parts.registry),
      keeper_(std::make_shared<Keeper>(
          &services_, fmt::format("client-{:016x}{}{}", random.Fork("barrier").Next(),
                                  parts.process.empty() ? "" : "-", parts.process))),
      client_(this) {}

void Engine::Drain(env::Duration timeout) {
  keeper_->Stop();
  services_.AwaitBackground(timeout);
}

void Engine::Begin(const TxnOptions& options, Callback<SessionRef> callback) {
  if (options.lock_ttl < kMinLockTtl) {
    return std::move(callback)(absl::InvalidArgumentError(fmt::format(
        "lock_ttl is {} ms, the minimum is {}", options.lock_ttl.count(), kMinLockTtl.count())));
  }
  TxnOptions bounded = options;
  for (auto* time : {&bounded.lock_ttl, &bounded.lock_wait_timeout, &bounded.retry_timeout}) {
    *time = std::clamp(*time, std::chrono::milliseconds(0), kLongestTime);
  }
  if (bounded.retry_timeout.count() == 0) bounded.retry_timeout = core_.options().timeout;
  BeginAttempt(bounded, {1, services_.Now() + bounded.retry_timeout}, std::move(callback));
}

void Engine::BeginAttempt(const TxnOptions& options, Attempt attempt,
                          Callback<SessionRef> callback) {
  services_.GetTimestamp(
      core_.BudgetFor({}), [this, options, attempt, callback = std::move(callback)](
                               absl::StatusOr<Timestamp> start_ts) mutable {
        if (!start_ts.ok()) return std::move(callback)(start_ts.status());
        Session::Setup setup{.txn = {*start_ts, services_.Now(), options}, .attempt = attempt};
        std::move(callback)(std::make_shared<Session>(&services_, keeper_.get(), std::move(setup)));
      });
}

void Engine::Retry(Session& failed, Callback<SessionRef> callback) {
  const bool had_no_effect =
      failed.Abort(absl::FailedPreconditionError("the transaction was rolled back for a retry"));
  const TxnOptions& options = failed.options();
  Attempt attempt = failed.attempt();
  const env::Duration wait =
      jitter_.Draw(kRetryBackoff, static_cast<int>(std::min<uint32_t>(attempt.number - 1, 16)));
  if (!had_no_effect || attempt.number == options.max_attempts ||
      services_.Now() + wait >= attempt.retry_until) {
    return std::move(callback)(
        absl::AbortedError(fmt::format("no retry after attempt {}", attempt.number)));
  }
  ++attempt.number;
  services_.metrics().retries.Increment();
  core_.executor().PostAfter(wait,
                             [this, options, attempt, callback = std::move(callback)]() mutable {
                               BeginAttempt(options, attempt, std::move(callback));
                             });
}

void Engine::OpenSnapshot(const SnapshotOptions& options, Callback<SessionRef> callback) {
  if (options.timestamp == kMaxTimestamp || options.staleness.count() < 0 ||
      options.staleness > kLongestTime ||
      (options.timestamp != 0 && options.staleness.count() != 0)) {
    return std::move(callback)(absl::InvalidArgumentError(
        "a snapshot takes either a timestamp from PD or a staleness of up to a year"));
  }
  const auto open = [this, read_from = options.read_from](Timestamp timestamp, env::Duration age) {
    Session::Setup setup{.txn = {timestamp, services_.Now()}, .read_from = read_from, .age = age};
    return std::make_shared<Session>(&services_, keeper_.get(), std::move(setup));
  };
  if (options.timestamp != 0) {
    // Its age is unknown, so garbage collection may be about to pass it.
    return AdmitPast(open(options.timestamp, Keeper::kProtectAfter), options.timestamp,
                     /*protects=*/true, std::move(callback));
  }
  services_.GetTimestamp(
      core_.BudgetFor({}), [this, open, staleness = options.staleness,
                            callback = std::move(callback)](absl::StatusOr<Timestamp> now) mutable {
        if (!now.ok()) return std::move(callback)(now.status());
        if (staleness.count() == 0) return std::move(callback)(open(*now, staleness));
        const Timestamp past = *now - std::min(TimestampAt(staleness), *now - 1);
        AdmitPast(open(past, staleness), past, /*protects=*/false, std::move(callback));
      });
}

void Engine::AdmitPast(SessionRef snapshot, Timestamp timestamp, bool protects,
                       Callback<SessionRef> callback) {
  keyspace::v1::GetSuccessionRequest request;
  request.set_id(locator_.codec().keyspace().value());
  const auto start = [&](auto done, const WaitEnded&) {
    // Neither plain keys nor the default keyspace can be deleted.
    const bool asks = request.id() != 0 && *named_since_ms_ < 0;
    const auto open_steps = std::make_shared<std::atomic<int>>(1 + asks);
    const auto on_step = [since_ms = named_since_ms_, open_steps, timestamp,
                          done](absl::Status status) {
      status.Update(CheckSameKeyspace(*since_ms, timestamp));
      if (--*open_steps == 0 || !status.ok()) done(std::move(status));
    };
    if (asks) {
      AskSuccession(
          locator_.pd(), request,
          [since_ms = named_since_ms_, on_step](const absl::StatusOr<Succession>& answer) {
            if (answer.ok()) *since_ms = answer->since_ms();
            on_step(absl::OkStatus());
          });
    }
    protects ? keeper_->Protect(timestamp, on_step) : on_step(absl::OkStatus());
  };
  WaitAtMost<absl::Status>(
      core_.executor(), core_.options().timeout, start,
      // Snapshots work without PD. Stores refuse the reads if garbage collection has passed them.
      [] { return absl::OkStatus(); },
      [snapshot = std::move(snapshot),
       callback = std::move(callback)](absl::Status status) mutable {
        if (!status.ok()) return std::move(callback)(std::move(status));
        std::move(callback)(std::move(snapshot));
      });
}

}  // namespace flotilla::client::txn
