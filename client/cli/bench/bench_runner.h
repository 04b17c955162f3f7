// Runs a workload against a cluster and measures it.
//
// A number of slots each keep one operation in flight: the answer's callback begins the next one,
// so that few threads serve all and the client takes little of the machine that it measures. With a
// rate, a slot waits for its turn, and the latency counts from when the turn came, not from when
// the operation could begin.
#ifndef FLOTILLA_CLIENT_CLI_BENCH_BENCH_RUNNER_H_
#define FLOTILLA_CLIENT_CLI_BENCH_BENCH_RUNNER_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/bench/bench_client.h"
#include "client/cli/bench/latency_histogram.h"
#include "client/cli/bench/workload.h"
#include "client/sdk/executor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/random.h"

namespace flotilla::cli {

struct BenchResult {
  struct PerOperation {
    LatencyHistogram latency;
    uint64_t errors = 0;
    // Writes that may or may not have taken effect; not among the errors.
    uint64_t undetermined = 0;
  };
  std::array<PerOperation, static_cast<size_t>(BenchOperation::kCount)> operations;
  double seconds = 0;
  uint64_t not_found = 0;
  uint64_t rows_scanned = 0;
  // Attempts of transactions that failed because of another transaction.
  uint64_t conflicts = 0;
  // By client::CommitMode; kAuto counts the operations that committed no writes.
  std::array<uint64_t, 4> commits{};
  // A workload may have written the keys numbered from 0 up to this.
  uint64_t keys = 0;
  bool was_interrupted = false;
  // The first one, or undetermined write; OK: there was none.
  absl::Status first_error;

  // All operations taken together.
  PerOperation Sum() const;
};

struct BenchOptions {
  Workload workload;
  uint64_t keys = 10'000;
  // How often a load writes each key.
  uint64_t versions = 1;
  size_t value_size = 128;
  size_t concurrency = 64;
  // The measured part ends after this time, or, if not zero, this number of operations.
  env::Duration duration = std::chrono::seconds(10);
  uint64_t operations = 0;
  // Before it; not measured.
  env::Duration warm_up = env::Duration::zero();
  // Operations a second in all; 0: as fast as it goes.
  double rate = 0;
  std::string key_prefix = "bench/";

  // If not zero, `on_interval` receives the results of each such interval when it ends, counted
  // from the start of the measured part, on Run's thread; the last one may be shorter.
  env::Duration interval = env::Duration::zero();
  std::function<void(double end_seconds, const BenchResult::PerOperation&)> on_interval;
  // Asked a few times a second on Run's thread; true: begin no further operation.
  std::function<bool()> is_interrupted = [] { return false; };
};

// The name of a key.
std::string BenchKey(const std::string& prefix, uint64_t number);

// Runs once. Thread-safe towards its own callbacks.
class BenchRunner {
 public:
  // `client`, `executor` (which serves the rate) and `clock` must outlive it.
  BenchRunner(BenchOptions options, BenchClient* client, client::Executor* executor,
              const env::Clock* clock, env::Random random);
  ~BenchRunner();

  // Returns when the last operation was answered.
  BenchResult Run();

 private:
  class Slot;

  bool TakeTurn(env::Instant& due);
  std::string KeyOf(uint64_t number) const { return BenchKey(options_.key_prefix, number); }
  std::string_view NextValue(Slot& slot);
  void Record(BenchOperation operation, env::Instant begin, const absl::Status& status,
              const BenchCall::Counts& counts);
  void OnSlotDone();
  // Returns when all slots are done.
  void ReportIntervals();
  // Waits until a slot is done, but not beyond `end`, and looks whether the run is interrupted.
  void AwaitSlot(env::Instant end) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const BenchOptions options_;
  BenchClient* const client_;
  client::Executor* const executor_;
  const env::Clock* const clock_;
  std::optional<Zipfian> zipfian_;
  std::string value_bytes_;
  std::vector<std::unique_ptr<Slot>> slots_;
  env::Instant start_;
  env::Instant measure_from_;
  std::atomic<uint64_t> turns_{0};
  // Those after the warm-up.
  std::atomic<uint64_t> measured_turns_{0};
  std::atomic<uint64_t> existing_keys_{0};
  std::atomic<bool> is_stopped_{false};

  Mutex mutex_;
  CondVar slot_done_;
  size_t active_slots_ ABSL_GUARDED_BY(mutex_) = 0;
  env::Instant last_answer_ ABSL_GUARDED_BY(mutex_);
  BenchResult result_ ABSL_GUARDED_BY(mutex_);
  BenchResult::PerOperation interval_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_BENCH_BENCH_RUNNER_H_
