// Store liveness: two stores that hear each other have a session, in which each supports the
// leaders of the other. It replaces the heartbeats of all groups that hibernate between them
// (hibernation.h).
//
// Each probe (health_monitor.h) requests support, and the partner responds at once. A response
// promises that the followers which hibernate in this session will not vote for an election timeout
// after the request arrived, except those that it names as having left. So the requester's leases
// may last for a little less than that, counted from when it sent the request.
//
// A session is a pair of epochs, one of each store. An epoch is a random number that is used for
// one session, so nothing that was promised in an earlier session or process counts in a later one.
// A session ends after an election timeout without a request, or when the partner has a new epoch.
// Silence is counted in ticks, so that a process that was paused does not blame its partners.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_MULTIRAFT_STORE_LIVENESS_H_
#define FLOTILLA_COMMON_MULTIRAFT_STORE_LIVENESS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/random.h"
#include "common/multiraft/host.h"
#include "common/multiraft/host_metrics.h"
#include "flotilla/liveness.pb.h"

namespace flotilla::multiraft {

// A follower has ended its hibernation.
struct Departure {
  RegionId region_id;
  // The last round of heartbeats in which it agreed to hibernate.
  uint64_t round = 0;
};

// What this store has promised in one session. Only StoreLiveness uses it, under its lock.
struct Promise {
  env::Instant until = env::Instant::min();
  // The followers here that it leaves out, after so many that the partner has acknowledged.
  std::deque<Departure> departed;
  uint64_t acknowledged = 0;
};

// An open session, as a raft worker needs to know it.
struct SessionState {
  StoreId store;
  uint64_t epoch = 0;
  uint64_t partner_epoch = 0;
  std::shared_ptr<Promise> promise;
  // By this store's clock. It does not hold for `departures`.
  env::Instant supported_until;
  // Of the partner's followers of this worker's groups, since the worker last asked.
  std::vector<Departure> departures;
};

class StoreLiveness {
 public:
  // If the partner has not acknowledged so many departures, the session ends.
  static constexpr size_t kMaxDepartures = 1 << 17;

  // `config` and `metrics` must outlive it.
  StoreLiveness(const HostConfig* config, HostMetrics* metrics, env::Random random)
      : config_(config), metrics_(metrics), random_(random) {}

  // While it does not take part, this store neither requests nor gives support.
  void Tick(bool takes_part);

  std::optional<liveness::v1::SupportRequest> Request(StoreId to, env::Instant now);
  std::optional<liveness::v1::SupportResponse> OnRequest(
      StoreId from, const liveness::v1::SupportRequest& request, env::Instant now);
  void OnResponse(StoreId from, const liveness::v1::SupportResponse& response, env::Instant now);

  // All open sessions, ordered by store.
  std::vector<SessionState> TakeSessions(int raft_worker);
  // Leaves one follower out of later promises. Returns until when the earlier ones bind it, also if
  // the session has ended.
  env::Instant Depart(Promise& promise, const Departure& departure);

 private:
  struct Link {
    uint64_t epoch = 0;
    // Until the session is open, it is the last one that the partner has named.
    uint64_t partner_epoch = 0;
    bool is_open = false;
    uint64_t heard_at = 0;  // It is a tick.
    int64_t last_request_ns = INT64_MIN;
    env::Instant supported_until = env::Instant::min();
    std::shared_ptr<Promise> promise;
    // Departures of the partner's followers: how many have arrived, and those that wait, by worker.
    uint64_t received = 0;
    std::map<int, std::vector<Departure>> untaken;
  };

  Link& LinkTo(StoreId store) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Link NewLink() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Takes note of a message's epochs. Returns whether it belongs to the session.
  bool Meet(Link& link, const liveness::v1::Epochs& epochs) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const HostConfig* const config_;
  HostMetrics* const metrics_;
  Mutex mutex_;
  env::Random random_ ABSL_GUARDED_BY(mutex_);
  uint64_t tick_ ABSL_GUARDED_BY(mutex_) = 0;
  bool takes_part_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<StoreId, Link> links_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_STORE_LIVENESS_H_
