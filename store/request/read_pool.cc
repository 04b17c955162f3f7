#include "store/request/read_pool.h"

#include <algorithm>
#include <atomic>
#include <utility>

namespace flotilla::store {

struct ReadPool::Worker {
  Worker(const Parts& parts, int number)
      : stage(parts.clock, parts.in_flight, parts.slow_after, nullptr, ReadStage::Purpose::kPlans,
              number) {}

  // It outlives the stage, which ends its reads when it is destroyed.
  std::atomic<size_t> unfinished{0};
  ReadStage stage;
};

ReadPool::ReadPool(const Parts& parts)
    : workers_(MakeWorkers(parts)), figures_(parts.metrics, [this](metrics::Samples& samples) {
        size_t unfinished = 0;
        for (const auto& worker : workers_) unfinished += worker->unfinished.load();
        samples.AddGauge("flotilla_store_plans", "Long plans of TiDB that wait or run",
                         static_cast<double>(unfinished));
      }) {}

ReadPool::~ReadPool() = default;

std::vector<std::unique_ptr<ReadPool::Worker>> ReadPool::MakeWorkers(const Parts& parts) {
  std::vector<std::unique_ptr<Worker>> workers(parts.workers);
  for (int i = 0; i < parts.workers; ++i) workers[i] = std::make_unique<Worker>(parts, i);
  return workers;
}

void ReadPool::AddStages(env::Scheduler& scheduler) {
  for (const auto& worker : workers_) worker->stage.AddStages(scheduler);
}

void ReadPool::Run(env::Instant deadline, std::unique_ptr<RangeJob> job, Work work) {
  Worker& worker = **std::ranges::min_element(
      workers_, {}, [](const auto& one) { return one->unfinished.load(); });
  ++worker.unfinished;
  worker.stage.Run(deadline, std::move(job),
                   [&worker, work = std::move(work)](absl::Status status) mutable {
                     --worker.unfinished;
                     std::move(work)(std::move(status));
                   });
}

}  // namespace flotilla::store
