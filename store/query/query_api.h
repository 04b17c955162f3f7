// The service Queries (proto/flotilla/query.proto): it collects a piece, and runs the statement
// over it. A slow statement delays other queries and backups, and nothing else.
//
// Thread-safe. The handler never blocks.
#ifndef FLOTILLA_STORE_QUERY_QUERY_API_H_
#define FLOTILLA_STORE_QUERY_QUERY_API_H_

#include <memory>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/metrics/registry.h"
#include "store/kv/piece_reader.h"
#include "store/query/mapper.h"

namespace flotilla::store {

class QueryApi {
 public:
  // All must outlive it.
  QueryApi(const KvDependencies& store, const QueryLimits& limits, PieceReader* pieces,
           metrics::Registry* metrics);

  void AddMethods(Methods& methods);

 private:
  class Sink;

  void Map(const query::v1::MapRequest& request, query::v1::MapResponse* response, Responder done);
  absl::Status RunMap(std::string_view sql, const Piece& piece, query::v1::MapResponse& response);

  const QueryLimits limits_;
  const env::Clock* const clock_;
  const env::ThreadCpuClock thread_cpu_;
  PieceReader* const pieces_;
  metrics::Counter& keys_;
  metrics::Counter& stopped_;
  Mutex mutex_;
  // Those that no thread uses. There is at most one for each thread of the pieces.
  std::vector<std::unique_ptr<Mapper>> mappers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_QUERY_QUERY_API_H_
