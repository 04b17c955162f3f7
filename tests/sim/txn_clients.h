// The transactional clients of a simulation. They run the SnapshotWorkload, and as the plan says
// they crash or are paused at a random step of taking locks or committing. A crashed one is
// replaced.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_TXN_CLIENTS_H_
#define FLOTILLA_TESTS_SIM_TXN_CLIENTS_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/node/txn_process.h"
#include "tests/workload/snapshot_workload.h"

namespace flotilla::sim {

// The methods that return a text say what is still missing; empty: nothing.
class TxnClients {
 public:
  // Both must outlive it.
  TxnClients(Cluster* cluster, testing::Tallies* tallies);

  void Start();
  // Replaces crashed clients and resumes paused ones. REQUIRES: this is outside of all stages.
  void Look();
  // They begin nothing any more. REQUIRES: the cluster is healed.
  void Finish();
  std::string WhoIsBusy() const;
  // Without a goodbye, so that the stores alone have to remove the locks that are left.
  void CrashAll() { seats_.clear(); }
  std::string WhatIsLocked();

  // A client crashes with locks, and another one writes the same keys, which must not take longer
  // than their TTL. REQUIRES: the cluster is healthy, and all other clients are gone.
  void BeginCrashProbe();
  void BeginLastRead();

 private:
  struct Seat {
    std::unique_ptr<TxnProcess> process;
    int busy = 0;
    env::Instant resume_at{};
  };

  // It is busy.
  Seat& AddSeat();
  void StartProcess(Seat& seat, TxnProcess::Hook on_connected);
  void StartWorker(Seat& seat);
  void Work(Seat& seat);
  void MaybeStrike(Seat& seat);
  void WriteAfterCrash(Seat& seat, std::chrono::milliseconds age);

  Cluster& cluster_;
  const TxnPlan plan_;
  testing::Tallies& tallies_;
  env::Random random_;
  testing::SnapshotWorkload workload_;
  bool is_finishing_ = false;
  int processes_ = 0;
  // When the crash probe began.
  std::string layout_;
  testing::SnapshotWorkload::Writer victim_;
  testing::SnapshotWorkload::Writer successor_;
  std::vector<std::unique_ptr<Seat>> seats_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_TXN_CLIENTS_H_
