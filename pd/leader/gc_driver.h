// What PD's leader does for garbage collection (docs/operating/gc.md): it advances the transaction
// safe point to the present less the retention, opens a round for it (pd/gc/gc_rounds.h), and
// advances the GC safe point when the round has ended. It does nothing until a store reports
// transactional data or an operator asks for it, and leaves the safe points to TiDB, or to another
// application that keeps more history.
//
// Thread: the leadership stage's. The functions are thread-safe.
#ifndef FLOTILLA_PD_LEADER_GC_DRIVER_H_
#define FLOTILLA_PD_LEADER_GC_DRIVER_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "common/base/ids.h"
#include "common/env/clock.h"
#include "pd/leader/leader_state.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// Records that an application wants a safe point at `target`, whether or not PD grants it.
void NoteGcApplication(MetaStore& store, const LeaderState& state, const env::Clock& clock,
                       std::string caller, uint64_t target);

class GcDriver {
 public:
  static constexpr env::Duration kTickInterval = std::chrono::milliseconds(500);
  // The time between two advances, or half of the retention if that is less.
  static constexpr env::Duration kLongestInterval = std::chrono::minutes(1);

  // Both must outlive it.
  GcDriver(const env::Clock* clock, MetaStore* store) : clock_(clock), store_(store) {}

  // While this member leads.
  void Tick(const std::shared_ptr<LeaderState>& state);

 private:
  void MaybeAdvance(const LeaderState& state, const GcConfig& config,
                    const gc::v1::GetStatusResponse& status);
  // Returns how far the safe points lag behind the retention that applies; may be negative.
  int64_t LagMillis(const LeaderState& state, const gc::v1::GetStatusResponse& status) const;
  // Adds rounds and stores that are stuck, and finds the cause.
  static void ReportLag(LeaderState& state, const gc::v1::GetStatusResponse& status,
                        int64_t lag_ms);

  const env::Clock* const clock_;
  MetaStore* const store_;
  env::Instant next_tick_;
  Term term_;
  env::Instant term_begun_;
  // In `term_`: since when automatic GC has been at work, and its last advance.
  env::Instant automatic_since_;
  env::Instant advanced_at_;
  bool yields_ = false;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_LEADER_GC_DRIVER_H_
