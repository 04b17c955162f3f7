// Map/reduce queries: SQL that the stores run where the keys are (docs/using/queries.md).
//
//   flotilla::client::Query query;
//   query.range = flotilla::client::PrefixRange("order/");
//   query.group_by = "value->>'country'";
//   query.count = true;
//   auto summary = RunQuery(*client, query, [](const QueryRow& row) { ...; return true; });
//
// RunQuery blocks, and calls back on the caller's thread. It must not be called from a callback of
// the client. InvalidArgument: the query is wrong. FailedPrecondition: a store has stopped or
// refused it. Cancelled: one of its callbacks has returned false.
#ifndef FLOTILLA_CLIENT_QUERY_H_
#define FLOTILLA_CLIENT_QUERY_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "flotilla/client/internal/query_boundary.h"
#include "flotilla/client/prefix_range.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/transaction.h"

namespace flotilla::client {

struct QuerySummary {
  std::vector<std::string> columns;
  // The pairs that the stores have read, and the size of their keys and values.
  uint64_t keys = 0;
  uint64_t bytes = 0;
  // The size of the stores' responses.
  uint64_t received_bytes = 0;
  // The values that were left out because they are not JSON, and the least of their keys.
  uint64_t not_json = 0;
  std::string not_json_key;
  // Only libraries before 0.6.0 fill it. Later ones refuse to compare numbers as text.
  std::vector<std::string> warnings = {};
};

// The texts are SQLite's expressions over the columns key, value, size and ttl. All but `where` are
// lists with commas. Items of `select` and `group_by` and of the aggregates may end with AS NAME.
struct Query {
  Range range;
  std::string where;
  // Either this, whose default is "key, value", or groups and aggregates.
  std::string select;
  std::string group_by;
  bool count = false;
  std::string sum;
  std::string avg;
  std::string min;
  std::string max;
  // Columns of the result or, with `select`, any expressions; each may end with DESC.
  std::string order_by;
  std::optional<uint64_t> limit;

  // Instead of all of the above but `range`: a SELECT over `kv`, which runs once for each piece of
  // a region, and one over `mapped`, the rows of all pieces. Without `reduce` they are the result.
  std::string map;
  std::string reduce;

  // kFollower includes learners. All three choices read the latest data.
  ReadFrom read_from = ReadFrom::kFollower;
  // The most pieces at a time. 0: two for each store, up to ClientOptions::batch_parallel.
  uint32_t concurrency = 0;
  // Called after each piece and during a long reduce. False cancels the query.
  std::function<bool(const QuerySummary&)> on_progress;

  // A further aggregate: the number of different values, without NULL.
  std::string count_distinct = {};
  // A condition on the columns of groups and aggregates, such as "count > 1".
  std::string having = {};
};

struct Blob {
  std::string bytes;

  bool operator==(const Blob&) const = default;
};
using QueryValue = std::variant<std::monostate, int64_t, double, std::string, Blob>;
using QueryRow = std::vector<QueryValue>;
// False cancels the query. Rows come only after all keys have been read.
using OnQueryRow = std::function<bool(const QueryRow&)>;

namespace internal {

inline QuerySummary SummaryIn(const boundary::QueryReport& report) {
  QuerySummary summary{{},
                       report.keys,
                       report.bytes,
                       report.received_bytes,
                       report.not_json,
                       Copy(report.not_json_key)};
  for (size_t i = 0; i < report.column_count; ++i) {
    summary.columns.push_back(Copy(report.columns[i]));
  }
  for (size_t i = 0; i < report.warning_count; ++i) {
    summary.warnings.push_back(Copy(report.warnings[i]));
  }
  return summary;
}

inline QueryValue CellIn(const boundary::QueryCell& cell) {
  switch (cell.kind) {
    case boundary::QueryCell::kInteger:
      return cell.integer;
    case boundary::QueryCell::kReal:
      return cell.real;
    case boundary::QueryCell::kText:
      return Copy(cell.bytes);
    case boundary::QueryCell::kBlob:
      return Blob{Copy(cell.bytes)};
    default:
      return {};
  }
}

inline absl::StatusOr<QuerySummary> CallQuery(boundary::RawCore* raw, boundary::TxnHandle* snapshot,
                                              const Query& query, const OnQueryRow& on_row) {
  struct Caller {
    const Query& query;
    const OnQueryRow& on_row;
    absl::StatusOr<QuerySummary> result;
  } caller{query, on_row, QuerySummary()};
  boundary::QueryCallbacks callbacks;
  callbacks.on_progress = [](void* context, const boundary::QueryReport* report) {
    const auto& on_progress = static_cast<Caller*>(context)->query.on_progress;
    return !on_progress || on_progress(SummaryIn(*report));
  };
  callbacks.on_row = [](void* context, const boundary::QueryCell* cells, size_t count) {
    QueryRow row;
    for (size_t i = 0; i < count; ++i) row.push_back(CellIn(cells[i]));
    return static_cast<Caller*>(context)->on_row(row);
  };
  callbacks.on_end = [](void* context, const boundary::TxnAnswer* answer,
                        const boundary::QueryReport* report) {
    auto& result = static_cast<Caller*>(context)->result;
    if (answer->code == 0) {
      result = SummaryIn(*report);
    } else {
      result = StatusIn(*answer);
    }
  };
  const boundary::QueryRequest request{raw,
                                       snapshot,
                                       {View(query.range.start), View(query.range.end)},
                                       View(query.where),
                                       View(query.select),
                                       View(query.group_by),
                                       View(query.sum),
                                       View(query.avg),
                                       View(query.min),
                                       View(query.max),
                                       View(query.order_by),
                                       View(query.map),
                                       View(query.reduce),
                                       query.limit ? &*query.limit : nullptr,
                                       static_cast<int32_t>(query.read_from),
                                       query.concurrency,
                                       query.count,
                                       View(query.count_distinct),
                                       View(query.having)};
  boundary::flotilla_client_v2_query(&request, &callbacks, &caller);
  return std::move(caller.result);
}

}  // namespace internal

// Over raw keys. Each piece is read at another moment.
inline absl::StatusOr<QuerySummary> RunQuery(RawClient& client, const Query& query,
                                             const OnQueryRow& on_row) {
  return internal::CallQuery(client.core(), nullptr, query, on_row);
}
// Over transactional keys, at the snapshot's timestamp.
inline absl::StatusOr<QuerySummary> RunQuery(const Snapshot& snapshot, const Query& query,
                                             const OnQueryRow& on_row) {
  return internal::CallQuery(nullptr, snapshot.handle(), query, on_row);
}
// The stores would not see the transaction's own writes.
void RunQuery(const Transaction&, const Query&, const OnQueryRow&) = delete;

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_QUERY_H_
