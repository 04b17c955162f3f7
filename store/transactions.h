// The parts of a store that serve transactions, put together, and the calls that they make to the
// same parts of other stores (proto/flotilla/txn.proto).
//
// Thread-safe.
#ifndef FLOTILLA_STORE_TRANSACTIONS_H_
#define FLOTILLA_STORE_TRANSACTIONS_H_

#include <set>

#include "common/env/stage.h"
#include "common/rpc/method_binder.h"
#include "store/coprocessor/coprocessor_api.h"
#include "store/feed/feed_api.h"
#include "store/gc/garbage_collection.h"
#include "store/kv/history_writer.h"
#include "store/kv/txn_api.h"
#include "store/resolve/deadlock_detector.h"
#include "store/resolve/erasure_check.h"
#include "store/resolve/lock_resolver.h"
#include "store/resolve/range_destroyer.h"
#include "store/resolve/resolved_timestamps.h"

namespace flotilla::store {

class Transactions {
 public:
  // All must outlive it.
  struct Parts {
    const RegionIndex* index = nullptr;
    // The engine that requests use; garbage collection flushes it.
    engine::KvEngine* engine = nullptr;
    pdclient::PdClient* pd = nullptr;
    rpc::EventLoop* loop = nullptr;
    rpc::ChannelPool* pool = nullptr;
    Background background;
    ReadExecutor* plans = nullptr;
    const ClusterVersion* cluster_version = nullptr;
    DiskRoom* room = nullptr;
    multiraft::Replicator* replicator = nullptr;
  };
  Transactions(const KvDependencies& store, const KvLimits& limits, const Parts& parts);

  void AddStages(env::Scheduler& stages);
  // Fails the requests that wait. REQUIRES: no stage runs any more.
  void Stop();
  // Our own services; those of the public protocol are api()'s.
  void Bind(rpc::MethodBinder& binder);
  void AddMethods(Methods& methods);

  TxnApi& api() { return api_; }
  CoprocessorApi& coprocessor() { return coprocessor_; }
  FeedApi& feeds() { return feeds_; }
  HistoryWriter& history() { return history_; }
  ErasureCheck& erasure_check() { return erasure_check_; }
  RangeDestroyer& destroyer() { return destroyer_; }
  TxnScheduler& scheduler() { return scheduler_; }
  StoreCaller& caller() { return caller_; }
  LockResolver& resolver() { return resolver_; }
  SafePoints& safe_points() { return safe_points_; }
  GarbageCollection& gc() { return gc_; }
  const ReadGuard& guard() const { return guard_; }
  txn::Timestamp SafeTs(const RegionView& view) const { return resolved_.SafeTs(view); }
  txn::Timestamp LowestSafeTs() { return resolved_.LowestSafeTs(); }

 private:
  void Detect(const txnpb::DetectRequest& request, txnpb::DetectResponse* response, rpc::Done done);
  void PrepareRead(const txnpb::PrepareReadRequest& request, txnpb::PrepareReadResponse* response,
                   rpc::Done done);
  void ListWaiters(const txnpb::ListWaitersRequest& request, txnpb::ListWaitersResponse* response,
                   Responder done);
  std::set<txn::Timestamp> AwaitedTransactions() const;
  // The follower's side of PrepareRead.
  void PrepareAtLeader(const TxnRead& read, rpc::Done done);

  const KvDependencies store_;
  const RequestRunner runner_;
  SafePoints safe_points_;
  SnapshotReaders readers_;
  ReadGuard guard_;
  TxnScheduler scheduler_;
  StoreCaller caller_;
  WaitForGraph graph_;
  WaitReporter reporter_;
  LockResolver resolver_;
  ErasureCheck erasure_check_;
  RangeDestroyer destroyer_;
  ResolvedTimestamps resolved_;
  TxnReader reader_;
  TxnApi api_;
  CoprocessorApi coprocessor_;
  GarbageCollection gc_;
  HistoryWriter history_;
  FeedApi feeds_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TRANSACTIONS_H_
