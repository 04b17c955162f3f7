// Runs jobs over ranges to their end, with many pauses.
#ifndef FLOTILLA_TESTS_STORE_RUN_JOB_H_
#define FLOTILLA_TESTS_STORE_RUN_JOB_H_

#include <memory>
#include <utility>

#include "store/request/read_executor.h"
#include "store/split/split_checker.h"

namespace flotilla::store {

inline absl::Status RunJob(RangeJob& job) {
  while (true) {
    engine::Budget budget(3, UINT64_MAX);
    if (absl::Status status = job.Step(budget); !engine::IsPaused(status)) return status;
  }
}

// Does the work at once.
class DirectExecutor final : public ReadExecutor {
 public:
  void Run(ReadOrder order, std::unique_ptr<RangeJob> job, Work work) override {
    ++runs;
    last_deadline = order.deadline;
    absl::Status status = job == nullptr ? absl::OkStatus() : RunJob(*job);
    job.reset();
    std::move(work)(std::move(status));
  }
  int runs = 0;
  env::Instant last_deadline;
};

inline absl::StatusOr<RegionMeasure> MeasureRegion(const engine::KvEngine& engine,
                                                   const KeyGroups& groups, const KeyRange& range,
                                                   const SplitLimits& limits, bool force = false) {
  RegionMeasurer measurer({&engine, range, engine.NewSnapshot()}, &groups, limits, force);
  if (absl::Status status = RunJob(measurer); !status.ok()) return status;
  return measurer.measure();
}

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_RUN_JOB_H_
