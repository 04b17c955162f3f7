// The stages that run TiDB's plans. TiDB asks for many regions at once, and one thread would limit
// all its statements to one core of the store.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REQUEST_READ_POOL_H_
#define FLOTILLA_STORE_REQUEST_READ_POOL_H_

#include <memory>
#include <vector>

#include "store/request/read_stage.h"

namespace flotilla::store {

class ReadPool final : public ReadExecutor {
 public:
  struct Parts {
    const env::Clock* clock = nullptr;
    const rpc::InFlight* in_flight = nullptr;
    metrics::Registry* metrics = nullptr;
    int workers = 1;
    env::Duration slow_after = {};
  };

  // The parts must outlive it.
  explicit ReadPool(const Parts& parts);
  ~ReadPool() override;

  void AddStages(env::Scheduler& scheduler);
  // The read goes to the stage that has the fewest, and stays there.
  void Run(env::Instant deadline, std::unique_ptr<RangeJob> job, Work work) override;

 private:
  struct Worker;

  static std::vector<std::unique_ptr<Worker>> MakeWorkers(const Parts& parts);

  const std::vector<std::unique_ptr<Worker>> workers_;
  const metrics::Source figures_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_READ_POOL_H_
