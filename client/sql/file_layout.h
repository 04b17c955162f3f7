// What we read of SQLite's file format (https://www.sqlite.org/fileformat.html).
#ifndef FLOTILLA_CLIENT_SQL_FILE_LAYOUT_H_
#define FLOTILLA_CLIENT_SQL_FILE_LAYOUT_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/sql/draft.h"

namespace flotilla::sql {

inline constexpr size_t kFileHeaderBytes = 100;

// A hash of the leaves of the table sqlite_schema. SQLite reports a damaged tree itself.
absl::StatusOr<uint64_t> HashOfSchema(Draft& draft, std::string_view header);

// Whether what the draft has kept shortens the file, or leaves fewer pages or rows in use. Such a
// commit must succeed at a full disk or a spent quota, although it writes values.
absl::StatusOr<bool> FreesSpace(Draft& draft);

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_FILE_LAYOUT_H_
