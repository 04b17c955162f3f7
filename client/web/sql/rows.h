// The rows of one statement in rqlite's JSON.
#ifndef FLOTILLA_CLIENT_WEB_SQL_ROWS_H_
#define FLOTILLA_CLIENT_WEB_SQL_ROWS_H_

#include <sqlite3.h>

#include <string>
#include <string_view>
#include <vector>

#include "client/web/sql/request.h"
#include "common/base/json_writer.h"

namespace flotilla::web::rqlite {

// Bytes that are not UTF-8 become U+FFFD.
void WriteText(JsonWriter& json, std::string_view text);
// With a line for each member and element.
std::string Indented(std::string_view json);

class Rows {
 public:
  // Both must outlive it. Create it after the first step, which may compile the statement again.
  Rows(sqlite3_stmt* statement, const Options* options);

  // Takes the statement's current row. False: the rows would have more than `max_bytes`.
  bool Add(size_t max_bytes);
  // Adds the members of the result to an open object.
  void WriteTo(JsonWriter& result) const;

 private:
  void AddValue(int column);
  void AddBlob(std::string_view bytes, bool is_text_column);

  sqlite3_stmt* const statement_;
  const Options* const options_;
  std::vector<std::string> names_;
  // As declared, in lower case.
  std::vector<std::string> declared_;
  // An expression has the type of its first value.
  std::vector<std::string> types_;
  JsonWriter rows_;
};

}  // namespace flotilla::web::rqlite

#endif  // FLOTILLA_CLIENT_WEB_SQL_ROWS_H_
