// Reads change feeds in a simulation, one after the other with random options. Each resumes where
// the last one has resolved. In the end they are compared with the changes that really happened.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_WATCHER_H_
#define FLOTILLA_TESTS_SIM_WATCHER_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/feed/feed.h"
#include "tests/check/snapshot_history.h"
#include "tests/workload/workload.h"

namespace flotilla::sim {

// Calls back with a timestamp as soon as PD gives one, unless the client closes before.
void WithTimestamp(client::Core& core, std::function<void(client::Timestamp)> use);

class Watcher {
 public:
  using Changes = testing::SnapshotHistory::Changes;
  using Timestamp = client::Timestamp;

  // A reference reads one feed of all keys, by commit and with old values. `keys` are all that are
  // ever written. The client and what `context` names must outlive it.
  Watcher(client::RangeSource source, std::vector<std::string> keys, bool is_reference,
          const testing::WorkloadContext& context, const env::Random& random);

  void Begin(Timestamp after);
  // It reads on until it has resolved the present.
  void Finish();
  bool is_busy() const { return is_busy_; }
  bool has_lost_history() const { return has_lost_history_; }
  Timestamp resolved() const { return resolved_; }

  // What the first feed has delivered. A deleted range is a deletion of each of its keys.
  Changes FirstChanges() const;
  // `truth` is complete up to `until`.
  void Check(const Changes& truth, Timestamp until) const;

 private:
  struct Reading {
    feed::Options options;
    std::vector<feed::Batch> batches = {};
  };
  class Checker;

  feed::Options DrawOptions(Timestamp after);
  void Take();

  const client::RangeSource source_;
  const std::vector<std::string> keys_;
  const bool is_reference_;
  const testing::WorkloadContext context_;
  env::Random random_;
  std::shared_ptr<feed::Feed> feed_;
  std::vector<Reading> readings_;
  Timestamp resolved_ = 0;
  Timestamp goal_ = UINT64_MAX;
  bool is_busy_ = true;
  bool has_lost_history_ = false;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_WATCHER_H_
