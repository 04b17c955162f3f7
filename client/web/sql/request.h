// A request of rqlite's HTTP API: its parameters and its statements (docs/using/sql.md).
#ifndef FLOTILLA_CLIENT_WEB_SQL_REQUEST_H_
#define FLOTILLA_CLIENT_WEB_SQL_REQUEST_H_

#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "common/env/clock.h"
#include "common/http/router.h"

namespace flotilla::web::rqlite {

inline constexpr env::Duration kDefaultTimeout = std::chrono::seconds(30);
inline constexpr env::Duration kMaxTimeout = std::chrono::minutes(10);

struct Blob {
  std::string bytes;

  bool operator==(const Blob&) const = default;
};
using Value = std::variant<std::nullptr_t, int64_t, double, std::string, Blob>;

// The text may hold several statements, which share the values.
struct Script {
  std::string sql;
  std::vector<Value> values = {};
  std::vector<std::pair<std::string, Value>> named_values = {};
};

struct Options {
  bool transaction = false;
  bool timings = false;
  bool pretty = false;
  bool associative = false;
  bool blob_array = false;
  bool qualify_columns = false;
  bool queue = false;
  bool raft_index = false;
  // level=none: followers answer, and the version may be a moment old.
  bool allows_stale = false;
  std::optional<env::Duration> freshness = {};
  env::Duration timeout = kDefaultTimeout;
};

struct Request {
  Options options;
  std::vector<Script> scripts;
  // It comes from /db/load.
  bool is_load = false;
};

// The parameter `name`, such as "500ms" or "1m30s".
absl::StatusOr<env::Duration> ParseDuration(std::string_view name, std::string_view text);
// InvalidArgument names a parameter that is neither `known` nor one of those that all routes take.
absl::Status CheckParameters(const http::Parameters& query,
                             std::initializer_list<std::string_view> known);
absl::StatusOr<Options> ParseOptions(const http::Parameters& query);

// A JSON array of strings, and of arrays that have a string and its values.
absl::StatusOr<std::vector<Script>> ParseScripts(std::string_view json);
// About the memory that they take.
size_t BytesOf(const std::vector<Script>& scripts);

}  // namespace flotilla::web::rqlite

#endif  // FLOTILLA_CLIENT_WEB_SQL_REQUEST_H_
