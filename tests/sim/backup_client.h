// Backs up the transactional keys of a simulation and restores them into another keyspace, again
// and again. What it then reads there counts as a scan at the backup's timestamp, so it must equal
// the model. It sends the requests of client/backup, whose own steps block and so cannot run here.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_BACKUP_CLIENT_H_
#define FLOTILLA_TESTS_SIM_BACKUP_CLIENT_H_

#include <functional>
#include <string>

#include "client/feed/requests.h"
#include "flotilla/backup.pb.h"
#include "tests/check/snapshot_history.h"
#include "tests/workload/workload.h"

namespace flotilla::sim {

class BackupClient {
 public:
  // `from` and `to` are clients of two keyspaces. All must outlive it.
  BackupClient(feed::Source from, feed::Source to, const testing::WorkloadContext& context,
               testing::SnapshotHistory* history, const env::Random& random);

  void Begin();
  // It completes the restore that is under way.
  void Finish() { is_finishing_ = true; }
  bool is_busy() const { return is_busy_; }

 private:
  using Fence = backup::v1::Fence;
  using Pairs = testing::SnapshotHistory::Pairs;
  using Next = std::function<void()>;

  // Appends the rows from the request key `start` on. If GC has passed `version`, `if_too_old`
  // follows instead of `next`.
  void Export(const feed::Source& source, const std::string& start, uint64_t version, Pairs& rows,
              const Next& next, const Next& if_too_old);
  void Restore();
  void SetPhase(Fence::Phase phase, Fence::Phase seen, const std::string& start, const Next& next);
  void Import(size_t row, const Next& next);
  void Compare();
  void Later(const Next& next, uint64_t most_ms = 100);

  const feed::Source from_;
  const feed::Source to_;
  const testing::WorkloadContext context_;
  testing::SnapshotHistory& history_;
  env::Random random_;
  testing::SnapshotHistory::Id scan_ = 0;
  Pairs saved_;
  Pairs restored_;
  Fence fence_;
  bool is_finishing_ = false;
  bool is_busy_ = true;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_BACKUP_CLIENT_H_
