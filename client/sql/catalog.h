// Databases as a whole: listing, creating, dropping and replacing them. All calls block.
#ifndef FLOTILLA_CLIENT_SQL_CATALOG_H_
#define FLOTILLA_CLIENT_SQL_CATALOG_H_

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/sql/database.h"

namespace flotilla::sql {

struct Listed {
  std::string name;
  // An error, if the head cannot be decoded.
  absl::StatusOr<Head> head;
};

// By name, and always with the default database.
absl::StatusOr<std::vector<Listed>> ListDatabases(client::TxnClient& client);

// AlreadyExists: it does.
absl::Status CreateDatabase(client::TxnClient& client, const std::shared_ptr<Database>& database);

// It also ends a running import, and deletes what an interrupted import or drop has left. The
// default database is empty afterwards. NotFound: there was nothing to delete.
absl::Status DropDatabase(client::TxnClient& client, const std::shared_ptr<Database>& database);

enum class IfExists { kFail, kReplace };

// Fills `out` with the bytes of a file from `offset` on. An error ends the import.
using FileReader = absl::FunctionRef<absl::Status(uint64_t offset, std::span<char> out)>;

// Makes a SQLite file of any size the database. Readers see the old or the new one. With kFail,
// AlreadyExists unless the database is absent or empty. Aborted: a later import or a drop has taken
// over.
absl::Status ImportDatabase(client::TxnClient& client, const std::shared_ptr<Database>& database,
                            uint64_t file_bytes, FileReader read, IfExists if_exists);

// Passes the bytes of the file to `write`, in order. An error ends the export.
absl::Status ExportDatabase(View view, absl::FunctionRef<absl::Status(std::string_view)> write);

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_CATALOG_H_
