// The service Queries (proto/flotilla/query.proto). A RangeJob collects a piece in turns, and then
// runs the statement over it. SQLite cannot pause, so these jobs have a stage of their own, which
// runs in the background: a slow statement delays other queries, and nothing else.
//
// Thread-safe. The handler never blocks.
#ifndef FLOTILLA_STORE_QUERY_QUERY_API_H_
#define FLOTILLA_STORE_QUERY_QUERY_API_H_

#include "common/metrics/registry.h"
#include "common/rpc/method_binder.h"
#include "store/kv/read_stage.h"
#include "store/kv/request_runner.h"
#include "store/kv/txn_api.h"
#include "store/query/mapper.h"

namespace flotilla::store {

class QueryApi {
 public:
  // All must outlive it.
  struct Parts {
    QueryLimits limits;
    const rpc::InFlight* in_flight = nullptr;
    metrics::Registry* metrics = nullptr;
  };
  QueryApi(const KvDependencies& store, const Parts& parts);

  void AddStages(env::Scheduler& scheduler) { stage_.AddStages(scheduler); }
  // `txn` must outlive the calls.
  void Bind(rpc::MethodBinder& binder, TxnApi* txn);

 private:
  class Job;

  void Map(const query::v1::MapRequest& request, query::v1::MapResponse* response, rpc::Done done);
  void MapRaw(const query::v1::MapRequest& request, query::v1::MapResponse* response,
              rpc::Done done);
  void MapTxn(const query::v1::MapRequest& request, query::v1::MapResponse* response,
              rpc::Done done);
  absl::Status Check(const query::v1::MapRequest& request) const;

  const KvDependencies store_;
  const QueryLimits limits_;
  TxnApi* txn_ = nullptr;
  metrics::Counter& keys_;
  metrics::Counter& stopped_;
  // Only the stage's thread uses it.
  Mapper mapper_;
  ReadStage stage_;
  const RequestRunner runner_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_QUERY_QUERY_API_H_
