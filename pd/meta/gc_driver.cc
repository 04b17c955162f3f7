#include "pd/meta/gc_driver.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/log.h"
#include "pd/gc/gc_rules.h"
#include "pd/meta/meta_commands.h"

namespace flotilla::pd {
namespace {

// A failure is retried with the next advance or tick.
void LogGcFailure(const absl::StatusOr<meta::v1::Result>& result) {
  if (result.ok()) return;
  LOG_DEBUG("PD leader: could not advance a safe point: {}", result.status().ToString());
}

}  // namespace

uint64_t TimestampAgo(const LeaderState& state, const env::Clock& clock, env::Duration age) {
  const int64_t now_ms = std::min(clock.WallMillis(), state.tso->PhysicalNow());
  return Timestamp{.physical_ms = std::max<int64_t>(0, now_ms - env::Millis(age))}.Packed();
}

void GcDriver::Tick(const std::shared_ptr<LeaderState>& state) {
  const env::Instant now = clock_->Now();
  if (std::exchange(term_, state->term) != state->term) {
    // The first advance waits too: barriers may have expired only because PD was unavailable.
    automatic_since_ = advanced_at_ = now;
  }
  if (now < next_tick_) return;
  next_tick_ = now + kTickInterval;
  GcRounds& rounds = state->gc;
  if (state->version.load() < kRelease0_2 || (!rounds.has_txn_data() && rounds.requested() == 0)) {
    automatic_since_ = now;
    return;
  }
  const GcConfig config = state->directives.Get()->config.gc;
  const bool is_automatic = config.automatic && rounds.has_txn_data();
  const meta::v1::GcState points = MustRead(store_->reader().Gc());
  if (is_automatic) {
    MaybeAdvance(*state, config, points.txn_safe_point());
  } else {
    automatic_since_ = now;
  }
  rounds.set_lag_ms(is_automatic ? LagMillis(*state, config, points.gc_safe_point()) : 0);
  // Also for the safe points of an external driver.
  rounds.MaybeOpen(points.txn_safe_point());
  const uint64_t target =
      is_automatic ? rounds.resolved() : std::min(rounds.resolved(), rounds.requested());
  if (target <= points.gc_safe_point()) return;
  meta::v1::Command command;
  command.mutable_advance_gc_safe_point()->set_target(target);
  store_->Propose(state->term, std::move(command), LogGcFailure);
}

void GcDriver::MaybeAdvance(const LeaderState& state, const GcConfig& config,
                            uint64_t txn_safe_point) {
  const env::Instant now = clock_->Now();
  if (now < advanced_at_ + std::min(kLongestInterval, config.retention / 2)) return;
  advanced_at_ = now;
  const uint64_t target = TimestampAgo(state, *clock_, config.retention);
  const std::vector<meta::v1::GcBarrier> barriers = AllBarriers(store_->reader());
  const meta::v1::GcBarrier* const lowest = LowestBarrier(barriers, clock_->WallMillis());
  if (target <= txn_safe_point || (lowest != nullptr && lowest->barrier_ts() <= txn_safe_point)) {
    return;
  }
  meta::v1::Command command;
  command.mutable_advance_txn_safe_point()->set_target(target);
  store_->Propose(state.term, std::move(command), LogGcFailure);
}

int64_t GcDriver::LagMillis(const LeaderState& state, const GcConfig& config,
                            uint64_t gc_safe_point) const {
  const uint64_t resolved = state.gc.resolved();
  const uint64_t reached = resolved == 0 ? gc_safe_point : std::min(gc_safe_point, resolved);
  if (reached == 0) return env::Millis(clock_->Now() - automatic_since_);
  const uint64_t wanted = TimestampAgo(state, *clock_, config.retention);
  return static_cast<int64_t>((wanted - std::min(wanted, reached)) >> kLogicalBits);
}

}  // namespace flotilla::pd
