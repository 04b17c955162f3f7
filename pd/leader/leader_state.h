// Everything that exists on the leader only, for the length of one leadership: made from the stored
// metadata when a term begins, dropped when it ends. Requests hold a reference while they run.
//
// Thread-safe, each part by itself.
#ifndef FLOTILLA_PD_LEADER_LEADER_STATE_H_
#define FLOTILLA_PD_LEADER_LEADER_STATE_H_

#include <atomic>
#include <memory>

#include "common/base/ids.h"
#include "common/base/release.h"
#include "common/env/clock.h"
#include "pd/cluster/clock_vote.h"
#include "pd/cluster/cluster.h"
#include "pd/cluster/heartbeat_streams.h"
#include "pd/cluster/store_reports.h"
#include "pd/gc/gc_readers.h"
#include "pd/gc/gc_rounds.h"
#include "pd/gc/timestamp_history.h"
#include "pd/id/id_allocator.h"
#include "pd/leader/directive_source.h"
#include "pd/leader/lease_timers.h"
#include "pd/meta/meta_store.h"
#include "pd/schedule/coordinator.h"
#include "pd/schedule/operator_controller.h"
#include "pd/tso/tso_oracle.h"

namespace flotilla::pd {

// The proposals that store regions, and the regions that wait for the next one.
struct RegionSaves {
  Mutex mutex;
  size_t in_flight ABSL_GUARDED_BY(mutex) = 0;
  meta::v1::UpdateRegions waiting ABSL_GUARDED_BY(mutex);
  size_t waiting_bytes ABSL_GUARDED_BY(mutex) = 0;
};

struct LeaderState {
  // `store` must outlive the state.
  LeaderState(Term its_term, const env::Clock* clock, const ScheduleConfig& schedule,
              const MetaStore* store)
      : term(its_term),
        cluster(clock, schedule.store_down_after),
        hot_keys(clock),
        spare_cpu(clock),
        gc(clock),
        gc_readers(clock),
        timestamps(clock),
        leases(clock),
        operators(clock, schedule.limits),
        directives(schedule),
        directive_source(schedule, store, clock, &directives) {}

  // Takes the store into `cluster` as a command has left it.
  absl::Status ReloadStore(const MetaReader& reader, uint64_t id) {
    const auto stored = reader.Store(id);
    if (stored.ok() && stored->has_value()) cluster.PutStore(**stored);
    return stored.status();
  }

  int64_t AgreedMillis() const { return clocks == nullptr ? 0 : clocks->AgreedMillis(); }
  bool clocks_disagree() const { return clocks != nullptr && clocks->is_disputed(); }

  const Term term;
  // It is the member's, and outlives the state. Null: the member trusts its own clock.
  ClockVote* clocks = nullptr;
  ClusterId cluster_id;
  // Set once the cluster is bootstrapped; before it there are no stores and no regions.
  std::atomic<bool> bootstrapped{false};
  // Until it is set, `cluster` has only some of the stored regions.
  std::atomic<bool> has_regions{false};
  // The cluster's (cluster_version.h).
  std::atomic<Release> version{kOldestClusterVersion};
  Cluster cluster;
  HotKeys hot_keys;
  SpareCpu spare_cpu;
  GcRounds gc;
  GcReaders gc_readers;
  TimestampHistory timestamps;
  LeaseTimers leases;
  OperatorController operators;
  DirectiveBoard directives;
  DirectiveSource directive_source;
  CheckLog checks;
  HeartbeatStreams streams;
  RegionSaves saves;
  // Made after the state itself, whose weak reference their callbacks hold.
  std::unique_ptr<TsoOracle> tso;
  std::unique_ptr<IdAllocator> ids;
  std::unique_ptr<Coordinator> coordinator;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_LEADER_LEADER_STATE_H_
