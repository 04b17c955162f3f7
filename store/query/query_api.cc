#include "store/query/query_api.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "common/errors/errors.h"
#include "store/request/method.h"

namespace flotilla::store {

class QueryApi::Sink final : public PieceSink {
 public:
  Sink(QueryApi* api, const query::v1::MapRequest& request, query::v1::MapResponse* response)
      : api_(api),
        request_(request),
        response_(response),
        max_keys_(std::min(request.max_keys() == 0 ? UINT32_MAX : request.max_keys(),
                           api->limits_.piece_keys)) {}

  bool Add(std::string_view key, const RawCursor::Row& row) override {
    piece_.Add({key, row.value, row.ttl_seconds});
    return piece_.size() < max_keys_ && piece_.bytes() < api_->limits_.piece_bytes;
  }
  absl::Status Finish() override {
    api_->keys_.Increment(static_cast<double>(piece_.size()));
    absl::Status status = api_->RunMap(request_.sql(), piece_, *response_);
    if (status.ok()) return status;
    const bool is_at_limit = absl::IsResourceExhausted(status);
    if (is_at_limit) api_->stopped_.Increment();
    const bool may_shrink = is_at_limit && piece_.size() > 1;
    return (may_shrink ? errors::kPieceTooLarge : errors::kMapFailed).Status(status.message());
  }
  uint64_t held_bytes() const override { return piece_.bytes(); }

 private:
  QueryApi* const api_;
  const query::v1::MapRequest& request_;
  query::v1::MapResponse* const response_;
  const uint32_t max_keys_;
  Piece piece_;
};

QueryApi::QueryApi(const KvDependencies& store, const QueryLimits& limits, PieceReader* pieces,
                   metrics::Registry* metrics)
    : limits_(limits),
      clock_(store.clock),
      thread_cpu_(store.thread_cpu),
      pieces_(pieces),
      keys_(metrics->AddCounter("flotilla_store_query_keys_total",
                                "Keys over which map statements were run")),
      stopped_(metrics->AddCounter("flotilla_store_query_pieces_stopped_total",
                                   "Map statements stopped at a limit of time, memory or output")) {
}

absl::Status QueryApi::RunMap(std::string_view sql, const Piece& piece,
                              query::v1::MapResponse& response) {
  std::unique_ptr<Mapper> mapper;
  {
    MutexLock lock(mutex_);
    if (mappers_.empty())
      mappers_.push_back(std::make_unique<Mapper>(limits_, clock_, thread_cpu_));
    mapper = std::move(mappers_.back());
    mappers_.pop_back();
  }
  absl::Status status = mapper->Run(sql, piece, response);
  MutexLock lock(mutex_);
  mappers_.push_back(std::move(mapper));
  return status;
}

void QueryApi::AddMethods(Methods& methods) {
  methods.Add(
      &QueryApi::Map, this,
      {"flotilla.query.v1.Queries/Map", kApplications, WorkClass::kQuery, ItsRange<auth::kRead>});
}

void QueryApi::Map(const query::v1::MapRequest& request, query::v1::MapResponse* response,
                   Responder done) {
  if (!*limits_.is_enabled) {
    return Reply(errors::kQueriesOff.Status("its option query.enabled is false"), response,
                 std::move(done));
  }
  pieces_->Read(request, response, std::move(done), [this, &request, response] {
    return std::make_unique<Sink>(this, request, response);
  });
}

}  // namespace flotilla::store
