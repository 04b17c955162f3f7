// Random transactions of every mode, snapshots and reads of the newest value on a few keys, through
// the client library. Everything that they return goes into a SnapshotHistory.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_WORKLOAD_SNAPSHOT_WORKLOAD_H_
#define FLOTILLA_TESTS_WORKLOAD_SNAPSHOT_WORKLOAD_H_

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "flotilla/client/txn_client.h"
#include "tests/check/snapshot_history.h"
#include "tests/workload/workload.h"

namespace flotilla::testing {

class SnapshotWorkload {
 public:
  // The process in which operations run; it outlives their callbacks.
  class Client {
   public:
    virtual ~Client() = default;
    virtual client::TxnClient& txn() = 0;
    virtual env::Random& random() = 0;
    virtual void After(env::Duration wait, OperationDone task) = 0;
    // A call that takes locks begins: an interesting time for a crash.
    virtual void OnLocking() = 0;
    // Results that arrive after a crash are ignored, and the operation never ends.
    virtual bool has_crashed() const = 0;
  };

  // A transaction that writes given keys. Pessimistic ones read them under locks first.
  struct Writer {
    std::vector<std::string> keys{};
    client::TxnOptions options{};
    // Filled in as it runs.
    SnapshotHistory::Id id = 0;
    env::Instant began{};
    client::Timestamp commit_ts = 0;
  };

  // `history` and what `context` names must outlive it.
  SnapshotWorkload(WorkloadContext context, SnapshotHistory* history)
      : context_(std::move(context)), history_(history) {}

  // One operation, any.
  void Begin(Client& client, OperationDone done);
  // One attempt. `writer` must outlive it.
  void BeginWriter(Client& client, Writer& writer, OperationDone done);
  Writer DrawWriter(env::Random& random) const;
  // Scans all keys. A failure is a violation.
  void BeginLastRead(Client& client, OperationDone done);
  // Open transactions go on to their commit.
  void Finish() { is_finishing_ = true; }

 private:
  class Script;

  std::string DrawKey(env::Random& random) const;
  // Sorted and distinct.
  std::vector<std::string> DrawKeys(env::Random& random) const;
  std::string DrawValue(env::Random& random);
  // Whether it is OK.
  bool Count(const std::string& name, const absl::Status& status) const;

  const WorkloadContext context_;
  SnapshotHistory* const history_;
  bool is_finishing_ = false;
  uint64_t values_ = 0;
  client::Timestamp newest_start_ts_ = 0;
  std::deque<client::Timestamp> recent_commits_;
};

}  // namespace flotilla::testing

#endif  // FLOTILLA_TESTS_WORKLOAD_SNAPSHOT_WORKLOAD_H_
