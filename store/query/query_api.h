// The service Queries (proto/flotilla/query.proto): it collects a piece, and runs the statement
// over it. A slow statement delays other queries and backups, and nothing else.
//
// Thread-safe. The handler never blocks.
#ifndef FLOTILLA_STORE_QUERY_QUERY_API_H_
#define FLOTILLA_STORE_QUERY_QUERY_API_H_

#include "common/metrics/registry.h"
#include "common/rpc/method_binder.h"
#include "store/kv/piece_reader.h"
#include "store/query/mapper.h"

namespace flotilla::store {

class QueryApi {
 public:
  // All must outlive it.
  QueryApi(const KvDependencies& store, const QueryLimits& limits, PieceReader* pieces,
           metrics::Registry* metrics);

  void Bind(rpc::MethodBinder& binder);

 private:
  class Sink;

  void Map(const query::v1::MapRequest& request, query::v1::MapResponse* response, rpc::Done done);

  const QueryLimits limits_;
  PieceReader* const pieces_;
  metrics::Counter& keys_;
  metrics::Counter& stopped_;
  // Only the thread of the pieces uses it.
  Mapper mapper_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_QUERY_QUERY_API_H_
