// A database as the SQL that creates it.
#ifndef FLOTILLA_CLIENT_SQL_DUMP_H_
#define FLOTILLA_CLIENT_SQL_DUMP_H_

#include <string_view>

#include "absl/functional/function_ref.h"
#include "client/sql/connection.h"

namespace flotilla::sql {

// Passes the text to `write` in pieces; an error from it ends the dump. Virtual tables are filled
// through their modules, so that loading the text needs no access to the schema table.
// FailedPrecondition: one of them does not return what was inserted.
absl::Status Dump(Connection& connection, absl::FunctionRef<absl::Status(std::string_view)> write);

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_DUMP_H_
