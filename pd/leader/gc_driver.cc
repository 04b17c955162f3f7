#include "pd/leader/gc_driver.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/log.h"
#include "pd/gc/gc_rules.h"
#include "pd/leader/gc_status.h"
#include "pd/meta/meta_commands.h"

namespace flotilla::pd {
namespace {

using GcStatus = gc::v1::GetStatusResponse;

// Rounds and sweeps that take no longer than this are not the cause of a lag.
constexpr int64_t kUsualGcStepMs = 30'000;
// Between two calls of an application: JuiceFS advances the safe point once an hour.
constexpr int64_t kUsualApplicationPauseMs = 3'600'000;

// A failure is retried with the next advance or tick, or the application's next call.
void LogGcFailure(const absl::StatusOr<meta::v1::Result>& result) {
  if (result.ok()) return;
  LOG_DEBUG("PD leader: could not advance a safe point: {}", result.status().ToString());
}

int64_t LongestStallMillis(const GcStatus& status) {
  uint64_t longest = 0;
  for (const GcStatus::Store& store : status.collecting()) {
    longest = std::max(longest, store.stalled_ms());
  }
  return static_cast<int64_t>(longest);
}

std::string NameOfCollector(const GcStatus& status) {
  if (status.tidb_since_ms() != 0 || !status.has_application()) return "TiDB";
  return "the application at " + status.application().caller();
}

bool Yields(const GcStatus& status) {
  return status.tidb_since_ms() != 0 || status.application().yields_for_ms() != 0;
}

// Returns what holds the transaction safe point back: a barrier, a reader or an application.
const char* HolderOf(const GcStatus& status) {
  if (!status.barriers().empty() && status.barriers(0).barrier_ts() <= status.txn_safe_point()) {
    return "barrier";
  }
  if (Yields(status)) return "application";
  return status.has_reader() ? "reader" : "";
}

}  // namespace

void NoteGcApplication(MetaStore& store, const LeaderState& state, const env::Clock& clock,
                       std::string caller, uint64_t target) {
  const auto target_ms = static_cast<int64_t>(target >> kLogicalBits);
  int64_t now_ms = state.tso->PhysicalNow();
  // Some applications compute the target from their own clocks. If timestamps are far ahead of
  // those, the difference must show as lag and not pass for the retention that they want.
  const int64_t wall_ms = clock.WallMillis();
  if (target_ms <= wall_ms && now_ms - wall_ms > kUsualApplicationPauseMs) {
    // The target may come from a timestamp after all, so automatic GC must go on yielding.
    const int64_t retention_ms = env::Millis(state.directives.Get()->config.gc.retention);
    now_ms = std::min(now_ms, std::max(wall_ms, target_ms + retention_ms));
  }
  // A target such as 0 only asks where the safe point is.
  if (now_ms - target_ms > env::Millis(GcConfig::kMaxRetention)) return;
  meta::v1::Command command;
  // With a target of 0, this form moves neither point and cannot fail.
  meta::v1::AdvanceGcSafePoint& advance = *command.mutable_advance_gc_safe_point();
  advance.set_with_txn_safe_point(true);
  advance.mutable_application()->set_retention_ms(std::max<int64_t>(0, now_ms - target_ms));
  advance.mutable_application()->set_called_at(TimestampAgo(state, env::Duration(0)));
  advance.mutable_application()->set_caller(std::move(caller));
  store.Propose(state.term, std::move(command), LogGcFailure);
}

void GcDriver::Tick(const std::shared_ptr<LeaderState>& state) {
  const env::Instant now = clock_->Now();
  if (std::exchange(term_, state->term) != state->term) {
    // The first advance waits too: barriers may have expired only because PD was unavailable.
    term_begun_ = automatic_since_ = advanced_at_ = now;
  }
  if (now < next_tick_) return;
  next_tick_ = now + kTickInterval;
  state->timestamps.Note(state->tso->PhysicalNow());
  GcRounds& rounds = state->gc;
  if (!rounds.has_txn_data() && rounds.requested() == 0) {
    automatic_since_ = now;
    return;
  }
  const GcConfig config = state->directives.Get()->config.gc;
  GcStatus status;
  DescribeGc(*state, store_->reader(), *clock_, status);
  const bool is_on = config.automatic && rounds.has_txn_data();
  const bool yields = Yields(status);
  if (std::exchange(yields_, yields) != yields) {
    LOG_INFO("PD leader: automatic GC {} {}", yields ? "yields to" : "no longer yields to",
             NameOfCollector(status));
  }
  if (!is_on) automatic_since_ = now;
  if (is_on && !yields && !state->clocks_disagree()) MaybeAdvance(*state, config, status);
  ReportLag(*state, status, is_on ? LagMillis(*state, status) : 0);
  // Also for the safe points of an application.
  rounds.MaybeOpen({status.txn_safe_point(), status.holds()}, config.notice);
  const uint64_t target =
      is_on && !yields ? rounds.resolved() : std::min(rounds.resolved(), rounds.requested());
  if (target <= status.gc_safe_point()) return;
  meta::v1::Command command;
  command.mutable_advance_gc_safe_point()->set_target(target);
  store_->Propose(state->term, std::move(command), LogGcFailure);
}

void GcDriver::MaybeAdvance(const LeaderState& state, const GcConfig& config,
                            const GcStatus& status) {
  const env::Instant now = clock_->Now();
  if (now < advanced_at_ + std::min(kLongestInterval, config.retention / 2)) return;
  const std::optional<env::Duration> delay = ReadersDelay(state, config);
  if (!delay.has_value()) return;
  const int64_t step_ms = env::Millis(now - std::exchange(advanced_at_, now));
  const GcPoint wanted = FindGcTarget(state, config, config.retention + *delay).point;
  uint64_t target = wanted.highest();
  const uint64_t point = status.txn_safe_point();
  // Timestamps may have jumped in earlier terms, so until this term covers the retention, the safe
  // point moves only a little faster than time.
  if (point != 0 && now - term_begun_ < config.retention) {
    const auto max_step_ms = static_cast<uint64_t>(step_ms + step_ms / 10);
    target = std::min(target, point + (max_step_ms << kLogicalBits));
  }
  const std::vector<meta::v1::GcBarrier> barriers = AllBarriers(store_->reader());
  const meta::v1::GcBarrier* const lowest = LowestBarrier(barriers, clock_->WallMillis());
  if (target <= point || (lowest != nullptr && lowest->barrier_ts() <= point)) return;
  meta::v1::Command command;
  command.mutable_advance_txn_safe_point()->set_target(target);
  wanted.Save(command.mutable_advance_txn_safe_point()->mutable_readers());
  store_->Propose(state.term, std::move(command), LogGcFailure);
}

int64_t GcDriver::LagMillis(const LeaderState& state, const GcStatus& status) const {
  const uint64_t point =
      status.collect_point() == 0 ? status.gc_safe_point() : status.collect_point();
  const uint64_t reached = GcPoint(point, status.holds()).Lowest();
  const GcStatus::Application& application = status.application();
  const bool yields = Yields(status);
  const auto retention_ms = static_cast<int64_t>(
      yields && status.has_application() ? application.retention_ms() : status.retention_ms());
  const int64_t lag_ms = reached == 0 ? env::Millis(clock_->Now() - automatic_since_)
                                      : AgeMillis(state, reached) - retention_ms;
  if (!yields) return lag_ms;
  return std::max(lag_ms, static_cast<int64_t>(application.silent_ms())) - kUsualApplicationPauseMs;
}

void GcDriver::ReportLag(LeaderState& state, const GcStatus& status, int64_t lag_ms) {
  const char* cause = HolderOf(status);
  lag_ms = std::max<int64_t>(0, lag_ms);
  if (const auto round_ms = static_cast<int64_t>(status.round_ms()); round_ms > kUsualGcStepMs) {
    cause = "locks";
    lag_ms = std::max(lag_ms, round_ms);
  }
  const int64_t stall_ms = LongestStallMillis(status);
  if (stall_ms > kUsualGcStepMs && stall_ms > lag_ms) {
    cause = "store";
    lag_ms = stall_ms;
  }
  state.gc.SetLag(lag_ms, cause);
}

}  // namespace flotilla::pd
