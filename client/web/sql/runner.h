// Runs the statements of one request, and makes its results.
#ifndef FLOTILLA_CLIENT_WEB_SQL_RUNNER_H_
#define FLOTILLA_CLIENT_WEB_SQL_RUNNER_H_

#include <cstdint>
#include <functional>
#include <string>

#include "client/sql/draft.h"
#include "client/web/sql/request.h"
#include "client/web/sql/sandbox.h"
#include "common/env/clock.h"

namespace flotilla::web::rqlite {

// What happens to a statement that would change the database.
enum class OnWrite {
  kRun,
  // It gets an error as its result.
  kRefuse,
  // The whole request is given up, to be run by the writer.
  kHandOver,
};

struct Results {
  // The elements of the array "results".
  std::string json;
  bool has_error = false;
  bool needs_writer = false;
};

struct RunOptions {
  OnWrite on_write = OnWrite::kRefuse;
  const env::Clock* clock = nullptr;
  size_t max_result_bytes = 0;
  // True ends the request with Cancelled.
  std::function<bool()> is_cancelled;
};

// Each transaction of SQLite that commits is kept in `draft`. An error of a statement is a result.
// A status means that the cluster has failed; then neither sandbox nor draft may be used again.
absl::StatusOr<Results> Run(const Request& request, Sandbox& sandbox, sql::Draft& draft,
                            const RunOptions& options);

// The body of a response. `version` is that of the database.
std::string ResponseOf(const Options& options, std::string_view results, uint64_t version,
                       env::Duration took);
// The body of a response to a request that has failed as a whole. Some clients read only the member
// "error" and others only the results, so both have the message.
std::string FailureOf(std::string_view message);

}  // namespace flotilla::web::rqlite

#endif  // FLOTILLA_CLIENT_WEB_SQL_RUNNER_H_
