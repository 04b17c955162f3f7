// Writing JSON, and reading the values of JSON that people wrote.
//
// Strings are UTF-8; bytes that are not go out through AddBytes (byte_text.h), never into a string
// here.
#ifndef FLOTILLA_CLIENT_TOOLKIT_JSON_H_
#define FLOTILLA_CLIENT_TOOLKIT_JSON_H_

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/json/parse_json.h"

namespace flotilla::toolkit {

using flotilla::Json;
using flotilla::JsonDetail;
using flotilla::ParseJson;

bool IsJson(std::string_view text);
// One line without spaces, or several with this indentation. Whole numbers have no fraction: 2.0 is
// written as 2.
std::string DumpJson(Json value, int indent = -1);
// The elements of an array, or the values of an object's members, as they are spelt. REQUIRES:
// ParseJson accepts `text`.
std::vector<std::string_view> JsonParts(std::string_view text);

// Sets the member `name` to `value`, and `name`_str to its decimal digits. For timestamps and ids
// that can exceed 2^53, which JavaScript and jq round.
void AddUint64(Json& object, const std::string& name, uint64_t value);

// These read JSON that people wrote. A value of another type than expected is an error that names
// the member: it is never taken for an empty text, zero or an empty list.

// InvalidArgument: `json` is no object, or has a member twice.
absl::Status CheckObject(const Json& json);
// The same; or it has a member that is not `known`.
absl::Status CheckObject(const Json& json, std::initializer_list<std::string_view> known);
// These read `value`, which is the member `name`. InvalidArgument: it has another type.
absl::StatusOr<std::string> StringIn(std::string_view name, const Json& value);
absl::StatusOr<bool> BooleanIn(std::string_view name, const Json& value);
absl::StatusOr<int64_t> IntegerIn(std::string_view name, const Json& value, int64_t min,
                                  int64_t max);
absl::StatusOr<std::vector<std::string>> StringsIn(std::string_view name, const Json& value);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_JSON_H_
