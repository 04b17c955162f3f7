#include "client/web/sql/rows.h"

#include <fmt/format.h>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/time/time.h"
#include "client/sql/connection.h"
#include "client/toolkit/byte_text.h"
#include "client/web/api_error.h"

namespace flotilla::web::rqlite {
namespace {

// Go's driver for SQLite takes larger numbers for milliseconds.
constexpr int64_t kMaxUnixSeconds = 1'000'000'000'000;
constexpr char kRfc3339Utc[] = "%E4Y-%m-%dT%H:%M:%E*SZ";

bool IsTimeType(std::string_view type) {
  return type == "date" || type == "datetime" || type == "timestamp";
}

bool IsTextType(std::string_view type) {
  return type.empty() || type == "json" || type.find("text") != type.npos ||
         type.find("char") != type.npos || type.find("clob") != type.npos;
}

// A text that is no time stays as it is.
std::string AsRfc3339(std::string_view text) {
  std::string time(text);
  constexpr size_t kDateBytes = std::string_view("2006-01-02").size();
  if (time.size() < kDateBytes || !absl::ascii_isdigit(time.front())) return time;
  if (time.size() > kDateBytes && time[kDateBytes] == ' ') time[kDateBytes] = 'T';
  absl::Time parsed;
  for (const char* format : {"%Y-%m-%dT%H:%M:%E*S", "%Y-%m-%dT%H:%M", "%Y-%m-%d"}) {
    if (absl::ParseTime(format, time, &parsed, nullptr)) {
      return absl::FormatTime(kRfc3339Utc, parsed, absl::UTCTimeZone());
    }
  }
  return absl::ParseTime(absl::RFC3339_full, time, &parsed, nullptr) ? time : std::string(text);
}

const char* TypeOfValue(sqlite3_stmt* statement, int column) {
  switch (sqlite3_column_type(statement, column)) {
    case SQLITE_INTEGER:
      return "integer";
    case SQLITE_FLOAT:
      return "real";
    case SQLITE_TEXT:
      return "text";
    case SQLITE_BLOB:
      return IsUtf8(sql::ColumnBytes(statement, column)) ? "text" : "blob";
    default:
      return "";
  }
}

std::string OrEmpty(const char* text) { return text == nullptr ? "" : text; }

}  // namespace

void WriteText(JsonWriter& json, std::string_view text) {
  if (IsUtf8(text)) {
    json.String(text);
  } else {
    json.Json(QuoteJson(text));
  }
}

std::string Indented(std::string_view json) {
  std::string text;
  size_t depth = 0;
  const auto break_line = [&] { text.append(1, '\n').append(4 * depth, ' '); };
  for (size_t i = 0; i < json.size(); ++i) {
    const char c = json[i];
    if (c == '"') {
      const size_t begin = i;
      for (++i; json[i] != '"'; ++i) i += json[i] == '\\' ? 1 : 0;
      text += json.substr(begin, i + 1 - begin);
    } else if (json.substr(i, 2) == "{}" || json.substr(i, 2) == "[]") {
      text += json.substr(i++, 2);
    } else if (c == '}' || c == ']') {
      --depth;
      break_line();
      text += c;
    } else {
      text += c;
      if (c == ':') text += ' ';
      if (c == '{' || c == '[') ++depth;
      if (c == '{' || c == '[' || c == ',') break_line();
    }
  }
  return text;
}

Rows::Rows(sqlite3_stmt* statement, const Options* options)
    : statement_(statement), options_(options) {
  for (int column = 0; column < sqlite3_column_count(statement); ++column) {
    std::string name = OrEmpty(sqlite3_column_name(statement, column));
    const char* const table = sqlite3_column_table_name(statement, column);
    if (options->qualify_columns && table != nullptr) name = fmt::format("{}.{}", table, name);
    names_.push_back(IsUtf8(name) ? name : toolkit::ToText(name));
    declared_.push_back(absl::AsciiStrToLower(OrEmpty(sqlite3_column_decltype(statement, column))));
  }
  types_ = declared_;
}

bool Rows::Add(size_t max_bytes) {
  const bool is_first = rows_.text().empty();
  options_->associative ? rows_.BeginObject() : rows_.BeginArray();
  for (int column = 0; column < std::ssize(names_); ++column) {
    if (is_first && types_[column].empty()) types_[column] = TypeOfValue(statement_, column);
    if (options_->associative) rows_.Key(names_[column]);
    AddValue(column);
    if (rows_.text().size() > max_bytes) return false;
  }
  options_->associative ? rows_.EndObject() : rows_.EndArray();
  return true;
}

void Rows::AddValue(int column) {
  const std::string& type = declared_[column];
  switch (sqlite3_column_type(statement_, column)) {
    case SQLITE_INTEGER: {
      const int64_t number = sqlite3_column_int64(statement_, column);
      if (type == "boolean") {
        rows_.Bool(number > 0);
      } else if (IsTimeType(type)) {
        const bool is_millis = number > kMaxUnixSeconds || number < -kMaxUnixSeconds;
        const absl::Time time =
            is_millis ? absl::FromUnixMillis(number) : absl::FromUnixSeconds(number);
        rows_.String(absl::FormatTime(kRfc3339Utc, time, absl::UTCTimeZone()));
      } else {
        rows_.Signed(number);
      }
      return;
    }
    case SQLITE_FLOAT:
      rows_.Json(sql::RealText(sqlite3_column_double(statement_, column)));
      return;
    case SQLITE_TEXT: {
      const std::string_view text = sql::ColumnBytes(statement_, column);
      return IsTimeType(type) ? WriteText(rows_, AsRfc3339(text)) : WriteText(rows_, text);
    }
    case SQLITE_BLOB:
      return AddBlob(sql::ColumnBytes(statement_, column), IsTextType(type));
    default:
      rows_.Null();
  }
}

void Rows::AddBlob(std::string_view bytes, bool is_text_column) {
  if (is_text_column && IsUtf8(bytes)) {
    rows_.String(bytes);
  } else if (options_->blob_array) {
    rows_.BeginArray();
    for (const char byte : bytes) rows_.Number(static_cast<uint8_t>(byte));
    rows_.EndArray();
  } else {
    rows_.String(absl::Base64Escape(ToAbsl(bytes)));
  }
}

void Rows::WriteTo(JsonWriter& result) const {
  if (options_->associative) {
    result.Key("types").BeginObject();
    for (size_t i = 0; i < names_.size(); ++i) WriteText(result.Key(names_[i]), types_[i]);
    result.EndObject().Key("rows").BeginArray().Json(rows_.text()).EndArray();
    return;
  }
  result.Key("columns").BeginArray();
  for (const std::string& name : names_) result.String(name);
  result.EndArray().Key("types").BeginArray();
  for (const std::string& type : types_) WriteText(result, type);
  result.EndArray();
  if (!rows_.text().empty()) result.Key("values").BeginArray().Json(rows_.text()).EndArray();
}

}  // namespace flotilla::web::rqlite
