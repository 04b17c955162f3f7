// What PD's leader does for garbage collection (docs/gc.md): it advances the transaction safe point
// to the present less the retention, opens a round for it (pd/gc/gc_rounds.h), and advances the GC
// safe point when the round has ended. It does nothing until a store reports transactional data or
// an operator asks for it.
//
// Thread: the leadership stage's. The functions are thread-safe.
#ifndef FLOTILLA_PD_META_GC_DRIVER_H_
#define FLOTILLA_PD_META_GC_DRIVER_H_

#include <chrono>
#include <cstdint>
#include <memory>

#include "common/base/ids.h"
#include "common/env/clock.h"
#include "pd/meta/leader_state.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// The timestamp of `age` ago, by the earlier one of the wall clock and the timestamp oracle: if
// either is wrong, more is kept.
uint64_t TimestampAgo(const LeaderState& state, const env::Clock& clock, env::Duration age);

class GcDriver {
 public:
  static constexpr env::Duration kTickInterval = std::chrono::milliseconds(500);
  // Between two advances; half of the retention if that is less.
  static constexpr env::Duration kLongestInterval = std::chrono::minutes(1);

  // Both must outlive it.
  GcDriver(const env::Clock* clock, MetaStore* store) : clock_(clock), store_(store) {}

  // While this member leads.
  void Tick(const std::shared_ptr<LeaderState>& state);

 private:
  void MaybeAdvance(const LeaderState& state, const GcConfig& config, uint64_t txn_safe_point);
  int64_t LagMillis(const LeaderState& state, const GcConfig& config, uint64_t gc_safe_point) const;

  const env::Clock* const clock_;
  MetaStore* const store_;
  env::Instant next_tick_;
  Term term_;
  // In `term_`: since when automatic GC has been at work, and its last advance.
  env::Instant automatic_since_;
  env::Instant advanced_at_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_GC_DRIVER_H_
