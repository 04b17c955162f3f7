// Decides when a replica may serve a read at a version.
//
//  - The leader raises the max-read timestamp, waits for memory locks, and needs a read permit.
//  - A follower has its leader do the first two steps, then waits for a read index.
//  - Any replica serves versions up to its safe timestamp at once. A stale read gets only that.
//
// Thread-safe, and never blocks.
#ifndef FLOTILLA_STORE_KV_TXN_READER_H_
#define FLOTILLA_STORE_KV_TXN_READER_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "store/concurrency/read_guard.h"
#include "store/concurrency/snapshot_readers.h"
#include "store/format/safe_points.h"
#include "store/request/request_runner.h"
#include "store/scheduler/txn_scheduler.h"

namespace flotilla::store {

struct TxnRead {
  // Lives until `done` is called.
  const kvrpcpb::Context* context = nullptr;
  RegionViewPtr view;
  txn::Timestamp version = txn::kMaxTimestamp;
  // False: it reads locks, which garbage collection leaves alone.
  bool reads_versions = true;
  // False: it looks at the erasures of its ranges itself.
  bool checks_erasures = true;
  // Both hold engine keys.
  std::vector<std::string> keys;
  std::vector<KeyRange> ranges;
  // It runs on the executor.
  bool is_heavy = false;
  // For `open`. Null: that of the store.
  ReadExecutor* executor = nullptr;
  // One of these two fills in the response: at once, or as a job over `ranges`.
  absl::AnyInvocable<absl::Status(const TxnRead&, const txn::ReadLimits&)> serve;
  absl::AnyInvocable<absl::StatusOr<std::unique_ptr<RangeJob>>(const TxnRead&, RegionSnapshot&)>
      open;
  rpc::Done done;
  // It may be null, and lives until `done` is called.
  Call* call = nullptr;

  Ticket* ticket() const { return call == nullptr ? nullptr : &call->ticket; }
};

class TxnReader {
 public:
  // All must outlive it.
  struct Parts {
    ReadGuard* guard = nullptr;
    TxnScheduler* scheduler = nullptr;
    const SafePoints* safe_points = nullptr;
    std::function<txn::Timestamp(const RegionView&)> safe_ts;
    // Calls TxnPeers/PrepareRead at the region's leader. The read lives until the answer.
    std::function<void(const TxnRead&, rpc::Done)> prepare_at_leader;
    SnapshotReaders* readers = nullptr;
  };
  TxnReader(const KvDependencies& store, const KvLimits& limits, Parts parts)
      : store_(store), limits_(limits), parts_(std::move(parts)) {}

  void Read(TxnRead read);
  SnapshotReaders* readers() const { return parts_.readers; }

 private:
  void ReadAtFollower(TxnRead read);
  void ReadAtLeader(TxnRead read, env::Instant deadline);
  // `term`: fails unless the peer is still in it.
  void AwaitPermit(TxnRead read, std::optional<uint64_t> term);
  void Serve(TxnRead read, absl::StatusOr<ReadPermit> permit);
  absl::Status ServeNow(TxnRead& read, const ReadPermit& permit) const;
  // To be called after the records were read, or their snapshot was taken.
  absl::Status CheckSafePoint(const TxnRead& read) const;

  const KvDependencies store_;
  const KvLimits limits_;
  const Parts parts_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_TXN_READER_H_
