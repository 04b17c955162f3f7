#include "client/sql/dump.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "common/base/status_macros.h"

namespace flotilla::sql {
namespace {

using Sink = absl::FunctionRef<absl::Status(std::string_view)>;

std::string TextLiteral(std::string_view text) {
  std::string literal = "'" + absl::StrReplaceAll(ToAbsl(text), {{"'", "''"}}) + "'";
  // SQL cannot hold a NUL, and programs that read scripts by lines lose a carriage return.
  for (const auto& [byte, escape] : {std::pair('\r', "\\r"), std::pair('\0', "\\z")}) {
    if (text.find(byte) == text.npos) continue;
    std::string marker = escape;
    for (int i = 0; text.find(marker) != text.npos; ++i) marker = escape + std::to_string(i);
    literal = fmt::format("replace({},'{}',char({}))",
                          absl::StrReplaceAll(literal, {{{&byte, 1}, marker}}), marker, int{byte});
  }
  return literal;
}

std::string LiteralOf(sqlite3_stmt* row, int column) {
  switch (sqlite3_column_type(row, column)) {
    case SQLITE_INTEGER:
      return std::to_string(sqlite3_column_int64(row, column));
    case SQLITE_FLOAT:
      return RealText(sqlite3_column_double(row, column));
    case SQLITE_TEXT:
      return TextLiteral(ColumnBytes(row, column));
    case SQLITE_BLOB:
      return "X'" + absl::BytesToHexString(ToAbsl(ColumnBytes(row, column))) + "'";
    default:
      return "NULL";
  }
}

absl::Status DumpRows(Connection& connection, std::string_view table, bool has_own_rowids,
                      Sink write) {
  std::vector<std::string> columns;
  if (has_own_rowids) columns.emplace_back("rowid");
  // Generated and hidden columns cannot be inserted.
  RETURN_IF_ERROR(connection.Execute(
      fmt::format("SELECT name FROM pragma_table_xinfo({}) WHERE hidden = 0", TextLiteral(table)),
      [&columns](sqlite3_stmt* row) {
        columns.push_back(QuoteName(ColumnBytes(row, 0)));
        return absl::OkStatus();
      }));
  const std::string names = fmt::format("{}", fmt::join(columns, ","));
  const std::string insert = fmt::format("INSERT INTO {}({}) VALUES(", QuoteName(table), names);
  return connection.Execute(fmt::format("SELECT {} FROM {}", names, QuoteName(table)),
                            [&](sqlite3_stmt* row) {
                              std::string text = insert;
                              for (int column = 0; column < std::ssize(columns); ++column) {
                                text += (column == 0 ? "" : ",") + LiteralOf(row, column);
                              }
                              return write(text + ");\n");
                            });
}

absl::Status DumpTable(Connection& connection, sqlite3_stmt* table, Sink write) {
  const std::string_view name = ColumnBytes(table, 0);
  const std::string_view sql = ColumnBytes(table, 1);
  RETURN_IF_ERROR(write(fmt::format("{};\n", sql)));
  if (ColumnBytes(table, 2) != "virtual") return DumpRows(connection, name, false, write);
  const std::string definition =
      absl::StrReplaceAll(absl::AsciiStrToLower(ToAbsl(sql)), {{" ", ""}, {"\n", ""}, {"\"", "'"}});
  if (absl::StrContains(definition, "content='',") ||
      absl::StrContains(definition, "content='')")) {
    return absl::FailedPreconditionError(fmt::format(
        "table {} is a full-text index without content, which only the file can hold", name));
  }
  // The other modules only show what is stored elsewhere.
  const bool is_full_text = absl::StrContains(definition, "usingfts3(") ||
                            absl::StrContains(definition, "usingfts4(") ||
                            absl::StrContains(definition, "usingfts5(");
  if (!is_full_text && !absl::StrContains(definition, "usingrtree")) return absl::OkStatus();
  return DumpRows(connection, name, is_full_text, write);
}

absl::Status DumpAll(Connection& connection, Sink write) {
  RETURN_IF_ERROR(write("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"));
  RETURN_IF_ERROR(connection.Execute(
      "SELECT s.name, s.sql, l.type FROM sqlite_schema s JOIN pragma_table_list l "
      "USING (name) WHERE s.type = 'table' AND l.type != 'shadow' AND s.name NOT GLOB 'sqlite_*' "
      "ORDER BY s.rowid",
      [&](sqlite3_stmt* table) { return DumpTable(connection, table, write); }));
  RETURN_IF_ERROR(connection.Execute(
      "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence' AND EXISTS (SELECT 1 FROM "
      "sqlite_schema WHERE type = 'table' AND sql LIKE '%autoincrement%')",
      [&](sqlite3_stmt*) {
        RETURN_IF_ERROR(write("DELETE FROM sqlite_sequence;\n"));
        return DumpRows(connection, "sqlite_sequence", false, write);
      }));
  // Triggers come after the rows, for which they have fired already.
  RETURN_IF_ERROR(connection.Execute(
      "SELECT sql FROM sqlite_schema WHERE type != 'table' AND sql NOT NULL "
      "ORDER BY type = 'trigger', rowid;"
      "SELECT 'PRAGMA user_version=' || user_version FROM pragma_user_version WHERE user_version;"
      "SELECT 'PRAGMA application_id=' || application_id FROM pragma_application_id "
      "WHERE application_id",
      [&](sqlite3_stmt* row) {
        // The definition of a view may end in a comment.
        const std::string_view sql = ColumnBytes(row, 0);
        return write(fmt::format("{}{};\n", sql, sql.find("--") == sql.npos ? "" : "\n"));
      }));
  return write("COMMIT;\n");
}

}  // namespace

absl::Status Dump(Connection& connection, Sink write) {
  // A savepoint makes all reads one transaction, also within one that is open.
  RETURN_IF_ERROR(connection.Execute("SAVEPOINT dump"));
  absl::Status status = DumpAll(connection, write);
  status.Update(connection.Execute("RELEASE dump"));
  return status;
}

}  // namespace flotilla::sql
