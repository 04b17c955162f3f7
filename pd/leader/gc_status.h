// How far garbage collection may go, and what holds it back (docs/operating/gc.md). Ages are real
// time (pd/gc/timestamp_history.h).
//
// Thread-safe.
#ifndef FLOTILLA_PD_LEADER_GC_STATUS_H_
#define FLOTILLA_PD_LEADER_GC_STATUS_H_

#include <cstdint>
#include <optional>

#include "common/base/gc_point.h"
#include "common/env/clock.h"
#include "flotilla/gc.pb.h"
#include "pd/leader/leader_state.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

uint64_t TimestampAgo(const LeaderState& state, env::Duration age);
int64_t AgeMillis(const LeaderState& state, uint64_t timestamp);

// How much older than the present the stores' reports of their readers are. None: too early in the
// term to know the readers.
std::optional<env::Duration> ReadersDelay(const LeaderState& state, const GcConfig& config);

struct GcTarget {
  GcPoint point;
  // The oldest reader that keeps `point` older than the retention, if there is one.
  std::optional<gc::v1::Reader> reader = std::nullopt;
};
// Returns the target of the transaction safe point, without regard to barriers.
GcTarget FindGcTarget(const LeaderState& state, const GcConfig& config, env::Duration retention);

// For how much longer automatic GC yields to the application; 0: it does not.
int64_t YieldMillis(const LeaderState& state, const GcConfig& config,
                    const meta::v1::GcApplication& application);

// Fills in everything but the header.
void DescribeGc(const LeaderState& state, const MetaReader& reader, const env::Clock& clock,
                gc::v1::GetStatusResponse& status);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_LEADER_GC_STATUS_H_
