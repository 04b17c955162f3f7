// The stage that does long reads: scans, checksums, large batches. Those that wait are served in
// the order of their deadlines; one whose deadline has passed is not served at all,
// nor is any while the answers that wait to be sent take too much memory.
//
// Thread: its own. Run is thread-safe.
#ifndef FLOTILLA_STORE_KV_READ_STAGE_H_
#define FLOTILLA_STORE_KV_READ_STAGE_H_

#include <atomic>
#include <cstddef>
#include <map>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/env/inbox.h"
#include "common/env/log_window.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/rpc/in_flight.h"

namespace flotilla::store {

// Where work that may take milliseconds is done: long scans must not block the thread that serves
// all requests.
class ReadExecutor {
 public:
  using Work = absl::AnyInvocable<void(absl::Status) &&>;

  virtual ~ReadExecutor() = default;
  // Calls `work` exactly once: later, with OK, or with DeadlineExceeded when its turn came after
  // `deadline`; or at once, with ServerIsBusy, when too much waits.
  virtual void Run(env::Instant deadline, Work work) = 0;
};

class ReadStage final : public env::Stage, public ReadExecutor {
 public:
  // Reads that may wait; more are refused with ServerIsBusy.
  static constexpr size_t kMaxWaiting = 4096;

  // All must outlive the stage. Reads that took `slow_after` or longer are logged; 0: none.
  // `registry` may be null.
  ReadStage(const env::Clock* clock, const rpc::InFlight* in_flight, env::Duration slow_after = {},
            metrics::Registry* registry = nullptr);
  // Waiting reads fail with Unavailable.
  ~ReadStage() override;

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }

  void Run(env::Instant deadline, Work work) override;

  std::string_view name() const override { return "read"; }
  // Serves one read.
  bool RunOnce() override;

 private:
  struct Waiting {
    env::Instant deadline;
    env::Instant came;
    Work work;
  };

  void TakeInbox();
  void Serve(Waiting read, env::Instant now);

  const env::Clock* const clock_;
  const rpc::InFlight* const in_flight_;
  env::SlowLog slow_;
  // In the inbox and in the queue.
  std::atomic<size_t> waiting_{0};
  env::Inbox<Waiting> inbox_;
  std::vector<Waiting> taken_;
  // By deadline; of one deadline, in the order in which they came.
  std::multimap<env::Instant, Waiting> queue_;
  metrics::Histogram wait_seconds_{metrics::LatencyBounds()};
  const metrics::Source figures_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_READ_STAGE_H_
