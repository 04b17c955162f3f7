// A second, small cluster, and the product's mirror of all keyspaces into it. The mirror and the
// standby's store crash. An application reads the standby, and tries to write to it. In some runs
// the standby is promoted while the mirror runs.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_MIRROR_CLIENTS_H_
#define FLOTILLA_TESTS_SIM_MIRROR_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/backup/mirror.h"
#include "tests/sim/cluster.h"
#include "tests/sim/node/backup_process.h"
#include "tests/sim/standby.h"
#include "tests/workload/workload.h"

namespace flotilla::sim {

class MirrorClients {
 public:
  // Both must outlive it. REQUIRES: this is outside of all stages, and no transaction has begun.
  MirrorClients(Cluster* cluster, testing::Tallies* tallies, client::ClientOptions library,
                double promotion_chance = 0.3);

  // Replaces crashed processes. REQUIRES: this is outside of all stages.
  void Look();
  // REQUIRES: the cluster is healed.
  void Finish();
  // It is empty once the standby has caught up, or is promoted, and was read again.
  std::string WhoIsBusy() const;
  // The standby has shown only states of the source, in their order. REQUIRES: the cluster's
  // transactions have been checked.
  void Check() const;

 private:
  struct Sight {
    // The mirror had reported this position before.
    uint64_t position;
    bool is_promoted;
    Pairs rows;
  };

  void StartMirror();
  backup::StatusTask Mirror(backup::Cluster& source);
  backup::StatusTask Watch(backup::Cluster& source);
  backup::StatusTask LookOnce(backup::Cluster& source, backup::Cluster& target);

  Cluster& cluster_;
  testing::Tallies& tallies_;
  const client::ClientOptions library_;
  env::Random random_;
  SimLocation location_;
  const std::unique_ptr<Standby> standby_;
  backup::MirrorOptions options_;
  backup::MirrorState state_;
  // The highest that the mirror has reported for the keyspace of the workloads.
  uint64_t position_ = 0;
  // The source's time after the faults have ended.
  uint64_t end_ = UINT64_MAX;
  std::vector<Sight> sights_;
  env::Instant promote_at_;
  env::Instant tiny_batches_until_ = env::Instant::max();
  bool is_promoted_ = false;
  bool has_seen_index_ = false;
  int processes_ = 0;
  bool is_finishing_ = false;
  bool is_done_ = false;
  // They come last, because their commands use the other members until they end.
  std::unique_ptr<BackupProcess> mirror_;
  std::unique_ptr<BackupProcess> watcher_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_MIRROR_CLIENTS_H_
