// What the functions of strings and those of patterns share.
#ifndef FLOTILLA_STORE_TIDB_EXPR_STRING_FUNCTIONS_H_
#define FLOTILLA_STORE_TIDB_EXPR_STRING_FUNCTIONS_H_

#include <fmt/format.h>

#include <cstring>
#include <string_view>

#include "store/tidb/expr/expression.h"

namespace flotilla::store::tidb {

Function LikeFunction();

// For results that TiDB does not limit. The request fails, because a null would be a wrong answer.
inline bool FitsString(Call& call, std::string_view function, size_t bytes) {
  const size_t limit = call.context().settings().max_string_bytes;
  if (bytes <= limit) return true;
  call.context().Fail(
      {SqlError::kOther,
       fmt::format("the result of {}() exceeds the limit of {} bytes", function, limit)});
  return false;
}

// Like text.find, but in linear time: find is faster for short parts and quadratic for long ones.
// REQUIRES: from <= text.size().
inline size_t FindBytes(std::string_view text, std::string_view part, size_t from) {
  if (part.size() <= 32 || text.empty()) return text.find(part, from);
  const void* found = memmem(text.data() + from, text.size() - from, part.data(), part.size());
  return found == nullptr ? text.npos : static_cast<const char*>(found) - text.data();
}

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_EXPR_STRING_FUNCTIONS_H_
