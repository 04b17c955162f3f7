// JSON values in MySQL's binary form.
#ifndef FLOTILLA_STORE_TIDB_VALUE_JSON_H_
#define FLOTILLA_STORE_TIDB_VALUE_JSON_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace flotilla::store::tidb {

// A type byte and the value. It points into a row, a request or a Context.
struct Json {
  std::string_view bytes;
};

// The size of the value at the front, from its header alone; none if it is cut short.
std::optional<size_t> JsonSize(std::string_view bytes);
// Checks all offsets, lengths and the depth. Everything else requires a value that has passed.
bool IsWellFormed(Json json);

int Compare(Json a, Json b);
bool IsZero(Json json);
std::string ToString(Json json);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_JSON_H_
