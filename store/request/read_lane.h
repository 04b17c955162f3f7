// The threads that run one kind of reads, in turns from a shared queue (read_queue.h).
//
// A lane has more threads than cores. Only as many compute as it has cores; one that waits for the
// disk hands its core to the next. So reads from memory cause few context switches, and reads from
// the disk overlap. Turns of large answers have up to as many cores again, and keep them while they
// wait: that bounds the memory of such answers, and they delay no short read.
//
// Small answers leave together while other reads wait, because each would otherwise wake the thread
// of its connection and take a packet.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REQUEST_READ_LANE_H_
#define FLOTILLA_STORE_REQUEST_READ_LANE_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/stage.h"
#include "common/env/wake_gate.h"
#include "common/metrics/registry.h"
#include "store/admission/pacer.h"
#include "store/request/read_executor.h"
#include "store/request/read_queue.h"

namespace flotilla::store {

class ReadLane final : public ReadExecutor {
 public:
  // Reads of one flow that may wait to begin (FairShares); more are refused with ServerIsBusy.
  static constexpr size_t kMaxWaiting = 4096;
  // Reads that have become long or large; one more is refused with ServerIsBusy.
  static constexpr size_t kMaxLong = 64;
  // So many small answers leave together.
  static constexpr size_t kMaxAnswers = 16;

  struct Options {
    // Its threads are called NAME-0, NAME-1 and so on.
    std::string name = "read";
    int cores = 1;
    int threads = 1;
    // So many turns may wait for large values at once, and so many may be those of large answers.
    // A further one that waits keeps its core.
    int large_waits = 1;
    bool in_background = false;
    // Its reads hold no memory between turns. So they begin even while the answers in flight take
    // too much, and kMaxWaiting of them may wait for room.
    bool has_only_keys = false;
    // If it is set, small answers leave together through these. The work that follows a job must
    // then not wait for the disk or for another thread.
    env::BatchGates* gates = nullptr;
    // If it is set, the threads pause between turns while clients suffer.
    Pacer::AreClientsWell are_clients_well = nullptr;
  };
  struct Load {
    // Reads that have had no turn yet.
    size_t waiting = 0;
    size_t unfinished = 0;
    size_t on_disk = 0;
    // These two only grow.
    uint64_t turns = 0;
    uint64_t disk_reads = 0;
  };

  // Both must outlive the lane.
  ReadLane(const env::Clock* clock, const rpc::InFlight* in_flight, Options options);
  ~ReadLane() override;

  void AddStages(env::Scheduler& scheduler);
  // Unfinished and later reads fail with Unavailable. REQUIRES: no stage runs any more.
  void Stop();

  void Run(ReadOrder order, std::unique_ptr<RangeJob> job, Work work) override;

  Load load() const;
  // From the arrival of each read until its first turn.
  const metrics::Histogram& wait_seconds() const { return wait_seconds_; }

 private:
  class Worker;
  using Read = ReadQueue::Read;
  using Answers = std::vector<std::pair<Read, absl::Status>>;

  bool RunPacedTurn(Worker& worker);
  bool RunTurn(Worker& worker);
  std::optional<Read> TakeTurn(Worker& worker);
  absl::Status Step(Read& read, engine::Budget& budget);
  // False: too many reads are long already, and `read` is still the caller's.
  bool Requeue(Worker& worker, Read& read, const engine::Budget& spent);
  void Finish(Read& read, absl::Status status);
  void Gather(Worker& worker, Read read, absl::Status status, const engine::Budget& spent);
  void SendGathered();
  void EndTurn(Worker& worker) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnWaitBegun(Worker& worker, bool is_large);
  void OnWaitEnded(Worker& worker);
  // Returns the waker of an idle worker if there is work for it, or null.
  env::Waker* Summon() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  ReadQueue::Cores FreeCores() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<env::Instant> NextLook(const Worker& worker) const;

  const Options options_;
  const env::Clock* const clock_;
  const rpc::InFlight* const in_flight_;
  metrics::Histogram wait_seconds_{metrics::LatencyBounds()};
  std::vector<std::unique_ptr<Worker>> workers_;
  mutable Mutex mutex_;
  ReadQueue queue_ ABSL_GUARDED_BY(mutex_);
  Answers gathered_ ABSL_GUARDED_BY(mutex_);
  // The last one is woken first, because its stack and heap are warm.
  std::vector<Worker*> idle_ ABSL_GUARDED_BY(mutex_);
  struct {
    // Workers that are about to look for a turn.
    int searching = 0;
    int computing = 0;
    int in_large_turns = 0;
    int with_large_values = 0;
  } busy_ ABSL_GUARDED_BY(mutex_);
  Load load_ ABSL_GUARDED_BY(mutex_);
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_READ_LANE_H_
