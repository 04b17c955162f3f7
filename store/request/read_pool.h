// Runs all reads that leave the thread which has received them. Each kind has a lane with cores of
// its own, so that no kind starves another; queries and backups get only what the others leave.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REQUEST_READ_POOL_H_
#define FLOTILLA_STORE_REQUEST_READ_POOL_H_

#include "common/multiraft/host.h"
#include "store/request/read_lane.h"

namespace flotilla::store {

// The defaults are the least with which reads overlap.
struct ReadPoolSize {
  struct Lane {
    int cores = 1;
    int threads = 2;
  };
  Lane keys;
  Lane scans;
  Lane plans;
  int piece_threads = 1;
  // See ReadLane::Options.
  int large_waits = 1;
};

class ReadPool {
 public:
  // All must outlive it. Answers of single keys leave together through `gates`, unless it is null.
  ReadPool(const ReadPoolSize& size, const env::Clock* clock, const rpc::InFlight* in_flight,
           metrics::Registry* metrics, Pacer::AreClientsWell are_clients_well = nullptr,
           env::BatchGates* gates = nullptr);

  void AddStages(env::Scheduler& scheduler);
  // Unfinished and later reads fail with Unavailable. REQUIRES: no stage runs any more.
  void Stop();

  // Of the reads that wait for the disk, so that a hung one shows.
  multiraft::StageState progress() const;

  // Gets, short batches and transactional commands whose keys are not in memory.
  ReadExecutor* keys() { return &keys_; }
  // Scans, checksums and long batches.
  ReadExecutor* scans() { return &scans_; }
  // TiDB's plans.
  ReadExecutor* plans() { return &plans_; }
  // Pieces of queries and backups, and the tables of bulk writes.
  ReadExecutor* pieces() { return &pieces_; }

 private:
  void Describe(metrics::Samples& samples) const;

  ReadLane keys_;
  ReadLane scans_;
  ReadLane plans_;
  ReadLane pieces_;
  const metrics::Source figures_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_READ_POOL_H_
