#include "store/query/mapper.h"

#include <fmt/format.h>

#include <utility>

#include "absl/strings/escaping.h"
#include "common/base/bytes.h"
#include "common/base/key_text.h"
#include "common/base/status_macros.h"
#include "common/env/process.h"

namespace flotilla::store {
namespace {

// Returns about the memory that the value takes in the response.
uint64_t CopyColumn(sqlite3_stmt* row, int column, query::v1::Value& value) {
  constexpr uint64_t kValueBytes = 48;
  const int type = sqlite3_column_type(row, column);
  if (type == SQLITE_INTEGER) value.set_integer(sqlite3_column_int64(row, column));
  if (type == SQLITE_FLOAT) value.set_real(sqlite3_column_double(row, column));
  if (type != SQLITE_TEXT && type != SQLITE_BLOB) return kValueBytes;
  std::string& bytes = *(type == SQLITE_TEXT ? value.mutable_text() : value.mutable_blob());
  bytes = sql::ColumnBytes(row, column);
  return 2 * kValueBytes + bytes.size();
}

// Such a value was meant to count, but is cut short or in another encoding.
bool BeginsAsObject(std::string_view value) {
  constexpr std::string_view kBlanks = " \t\r\n";
  if (value.starts_with("\xef\xbb\xbf")) value.remove_prefix(3);
  value = Trimmed(value, kBlanks);
  return value.starts_with('{') && Trimmed(value.substr(1), kBlanks).starts_with('"');
}

}  // namespace

absl::Status Mapper::Open() {
  if (limits_.heap_bytes > 0) sqlite3_hard_heap_limit64(limits_.heap_bytes);
  ASSIGN_OR_RETURN(auto connection,
                   sql::SelectConnection::Open(sql::SelectConnection::Storage::kMemory));
  RETURN_IF_ERROR(table_.AddTo(connection.get()));
  connection_ = std::move(connection);
  return absl::OkStatus();
}

void Mapper::LimitTime() {
  const env::Duration cpu_before = thread_cpu_ == nullptr ? env::Duration() : thread_cpu_();
  connection_->CheckWith([this, cpu_before, next_look = clock_->Now() + limits_.time]() mutable {
    // It is called every few rows.
    env::ShareCore(4 * kKiB);
    // The CPU clock takes a system call, and cannot run faster than the other.
    const env::Instant now = clock_->Now();
    if (now < next_look) return absl::OkStatus();
    if (thread_cpu_ != nullptr) next_look = now + limits_.time - (thread_cpu_() - cpu_before);
    if (now < next_look) return absl::OkStatus();
    return absl::ResourceExhaustedError(
        fmt::format("the statement has run for its limit of {} s", env::Seconds(limits_.time)));
  });
}

absl::Status Mapper::AddRows(sqlite3_stmt* statement, query::v1::MapResponse& response) {
  const int columns = sqlite3_column_count(statement);
  response.set_columns(static_cast<uint32_t>(columns));
  for (uint64_t bytes = 0;;) {
    ASSIGN_OR_RETURN(const bool has_row, connection_->Step(statement));
    if (!has_row) return absl::OkStatus();
    for (int column = 0; column < columns; ++column) {
      bytes += CopyColumn(statement, column, *response.add_values());
      // Without memory, SQLite returns a large blob of zeros as an empty one.
      if (bytes <= limits_.output_bytes && sqlite3_errcode(connection_->get()) != SQLITE_NOMEM)
        continue;
      return absl::ResourceExhaustedError(fmt::format(
          "the rows of one piece exceed the limit of {} MiB", limits_.output_bytes / kMiB));
    }
  }
}

absl::Status Mapper::Run(std::string_view sql, const Piece& piece,
                         query::v1::MapResponse& response) {
  constexpr size_t kShownKeyBytes = 200;
  if (connection_ == nullptr) RETURN_IF_ERROR(Open());
  LimitTime();
  ASSIGN_OR_RETURN(const sql::Statement statement, connection_->PrepareSelect(sql));
  table_.Show(&piece, connection_->expects_json());
  const absl::Status status = AddRows(statement.get(), response);
  if (!status.ok()) {
    if (!table_.current().has_value()) return status;
    const std::string_view key = piece[*table_.current()].key;
    return {status.code(), fmt::format("{}, at the key {}", FromAbsl(status.message()),
                                       QuotedKey(key, kShownKeyBytes))};
  }
  response.set_keys(piece.size());
  response.set_bytes(piece.bytes());
  for (const std::string& path : table_.quoted_number_paths()) {
    response.add_quoted_number_paths(path);
  }
  for (size_t i = 0; i < piece.size(); ++i) {
    if (!table_.is_left_out()[i]) continue;
    if (BeginsAsObject(piece[i].value)) {
      return absl::InvalidArgumentError(
          fmt::format("the value of the key {} is malformed JSON: correct it, or leave such values "
                      "out with the condition json_valid(value)",
                      QuotedKey(piece[i].key, kShownKeyBytes)));
    }
    if (response.not_json() == 0 || piece[i].key < response.not_json_key()) {
      response.mutable_not_json_key()->assign(piece[i].key);
    }
    response.set_not_json(response.not_json() + 1);
  }
  return absl::OkStatus();
}

}  // namespace flotilla::store
