// The binary interface of queries, under the rules of boundary.h. For these headers only:
// applications use RunQuery.
#ifndef FLOTILLA_CLIENT_INTERNAL_QUERY_BOUNDARY_H_
#define FLOTILLA_CLIENT_INTERNAL_QUERY_BOUNDARY_H_

#include <cstddef>
#include <cstdint>

#include "flotilla/client/internal/boundary.h"
#include "flotilla/client/internal/txn_boundary.h"

namespace flotilla::client::boundary {

// Query, field by field. One of the first two is set.
struct QueryRequest {
  RawCore* raw = nullptr;
  TxnHandle* snapshot = nullptr;
  Pair range;
  Bytes where;
  Bytes select;
  Bytes group_by;
  Bytes sum;
  Bytes avg;
  Bytes min;
  Bytes max;
  Bytes order_by;
  Bytes map;
  Bytes reduce;
  const uint64_t* limit = nullptr;
  int32_t read_from = 0;
  uint32_t concurrency = 0;
  bool count = false;
  Bytes count_distinct;
  Bytes having;
};

// QuerySummary, field by field.
struct QueryReport {
  const Bytes* columns = nullptr;
  size_t column_count = 0;
  uint64_t keys = 0;
  uint64_t bytes = 0;
  uint64_t received_bytes = 0;
  uint64_t not_json = 0;
  Bytes not_json_key;
  // Only in v2.
  const Bytes* warnings = nullptr;
  size_t warning_count = 0;
};

struct QueryCell {
  enum Kind : int32_t { kNull, kInteger, kReal, kText, kBlob };

  Kind kind = kNull;
  int64_t integer = 0;
  double real = 0;
  Bytes bytes;
};

struct QueryCallbacks {
  // False cancels the query.
  bool (*on_progress)(void* context, const QueryReport* report) = nullptr;
  bool (*on_row)(void* context, const QueryCell* cells, size_t count) = nullptr;
  // Called once, and last. After a failure `report` is null.
  void (*on_end)(void* context, const TxnAnswer* answer, const QueryReport* report) = nullptr;
};

extern "C" {

// Returns after `on_end`. All callbacks run on the caller's thread. Thread-safe.
void flotilla_client_v2_query(const QueryRequest* request, const QueryCallbacks* callbacks,
                              void* context);

}  // extern "C"

}  // namespace flotilla::client::boundary

#endif  // FLOTILLA_CLIENT_INTERNAL_QUERY_BOUNDARY_H_
