// Polls PD on a thread of its own, because the admin API blocks. While no page is open it asks for
// the servers only.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_PD_READER_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_PD_READER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/sdk/admin.h"
#include "client/toolkit/cluster_health.h"
#include "client/web/cluster/region_table.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/stage.h"

namespace flotilla::web {

struct PdReport {
  // False: only the members and stores of `state` are filled in.
  bool is_complete = false;
  env::Instant asked_at{};
  toolkit::ClusterState state;
  KeySpaces spaces;
  RegionRows rows;
  steering::v1::GetOperatorsResponse operators;
  std::vector<steering::v1::Scheduler> schedulers;
  std::vector<steering::v1::Option> options;
  // The id of the latest entry in the audit log.
  uint64_t audit_id = 0;
};

// Does not block; fails until PD was reached.
using AdminSource = std::function<absl::StatusOr<client::Admin*>()>;

class PdReader final : public env::Stage {
 public:
  using OnReport = std::function<void(absl::StatusOr<PdReport>)>;

  // `clock` must outlive it. `on_report` runs on the reader's thread.
  PdReader(AdminSource admin, bool has_keyspaces, const env::Clock* clock, OnReport on_report)
      : admin_(std::move(admin)),
        has_keyspaces_(has_keyspaces),
        clock_(clock),
        on_report_(std::move(on_report)) {}

  void SetWaker(env::Waker* waker) { waker_ = waker; }
  // Thread-safe.
  void SetWatched(bool is_watched);
  // Polls without waiting for the interval. Thread-safe.
  void Refresh();
  // The regions that a summary has to list. Thread-safe.
  void SetWanted(std::set<uint64_t> regions) {
    MutexLock lock(mutex_);
    wanted_ = std::move(regions);
  }

  std::string_view name() const override { return "web-pd"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_poll_; }

 private:
  absl::StatusOr<PdReport> Read(bool is_watched);

  const AdminSource admin_;
  const bool has_keyspaces_;
  const env::Clock* const clock_;
  const OnReport on_report_;
  env::Waker* waker_ = nullptr;
  std::atomic<bool> is_watched_{false};
  std::atomic<bool> is_due_{true};
  env::Instant next_poll_{};
  Mutex mutex_;
  std::set<uint64_t> wanted_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_PD_READER_H_
