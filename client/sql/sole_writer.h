// SQLite commits the databases of a connection one after the other, and a commit to the cluster can
// fail after an earlier one has taken effect. So a transaction may change only one of them.
#ifndef FLOTILLA_CLIENT_SQL_SOLE_WRITER_H_
#define FLOTILLA_CLIENT_SQL_SOLE_WRITER_H_

#include <sqlite3.h>

namespace flotilla::sql {

// The host program's functions of these names. They are null with SQLite before 3.39.
struct SchemaCalls {
  decltype(&sqlite3_db_name) db_name = nullptr;
  decltype(&sqlite3_db_filename) db_filename = nullptr;
  decltype(&sqlite3_txn_state) txn_state = nullptr;
  decltype(&sqlite3_file_control) file_control = nullptr;
};

// An operation of sqlite3_file_control. A database of the cluster stores its own address in the
// argument, a `const void**`.
inline constexpr int kIdentifyFile = 0x466c6f74;

// Whether the open transaction of `db` has changed both `file` and another database.
// `has_commit_begun`: local files that precede `file` do not count, because one in WAL mode has
// committed by now.
bool HasChangedAnother(const SchemaCalls& calls, sqlite3* db, const void* file,
                       bool has_commit_begun);

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_SOLE_WRITER_H_
