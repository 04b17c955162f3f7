// Decides whether transactions were atomic and had snapshot isolation. It needs no search: it is
// given the commit records that the stores wrote, replays them by commit timestamp, and compares
// the result with everything that clients read and were told.
//
// Calls are made when their events happen, so their order is the order in real time.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_CHECK_SNAPSHOT_HISTORY_H_
#define FLOTILLA_TESTS_CHECK_SNAPSHOT_HISTORY_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/support/violations.h"

namespace flotilla::testing {

class SnapshotHistory {
 public:
  using Id = size_t;
  using Timestamp = uint64_t;
  using Value = std::optional<std::string>;
  using Pairs = std::vector<std::pair<std::string, std::string>>;
  // By key and commit timestamp.
  using Changes = std::map<std::string, std::map<Timestamp, Value>>;

  enum class Kind : char { kPut = 'P', kDelete = 'D', kLock = 'L' };
  struct Range {
    std::string start{};
    std::string end{};  // Empty: no bound.
    bool reverse = false;
    uint64_t limit = 0;  // 0: none.
  };

  // Beyond the TTL: a lock request waits in the store for a second before its client checks the
  // holder, and then has to resolve the locks and commit.
  static constexpr std::chrono::milliseconds kBlockingMargin{2000};

  explicit SnapshotHistory(Violations* violations) : violations_(violations) {}

  // Before the first request of a transaction, a snapshot or a read of the newest value.
  Id Begin();
  // `is_present`: the timestamp was fetched for it, so it must see all acknowledged commits.
  void OnTimestamp(Id id, Timestamp timestamp, bool is_present);

  // Reads of the snapshot, with the transaction's own writes.
  void OnGet(Id id, const std::string& key, const Value& value);
  void OnScan(Id id, Range range, Pairs pairs);
  // A read without a timestamp.
  void OnNewest(Id id, const std::string& key, Value value);
  // A pessimistic locking read.
  void OnLockedGet(Id id, const std::string& key, const Value& value);
  // The key must not change between the start and the commit.
  void OnLock(Id id, const std::string& key);
  void OnWrite(Id id, const std::string& key, Value value, bool is_insert = false);

  // The outcome is unknown from here on, until one of the next two. `is_ordered`: its timestamp
  // must not be below that of an acknowledged commit.
  void BeginCommit(Id id, bool is_ordered = true);
  void OnCommitted(Id id, Timestamp commit_ts);
  void OnFailed(Id id);

  // A store has written a commit record. It counts even if garbage collection removes it.
  void OnRecord(const std::string& key, Kind kind, Timestamp start_ts, Timestamp commit_ts);

  // In a healthy cluster, the client of `id` crashed when the transaction had that age, and the
  // next writer of its keys committed at `next_commit_ts`. Time is PD's, in which locks expire.
  void CheckBlocking(Id id, std::chrono::milliseconds age, std::chrono::milliseconds lock_ttl,
                     Timestamp next_commit_ts);
  // REQUIRES: no lock is left, so that all transactions are decided.
  void Check();
  // REQUIRES: Check has run.
  Changes CommittedChanges() const;

 private:
  using Moment = uint64_t;
  static constexpr Moment kNever = UINT64_MAX;

  struct Intent {
    Kind kind = Kind::kLock;
    // What later reads of the transaction return; unset: the snapshot's value.
    std::optional<Value> visible{};
    // Set: the value that the commit must replace. An insert requires none.
    std::optional<Value> replaces{};
    // Writes between the start and the locking read are no conflict.
    bool is_locked_late = false;
  };
  struct Read {
    Range range;
    Pairs pairs;
    std::map<std::string, Value> own;
  };
  struct NewestRead {
    std::string key;
    Value value;
    Moment began = 0;
    Moment ended = 0;
  };
  struct Txn {
    Moment began = 0;
    Moment commit_began = kNever;
    Moment acknowledged = kNever;
    bool has_failed = false;
    Timestamp start_ts = 0;
    // As acknowledged.
    Timestamp commit_ts = 0;
    // The highest acknowledged commit timestamp at its begin, and later at that of its commit.
    Timestamp floor = 0;
    std::map<std::string, Intent> intents{};
    std::vector<Read> reads{};
  };
  struct Version {
    const Txn* writer = nullptr;
    const Intent* intent = nullptr;
  };
  using Versions = std::map<Timestamp, Version>;
  // The key, its kind, and the commit timestamp.
  using Record = std::tuple<std::string, Kind, Timestamp>;

  void CheckAtomic(const Txn& txn, const std::vector<Record>& records);
  void CheckWriters(const std::string& key, const Versions& versions);
  void CheckRead(const Txn& txn, const Read& read);
  void CheckNewest(const NewestRead& read);
  static Value ValueAt(const Versions& versions, Timestamp timestamp);

  Violations* const violations_;
  Moment now_ = 0;
  Timestamp highest_acknowledged_ = 0;
  std::vector<Txn> txns_;
  std::vector<NewestRead> newest_reads_;
  // By start timestamp.
  std::map<Timestamp, std::vector<Record>> records_;
  // By key; filled by Check.
  std::map<std::string, Versions> versions_;
};

}  // namespace flotilla::testing

#endif  // FLOTILLA_TESTS_CHECK_SNAPSHOT_HISTORY_H_
