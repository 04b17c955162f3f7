// The transactional calls of the public protocol, without gRPC. A handler checks the request, and
// has TxnReader read or TxnScheduler latch and propose; store/txn decides. Errors are placed as in
// KvApi, with a fault of the request in `abort`.
//
// Thread-safe. Handlers never block.
#ifndef FLOTILLA_STORE_KV_TXN_API_H_
#define FLOTILLA_STORE_KV_TXN_API_H_

#include <chrono>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "common/metrics/registry.h"
#include "flotilla/data_set.pb.h"
#include "store/format/safe_points.h"
#include "store/kv/txn_reader.h"
#include "store/request/request_runner.h"
#include "store/scheduler/txn_scheduler.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {

class TxnApi {
 public:
  static constexpr int kMaxKeys = 65'536;
  // The client then asks again, after it has checked that the lock's holder is alive.
  static constexpr env::Duration kMaxLockWait = std::chrono::seconds(1);

  // All must outlive it.
  struct Parts {
    TxnReader* reader = nullptr;
    TxnScheduler* scheduler = nullptr;
    const SafePoints* safe_points = nullptr;
    metrics::Registry* metrics = nullptr;
    // The least safe timestamp of the replicas in an engine range.
    std::function<txn::Timestamp(const KeyRange&)> safe_ts_in;
    // As ErasureCheck::Check.
    std::function<void(std::vector<KeyRange>, rpc::Done)> check_erasure;
    // As ReadGuard::RecentJumpMillis.
    std::function<int64_t(txn::Timestamp)> recent_jump_ms = [](txn::Timestamp) { return 0; };
  };
  TxnApi(const KvDependencies& store, const KvLimits& limits, Parts parts);

  void AddMethods(Methods& methods);
  SnapshotReaders* readers() const { return parts_.reader->readers(); }

#define FLOTILLA_HANDLER(NAME, MESSAGE)                                                     \
  void NAME(const kvrpcpb::MESSAGE##Request& request, kvrpcpb::MESSAGE##Response* response, \
            Responder done)
  // txn_api_reads.cc
  FLOTILLA_HANDLER(KvGet, Get);
  FLOTILLA_HANDLER(KvBatchGet, BatchGet);
  FLOTILLA_HANDLER(KvScan, Scan);
  FLOTILLA_HANDLER(KvScanLock, ScanLock);
  FLOTILLA_HANDLER(MvccGetByKey, MvccGetByKey);
  FLOTILLA_HANDLER(MvccGetByStartTs, MvccGetByStartTs);
  FLOTILLA_HANDLER(GetStoreSafeTS, StoreSafeTS);
  // txn_checksum.cc
  void TxnChecksum(const dataset::v1::TxnChecksumRequest& request,
                   dataset::v1::ChecksumResponse* response, Responder done);
  // txn_api_writes.cc
  FLOTILLA_HANDLER(KvPrewrite, Prewrite);
  FLOTILLA_HANDLER(KvPessimisticLock, PessimisticLock);
  FLOTILLA_HANDLER(KvDeleteRange, DeleteRange);
  FLOTILLA_HANDLER(KvCommit, Commit);
  FLOTILLA_HANDLER(KvBatchRollback, BatchRollback);
  FLOTILLA_HANDLER(KvCleanup, Cleanup);
  FLOTILLA_HANDLER(KvCheckTxnStatus, CheckTxnStatus);
  FLOTILLA_HANDLER(KvCheckSecondaryLocks, CheckSecondaryLocks);
  FLOTILLA_HANDLER(KvTxnHeartBeat, TxnHeartBeat);
  FLOTILLA_HANDLER(KvResolveLock, ResolveLock);
  FLOTILLA_HANDLER(KVPessimisticRollback, PessimisticRollback);
#undef FLOTILLA_HANDLER

  // For reads of other services too. Sets the engine ranges of a read of versions, which must not
  // ask for another keyspace only.
  absl::Status SetScanRanges(const kvrpcpb::Context& context, const std::string& lower,
                             const std::string& upper, TxnRead& read) const;
  // Checks the request, has `prepare(read)` fill in its keys, and has it served. `serve` is
  // TxnRead::serve or TxnRead::open.
  template <typename Request, typename Response, typename Prepare, typename Serve>
  void Read(const Request& request, Response* response, Responder done, Prepare prepare,
            Serve serve);

 private:
  struct Metrics {
    explicit Metrics(metrics::Registry& registry);
    void Count(const kvrpcpb::PrewriteResponse& response);

    metrics::Counter& one_phase;
    metrics::Counter& async_commit;
    metrics::Counter& two_phase;
    metrics::Counter& conflicts;
    metrics::Counter& resolved;
  };
  template <typename Request, typename Response>
  struct LockSweep;

  // The region of a transactional request that fits it.
  absl::StatusOr<RegionViewPtr> Admit(const kvrpcpb::Context& context, Access access) const;
  // Checks a key of the request, and appends its engine key.
  absl::Status AddKey(const kvrpcpb::Context& context, const RegionView& view,
                      const std::string& key, std::vector<std::string>& engine_keys) const;
  // The engine ranges of the caller's keys in [start, end) and in the region.
  absl::StatusOr<std::vector<KeyRange>> RangesOf(const kvrpcpb::Context& context,
                                                 const RegionView& view, std::string_view start,
                                                 std::string_view end) const;

  // Checks a command on `keys` and prepares it. None: it was answered.
  template <typename Request, typename Response, typename Keys>
  std::optional<TxnCommand> Begin(const Request& request, const Keys& keys, Response* response,
                                  Responder done, bool may_commit = false);
  // When any of the request's `keys` was erased last. It may be 0 unless that was after `since`.
  template <typename Keys>
  txn::Timestamp ErasedAt(const Keys& keys, txn::Timestamp since) const;
  // Runs it with `decide(max_ts, writes)`.
  template <typename Response, typename Decide>
  void Run(TxnCommand command, Response* response, Decide decide);
  // For commands that take new locks.
  absl::Status CheckPrimary(const TxnCommand& command, const std::string& primary) const;
  absl::Status DecidePrewrite(const kvrpcpb::PrewriteRequest& request,
                              std::optional<txn::Timestamp> max_ts,
                              kvrpcpb::PrewriteResponse* response, txn::Writes* writes);
  // Repeats a request without keys for the matching locks of the region, in batches.
  template <typename Request, typename Response>
  void SweepLocks(std::unique_ptr<LockSweep<Request, Response>> sweep);

  const KvDependencies store_;
  const KvLimits limits_;
  const Parts parts_;
  const RequestRunner runner_;
  Metrics metrics_;
};

template <typename Request, typename Response, typename Prepare, typename Serve>
void TxnApi::Read(const Request& request, Response* response, Responder done, Prepare prepare,
                  Serve serve) {
  if (!runner_.IsOfCluster(request.context(), done)) return;
  absl::StatusOr<RegionViewPtr> view = Admit(request.context(), ReadAccessOf(request));
  if (!view.ok()) return Reply(view.status(), response, std::move(done));
  TxnRead read;
  read.context = &request.context();
  read.call = &done.call();
  read.view = *std::move(view);
  if (const absl::Status status = prepare(read); !status.ok()) {
    return Reply(status, response, std::move(done));
  }
  if constexpr (std::is_invocable_v<Serve, const TxnRead&, RegionSnapshot&>) {
    read.open = std::move(serve);
  } else {
    read.serve = [response, serve = std::move(serve)](const TxnRead& asked, const auto& limits) {
      absl::Status status = serve(asked, limits);
      // The read may be repeated.
      if (!status.ok()) *response = Response();
      return status;
    };
  }
  read.done = [response, done = std::move(done)](const absl::Status& status) mutable {
    Reply(WithoutDataLoss(status), response, std::move(done));
  };
  parts_.reader->Read(std::move(read));
}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_TXN_API_H_
