// Transactions across the border of a range that an operator keeps erasing: by KvDeleteRange, by
// UnsafeDestroyRange, by restoring it, and by deleting and creating its whole keyspace.
//
// Each transaction writes keys of its own, one inside the range and one or two outside. Some are
// slow, and some leave their other locks behind once the primary key is committed.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_ERASURE_CLIENTS_H_
#define FLOTILLA_TESTS_SIM_ERASURE_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/node/backup_process.h"
#include "tests/workload/workload.h"

namespace flotilla::sim {

class ErasureClients {
 public:
  static constexpr char kKeyspace[] = "border";
  // Returns a key outside the range that is missing although its transaction has committed others.
  static std::string FindSplitCommit(const Pairs& rows);

  // Both must outlive it.
  ErasureClients(Cluster* cluster, testing::Tallies* tallies, client::ClientOptions library);

  // Replaces a crashed operator. REQUIRES: this is outside of all stages.
  void Look();
  // REQUIRES: the cluster is healed.
  void Finish();
  // It is empty once the operator has ended and the keys were read again.
  std::string WhoIsBusy() const;
  void Check() const;

 private:
  struct Commit {
    uint32_t keyspace;
    uint64_t timestamp;
    std::string name;
  };
  struct Erasure {
    uint64_t began;
    // Unless it is confirmed, it may take effect at any later time.
    uint64_t ended = UINT64_MAX;
    // The timestamp of the backup, if it is a restore.
    uint64_t restores = 0;
  };
  struct Sight {
    uint32_t keyspace;
    uint64_t timestamp;
    Pairs rows;
  };
  using Step = backup::StatusTask (ErasureClients::*)(backup::Cluster&, const backup::Archive&);

  // The process repeats its step until `is_done_`.
  std::unique_ptr<BackupProcess> Start(const char* name, Step step,
                                       uint64_t last_step = UINT64_MAX);
  backup::StatusTask Repeat(Step step, backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask Write(backup::Cluster& cluster, const backup::Archive&);
  backup::StatusTask Read(backup::Cluster& cluster, const backup::Archive&);
  backup::StatusTask Operate(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask Delete(backup::Cluster& cluster, const backup::ClusterKeys& keys);
  backup::StatusTask Restore(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask EndRestores(backup::Cluster& cluster);
  void CheckCommit(const Commit& commit, const Sight& sight) const;

  Cluster& cluster_;
  testing::Tallies& tallies_;
  const client::ClientOptions library_;
  env::Random random_;
  SimLocation location_;
  std::vector<Commit> commits_;
  std::vector<Erasure> erasures_;
  std::vector<Sight> sights_;
  // The restore that may have fences, as an index of `erasures_`, and its backup.
  std::optional<size_t> restore_;
  std::optional<backup::Manifest> backup_;
  // The backups whose restores were unfinished when the keyspace was deleted.
  std::set<std::string> abandoned_;
  std::string last_failure_;
  uint64_t names_ = 0;
  bool is_finishing_ = false;
  bool has_operator_ended_ = false;
  bool is_done_ = false;
  // They come last, because their commands use the other members until they end.
  std::vector<std::unique_ptr<BackupProcess>> clients_;
  std::unique_ptr<BackupProcess> operator_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_ERASURE_CLIENTS_H_
