// Runs map statements over pieces, within limits of time and output.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_QUERY_MAPPER_H_
#define FLOTILLA_STORE_QUERY_MAPPER_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>

#include "common/base/tunable.h"
#include "common/config/live_store_options.h"
#include "common/env/clock.h"
#include "common/sqlite/select_connection.h"
#include "flotilla/query.pb.h"
#include "store/query/kv_table.h"

namespace flotilla::store {

struct QueryLimits {
  Tunable<bool> is_enabled = config::LiveStoreOptions().serves_queries;
  // A piece ends with the pair that reaches one of these two.
  uint32_t piece_keys = 16'384;
  uint64_t piece_bytes = 4 * kMiB;
  // These three are for the statement over one piece.
  env::Duration time = std::chrono::milliseconds(500);
  uint64_t output_bytes = 32 * kMiB;
  // It applies to all SQL of the process. 0: no limit.
  int64_t heap_bytes = 128 * kMiB;
};

class Mapper {
 public:
  // `clock` must outlive it. With `thread_cpu`, the time limit is one of CPU time.
  Mapper(const QueryLimits& limits, const env::Clock* clock, env::ThreadCpuClock thread_cpu)
      : limits_(limits), clock_(clock), thread_cpu_(thread_cpu) {}

  // Sets the rows and the counts of `response`. InvalidArgument: the statement is at fault.
  // ResourceExhausted: it has reached a limit.
  absl::Status Run(std::string_view sql, const Piece& piece, query::v1::MapResponse& response);

 private:
  absl::Status Open();
  void LimitTime();
  absl::Status AddRows(sqlite3_stmt* statement, query::v1::MapResponse& response);

  const QueryLimits limits_;
  const env::Clock* const clock_;
  const env::ThreadCpuClock thread_cpu_;
  KvTable table_;
  // Null until the first query.
  std::unique_ptr<sql::SelectConnection> connection_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_QUERY_MAPPER_H_
