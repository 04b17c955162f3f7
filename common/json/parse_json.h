// Parses JSON with nlohmann-json. Objects keep the order of their members, and whole numbers of up
// to 64 bits are exact. The depth is limited, because values are copied and written recursively.
#ifndef FLOTILLA_COMMON_JSON_PARSE_JSON_H_
#define FLOTILLA_COMMON_JSON_PARSE_JSON_H_

#include <nlohmann/json_fwd.hpp>
#include <string_view>

#include "absl/status/statusor.h"

namespace flotilla {

using Json = nlohmann::ordered_json;

enum class JsonDetail {
  kAll,
  // All is validated, but only the members of the outermost object are kept: arrays and inner
  // objects are empty. A whole tree takes many times the memory of its text.
  kMembers,
};

// InvalidArgument, naming the position, when `text` is not one JSON value. A member that is given
// twice is there twice, so that the caller can refuse it.
absl::StatusOr<Json> ParseJson(std::string_view text, JsonDetail detail = JsonDetail::kAll);

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_JSON_PARSE_JSON_H_
