// Makes the map and reduce statements of a query. It only cuts lists at their commas and puts the
// items together again; SQLite checks each of them. Pure functions.
#ifndef FLOTILLA_CLIENT_QUERY_PLAN_H_
#define FLOTILLA_CLIENT_QUERY_PLAN_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "flotilla/client/query.h"

namespace flotilla::query {

struct Plan {
  std::string map;
  std::string reduce;
  // The columns of `mapped`.
  std::vector<std::string> columns = {};
  // The first so many rows of the map, in the order of keys, decide the result.
  std::optional<uint64_t> enough_rows = {};
  // The columns whose order decides the result, each with the user's expression.
  std::map<std::string, std::string> ordered = {};
  // The paths of the JSON members that the condition on groups compares with a number, each with
  // the user's expression.
  std::map<std::string, std::string> numeric_members = {};
  // The columns that are NULL unless a summed value is no number, each with the user's expression.
  std::map<std::string, std::string> not_numbers = {};
};

// InvalidArgument begins with the name of the wrong field and a colon. It may have an offset in
// that field (sql::OffsetOf).
absl::StatusOr<Plan> MakePlan(const client::Query& query);

// Puts `field` and a colon before the message, and `field` into the payload kFieldMark.
inline constexpr char kFieldMark[] = "flotilla/query-field";
absl::Status InField(std::string_view field, const absl::Status& status);

}  // namespace flotilla::query

#endif  // FLOTILLA_CLIENT_QUERY_PLAN_H_
