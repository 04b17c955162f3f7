// This store's periodic reports to PD: its heartbeat and pings, and the position of its log.
#ifndef FLOTILLA_STORE_HEARTBEAT_STORE_HEARTBEAT_H_
#define FLOTILLA_STORE_HEARTBEAT_STORE_HEARTBEAT_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "common/base/mutex.h"
#include "common/env/adjusted_clock.h"
#include "common/env/clock.h"
#include "common/env/fail_stop.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/multiraft/host.h"
#include "common/pdclient/pd_client.h"
#include "common/raftlog/log_engine.h"
#include "store/heartbeat/pd_poller.h"
#include "store/region/region_index.h"

namespace flotilla::store {

// Fills in the figures of the data directory's disk: capacity, available, used_size, slow_score.
using DiskUsage = absl::AnyInvocable<void(pdpb::StoreStats&) const>;

// PD has answered that this store is no longer in the cluster: it was drained, or declared lost.
// Called on a thread of the PD client's, perhaps more than once.
using OnStoreRemoved = std::function<void()>;

// PD counts on it (pd/cluster/store_info.h).
inline constexpr env::Duration kPingInterval = std::chrono::milliseconds(500);

struct StoreHeartbeatOptions {
  env::Duration interval = std::chrono::seconds(10);
  // May be empty.
  OnStoreRemoved on_removed = nullptr;
  // Pings carry its health, and it learns of their answers. May be null.
  multiraft::Host* host = nullptr;
  // It is set to the time in the answers to pings. May be null.
  env::AdjustedClock* agreed_time = nullptr;
};

// The stage that sends this store's heartbeats and pings (proto/flotilla/liveness.proto) to PD.
//
// Thread: its own, but for SendNow.
class StoreHeartbeat final : public env::Stage {
 public:
  // All must outlive the stage.
  StoreHeartbeat(StoreId store_id, const RegionIndex* index, pdclient::PdClient* pd,
                 const env::Clock* clock, DiskUsage disk_usage, StoreHeartbeatOptions options);

  // Set once, after Scheduler::Add.
  void SetWaker(env::Waker* waker) { waker_ = waker; }
  // Does not wait for the interval: a new leader of PD has no disk statistics of this store yet.
  // Thread-safe.
  void SendNow();

  std::string_view name() const override { return "heartbeat"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return std::min(next_, next_ping_); }

 private:
  struct Pings {
    Mutex mutex;
    bool is_open ABSL_GUARDED_BY(mutex) = false;
    bool was_answered ABSL_GUARDED_BY(mutex) = false;
    std::set<uint64_t> missed_stores ABSL_GUARDED_BY(mutex);
    // PD's time in the last answer, or 0, and when that answer arrived.
    int64_t agreed_ms ABSL_GUARDED_BY(mutex) = 0;
    env::Instant answered_at ABSL_GUARDED_BY(mutex);
    int64_t once_agreed_ms ABSL_GUARDED_BY(mutex) = 0;
    bool awaits_timestamp ABSL_GUARDED_BY(mutex) = false;
    // The time of a timestamp that has arrived since the last ping, or 0.
    int64_t timestamp_ms ABSL_GUARDED_BY(mutex) = 0;
  };

  void Send();
  void Ping();
  // Sets the time if no majority of clocks has agreed since the start.
  void SettleTime(env::AdjustedClock& time);

  const StoreId store_id_;
  const RegionIndex* const index_;
  pdclient::PdClient* const pd_;
  const env::Clock* const clock_;
  const DiskUsage disk_usage_;
  const StoreHeartbeatOptions options_;
  const int64_t started_ms_;
  // Since when only the lack of a time keeps the store from serving.
  env::Instant could_serve_since_ = clock_->Now();
  env::Waker* waker_ = nullptr;
  std::atomic<bool> is_due_{false};
  env::Instant next_;
  env::Instant next_ping_{};
  // Shared with the callback, which may outlive the stage.
  const std::shared_ptr<Pings> pings_ = std::make_shared<Pings>();
  int64_t sent_seconds_;
  // Totals of all regions as of the last heartbeat.
};

// The stage that reports to PD how far this store's log is durable, so that PD can recognize an
// older copy of its data (pd/meta/store_memory.h).
//
// Thread: its own.
class PositionReport final : public PdPoller {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(10);

  // Which start of which store, as PD accepted it.
  struct Start {
    StoreId store_id;
    uint64_t generation = 0;
  };

  // What it works with; all must outlive the stage.
  struct Parts {
    const raftlog::LogEngine* log = nullptr;
    pdclient::PdClient* pd = nullptr;
    const env::Clock* clock = nullptr;
    metrics::Registry* metrics = nullptr;
    // Called when PD has registered a later start of this store, which is then another process with
    // a copy of these data.
    env::FailStop* fail_stop = nullptr;
  };
  PositionReport(const Start& start, const Parts& parts);

 private:
  void Poll() override;

  const Start start_;
  const Parts parts_;
  metrics::Gauge& saved_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_STORE_HEARTBEAT_H_
