// The position of a paginated scan. The client keeps it, so that any server can continue the scan.
//
// A checksum detects damage. There is no signature: a cursor grants nothing that the parameters of
// a scan do not.
#ifndef FLOTILLA_CLIENT_WEB_DATA_CURSOR_H_
#define FLOTILLA_CLIENT_WEB_DATA_CURSOR_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/web/data/arguments.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::web::data {

struct Cursor {
  // Hashes of the space and keyspace, and of the range that the first page was requested with.
  uint64_t scope_hash = 0;
  uint64_t range_hash = 0;
  // What was not read yet.
  client::Range rest = {};
  bool reverse = false;
  // The snapshot's timestamp. It is 0 for raw keys and on the first page.
  client::Timestamp timestamp = 0;

  // Continues after `key`. False: no key can follow.
  bool Pass(const std::string& key);
  // Safe in a URL.
  std::string Encode() const;
};

// Where a request starts: at its cursor, or else at the beginning of its range. InvalidArgument:
// the cursor is damaged, or belongs to another scan.
absl::StatusOr<Cursor> CursorOf(const Arguments& arguments, Space space, std::string_view keyspace);

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_CURSOR_H_
