#include "client/sql/sole_writer.h"

namespace flotilla::sql {
namespace {

// SQLite opens the journal at the first change. That of a file in WAL mode is always open.
bool HasChanged(const SchemaCalls& calls, sqlite3* db, const char* schema, bool is_temporary) {
  // BEGIN IMMEDIATE gives an empty database its first page, and its journal a header.
  constexpr sqlite3_int64 kMaxHeaderBytes = 1024;
  if (calls.txn_state(db, schema) != SQLITE_TXN_WRITE) return false;
  sqlite3_file* journal = nullptr;
  calls.file_control(db, schema, SQLITE_FCNTL_JOURNAL_POINTER, &journal);
  if (journal == nullptr || journal->pMethods == nullptr) return false;
  sqlite3_int64 bytes = 0;
  return !is_temporary || journal->pMethods->xFileSize(journal, &bytes) != SQLITE_OK ||
         bytes > kMaxHeaderBytes;
}

}  // namespace

bool HasChangedAnother(const SchemaCalls& calls, sqlite3* db, const void* file,
                       bool has_commit_begun) {
  bool is_after_file = false;
  bool has_other = false;
  for (int i = 0; const char* const schema = calls.db_name(db, i); ++i) {
    const void* in_cluster = nullptr;
    calls.file_control(db, schema, kIdentifyFile, &in_cluster);
    const char* const path = calls.db_filename(db, schema);
    const bool is_temporary = path == nullptr || *path == '\0';
    if (in_cluster == file) {
      if (!HasChanged(calls, db, schema, is_temporary)) return false;
      is_after_file = true;
      continue;
    }
    // A temporary database that follows is rolled back if the commit of `file` fails.
    if (is_temporary && is_after_file) continue;
    if (has_commit_begun && !is_after_file && !is_temporary && in_cluster == nullptr) continue;
    has_other = has_other || HasChanged(calls, db, schema, is_temporary);
  }
  return has_other;
}

}  // namespace flotilla::sql
