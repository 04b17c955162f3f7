// `.import` of the SQL shell: a CSV file becomes rows of a table, all of them or none.
#ifndef FLOTILLA_CLIENT_CLI_SQL_CSV_IMPORT_H_
#define FLOTILLA_CLIENT_CLI_SQL_CSV_IMPORT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "client/sql/connection.h"
#include "client/toolkit/record_reader.h"

namespace flotilla::cli {

struct CsvImport {
  std::string path;
  std::string table;
  // Lines before the header, or before the first row.
  uint64_t skipped_lines = 0;
  std::string encoding;
  toolkit::HeaderRow header = toolkit::HeaderRow::kInferred;
  // The decimal mark; zero: a number that depends on it is refused.
  char decimal = '\0';
};

struct Imported {
  uint64_t rows = 0;
  // What was decided on the user's behalf.
  std::vector<std::string> notes;
};

// The first row names the columns of a table that does not exist, and the other rows decide their
// types. A column for numbers takes only numbers, and NULL for an empty field.
absl::StatusOr<Imported> ImportCsv(sql::Connection& connection, const CsvImport& import);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_SQL_CSV_IMPORT_H_
