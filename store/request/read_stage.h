// The stage that does long reads: scans, checksums, large batches. They begin in the order of their
// deadlines, and then take turns, so that a short one does not wait for the end of a long one. None
// goes on after its deadline, and none begins while the answers that wait to be sent take too much
// memory.
//
// Thread: its own. Run is thread-safe.
#ifndef FLOTILLA_STORE_REQUEST_READ_STAGE_H_
#define FLOTILLA_STORE_REQUEST_READ_STAGE_H_

#include <atomic>
#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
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
#include "store/range/range_job.h"
#include "store/range/region_snapshot.h"

namespace flotilla::store {

// Where work that may take milliseconds is done: long scans must not block the thread that serves
// all requests.
class ReadExecutor {
 public:
  using Work = absl::AnyInvocable<void(absl::Status) &&>;

  virtual ~ReadExecutor() = default;
  // Runs `job`, which may be null, and then calls `work` exactly once: with the job's outcome, with
  // DeadlineExceeded when a turn came after `deadline`, or at once with ServerIsBusy when too much
  // waits.
  virtual void Run(env::Instant deadline, std::unique_ptr<RangeJob> job, Work work) = 0;
};

// A client's read of a range, raw or transactional.
struct RangeRead {
  ReadPermit permit;
  env::Instant deadline;
  // False: it is tried on the caller's thread first, and begun anew if it turns out to be long.
  bool is_heavy = false;
  // Makes the job that fills in the response, from the beginning.
  absl::AnyInvocable<absl::StatusOr<std::unique_ptr<RangeJob>>(RegionSnapshot&)> open;
  ReadExecutor::Work done;
};
void ReadRange(const engine::KvEngine* engine, ReadExecutor* executor, RangeRead read);

class ReadStage final : public env::Stage, public ReadExecutor {
 public:
  // Reads that may wait; more are refused with ServerIsBusy.
  static constexpr size_t kMaxWaiting = 4096;
  // Reads in their first kShortTurns turns. Each holds a snapshot and a part of its answer.
  static constexpr size_t kMaxBegun = 16;
  static constexpr int kShortTurns = 32;
  // Reads that have become long or large; one more is refused with ServerIsBusy.
  static constexpr size_t kMaxLong = 64;
  // Only so many long reads take turns. If all did, all could miss their deadlines together.
  static constexpr size_t kMaxLongRunning = 4;
  // Only one read of a stage lets its answer grow beyond this.
  static constexpr uint64_t kLargeAnswerBytes = 4 << 20;
  // About a millisecond.
  static constexpr engine::Budget kTurn{2048, 512 << 10};

  // A store has one stage for reads, one for pieces, and a ReadPool for plans.
  enum class Purpose { kReads, kPieces, kPlans };

  // All must outlive the stage. Reads that took `slow_after` or longer are logged; 0: none.
  // `registry` may be null. `number` tells the stages of a pool apart.
  ReadStage(const env::Clock* clock, const rpc::InFlight* in_flight, env::Duration slow_after = {},
            metrics::Registry* registry = nullptr, Purpose purpose = Purpose::kReads,
            int number = 0);
  // Unfinished reads fail with Unavailable.
  ~ReadStage() override;

  // Adds this stage and, for reads, one that hands large answers over: they are serialized there.
  void AddStages(env::Scheduler& scheduler);

  void Run(env::Instant deadline, std::unique_ptr<RangeJob> job, Work work) override;

  std::string_view name() const override { return name_; }
  bool in_background() const override { return purpose_ == Purpose::kPieces; }
  // Gives one turn each to a new read, a begun one, a long one, and the first large one.
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override;

 private:
  class Replier;
  struct Read {
    env::Instant deadline;
    env::Instant came;
    env::Instant begun;
    std::unique_ptr<RangeJob> job;
    Work work;
    int turns = 0;
  };

  void TakeInbox();
  // The first large answer grows only while it would fit beside those that are being sent.
  bool MayLargeGoOn() const;
  void EndExpired(std::deque<Read>& line);
  void TurnFirstOf(std::deque<Read>& line);
  void BeginNext();
  // True: the read needs another turn.
  bool TakeTurn(Read& read);
  // `from` is the line that the read was in, if any.
  void Requeue(Read read, const std::deque<Read>* from);
  void Finish(Read& read, absl::Status status);

  const Purpose purpose_;
  const std::string name_;
  const env::Clock* const clock_;
  const rpc::InFlight* const in_flight_;
  env::SlowLog slow_;
  // In the inbox and in the queue.
  std::atomic<size_t> waiting_{0};
  env::Inbox<Read> inbox_;
  std::vector<Read> taken_;
  // By deadline; of one deadline, in the order in which they came.
  std::multimap<env::Instant, Read> queue_;
  std::deque<Read> begun_;
  std::deque<Read> long_;
  std::deque<Read> large_;
  std::unique_ptr<Replier> replier_;
  metrics::Histogram wait_seconds_{metrics::LatencyBounds()};
  const metrics::Source figures_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_READ_STAGE_H_
