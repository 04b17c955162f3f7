#include "tests/workload/query_scan.h"

#include <string>
#include <utility>

#include "common/base/check.h"

namespace flotilla::testing {
namespace {

void TakePieces(const ExecutionPtr& execution, query::MapStream& stream,
                client::RawClient::StatusCallback done) {
  stream.Next([execution, &stream, done = std::move(done)](
                  const absl::StatusOr<query::MapStream::Item>& piece) mutable {
    const absl::StatusOr<bool> needs_more = execution->Add(piece);
    if (!needs_more.value_or(false)) return std::move(done)(needs_more.status());
    TakePieces(execution, stream, std::move(done));
  });
}

}  // namespace

void MapAsync(const ExecutionPtr& execution, const client::RangeSource& source,
              client::RawClient::StatusCallback done) {
  TakePieces(execution, execution->BeginMap(source), std::move(done));
}

void ScanByQuery(const client::RangeSource& source, const client::Range& range, uint64_t limit,
                 env::Random& random, client::RawClient::Callback<client::RawClient::Pairs> done) {
  client::Query query;
  query.range = range;
  query.read_from = static_cast<client::ReadFrom>(random.Uniform(3));
  if (limit > 0) query.limit = limit;
  auto opened =
      query::Execution::Open(query, {.piece_keys = static_cast<uint32_t>(random.Between(1, 8))});
  CHECK_OK(opened.status());
  const ExecutionPtr execution = *std::move(opened);
  MapAsync(execution, source, [execution, done = std::move(done)](absl::Status status) mutable {
    if (!status.ok()) return std::move(done)(std::move(status));
    client::RawClient::Pairs pairs;
    while (execution->Next().value()) {
      pairs.push_back({std::string(sql::ColumnBytes(execution->row(), 0)),
                       std::string(sql::ColumnBytes(execution->row(), 1))});
      // The checks of a history take a repeated pair for one.
      CHECK(pairs.size() == 1 || pairs[pairs.size() - 2].key < pairs.back().key)
          << "a query has returned a key twice: " << pairs.back().key;
    }
    std::move(done)(std::move(pairs));
  });
}

}  // namespace flotilla::testing
