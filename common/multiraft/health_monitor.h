// Measures whether this host makes progress: its log, its threads, and its links to its partners,
// which are the hosts that share a group with it. Partners exchange their figures in probes. So a
// host can tell its own fault from a load that slows all of them, and needs no PD for that. The
// probes also carry the requests for support (store_liveness.h).
//
// Stalls are counted in ticks, so that a pause of the whole process does not look like one.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_MULTIRAFT_HEALTH_MONITOR_H_
#define FLOTILLA_COMMON_MULTIRAFT_HEALTH_MONITOR_H_

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "common/base/mutex.h"
#include "common/multiraft/fitness.h"
#include "common/multiraft/host.h"
#include "common/multiraft/store_liveness.h"
#include "flotilla/liveness.pb.h"

namespace flotilla::multiraft {

// What a raft worker has seen since its last tick.
struct Contacts {
  absl::flat_hash_set<StoreId> partners;
  absl::flat_hash_set<StoreId> answered_appends;
};

class HealthMonitor {
 public:
  // A host stays a partner for so many ticks after its last probe, or twice as long after a raft
  // worker has last named it.
  static constexpr uint64_t kPartnerTicks = 50;

  struct Readings {
    StageState log;
    StageState readers = {};
    std::vector<StageState> appliers = {};
    uint32_t missed_raft_ticks = 0;
    env::Duration fastest_sync = env::Duration::max();
    env::Instant last_backlog = env::Instant::min();
    int64_t wall_ms = 0;
  };

  // Both must outlive it.
  HealthMonitor(const HostConfig* config, StoreLiveness* liveness)
      : config_(config), liveness_(liveness) {}

  // Returns the probes to send.
  std::vector<net::Envelope> Tick(const Readings& readings, env::Instant now);
  // Returns the response to send, if the probe needs one.
  std::optional<net::Envelope> OnProbe(const net::Envelope& envelope, env::Instant now);
  void OnPdAnswered();
  // Empties `contacts`.
  void TakeContacts(Contacts& contacts);

  // The log has been idle for so long that only a sync can show that its disk works.
  bool WantsSync() const;
  // Null: there is none.
  std::shared_ptr<const Handicap> handicap() const;
  // That host, which may be this one, has lately stalled or got no entries for an election timeout.
  bool IsAiling(StoreId store) const;
  liveness::v1::ServerHealth Report() const;

 private:
  struct Stall {
    // Returns the ticks for which the stage has had work and made no step.
    uint64_t Update(const StageState& now);

    StageState last;
    uint64_t ticks = 0;
  };
  struct RecentMaximum {
    // Returns the largest of the last `count` values.
    uint64_t Update(uint64_t value, size_t count);

    std::deque<uint64_t> values;
  };
  // One of the two connections to a partner.
  struct Lane {
    // These describe the last probe that has arrived.
    int64_t sent_us = 0;
    int64_t arrived_us = 0;
    int64_t echo_us = 0;
  };
  struct Partner {
    void AddRoundTrip(int64_t micros);
    uint64_t DelayOfLast(size_t count) const;
    // The latest round trips may have waited for a thread, and not for the network.
    void ExcuseRoundTrips();

    int64_t started_us = 0;
    std::array<Lane, 2> lanes;
    // These are ticks.
    uint64_t shares_until = 0;
    uint64_t asks_until = 0;
    uint64_t alive_until = 0;  // 0: no probe of it has arrived yet.
    uint64_t silent_for = 0;
    uint64_t blocked_for = 0;
    std::deque<int64_t> round_trips_us;
    int64_t fastest_us = INT64_MAX;
    // The longest wait for support since the last round trip was added.
    int64_t support_wait_us = 0;
    // The first is of all these round trips, and the second of the last few.
    uint64_t delay_ms = 0;
    uint64_t present_delay_ms = 0;
    uint64_t congested_for = 0;
    // These are from its last probe.
    liveness::v1::Symptoms symptoms;
    std::vector<liveness::v1::Link> bad_links;
  };

  uint64_t MillisOf(uint64_t ticks) const;
  void MeasureStalls(const Readings& readings) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void MeasureSyncs(env::Duration fastest) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void MeasureLinks() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::shared_ptr<const Handicap> FindHandicap() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Handicap::Partner Describe(const Partner& partner, const Handicap& own) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::vector<net::Envelope> MakeProbes(env::Instant now) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Measure(StoreId from, const liveness::v1::Probe& probe, int64_t now_us);
  void MeasureSupport(StoreId from, const liveness::v1::SupportResponse& response,
                      env::Instant now);

  const HostConfig* const config_;
  StoreLiveness* const liveness_;
  mutable Mutex mutex_;
  uint64_t tick_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t unsynced_for_ ABSL_GUARDED_BY(mutex_) = 0;
  env::Instant started_at_ ABSL_GUARDED_BY(mutex_);
  env::Instant ticked_at_ ABSL_GUARDED_BY(mutex_);
  env::Instant last_backlog_ ABSL_GUARDED_BY(mutex_) = env::Instant::min();
  Stall log_ ABSL_GUARDED_BY(mutex_);
  Stall readers_ ABSL_GUARDED_BY(mutex_);
  std::vector<Stall> appliers_ ABSL_GUARDED_BY(mutex_);
  RecentMaximum recent_stalls_ ABSL_GUARDED_BY(mutex_);
  RecentMaximum recent_pd_silences_ ABSL_GUARDED_BY(mutex_);
  // In ticks. A member of PD has none.
  std::optional<uint64_t> pd_silent_for_ ABSL_GUARDED_BY(mutex_);
  // The fastest sync of each recent election timeout that had any, by the number of that timeout.
  std::map<uint64_t, env::Duration> syncs_ ABSL_GUARDED_BY(mutex_);
  std::map<StoreId, Partner> partners_ ABSL_GUARDED_BY(mutex_);
  liveness::v1::Symptoms symptoms_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const Handicap> handicap_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_HEALTH_MONITOR_H_
