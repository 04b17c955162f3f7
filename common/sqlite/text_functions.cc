#include "common/sqlite/text_functions.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "common/base/bytes.h"
#include "common/base/utf8.h"
#include "common/sqlite/statement.h"

namespace flotilla::sql {
namespace {

using Arguments = std::span<sqlite3_value*>;

void Fail(sqlite3_context* call, const std::string& message) {
  sqlite3_result_error(call, message.c_str(), -1);
}

// As the columns key and value, it is a blob unless it is UTF-8 without NUL.
void Return(sqlite3_context* call, std::string_view bytes) {
  if (bytes.find('\0') != bytes.npos || !IsUtf8(bytes)) {
    return sqlite3_result_blob64(call, bytes.data(), bytes.size(), SQLITE_TRANSIENT);
  }
  sqlite3_result_text64(call, bytes.empty() ? "" : bytes.data(), bytes.size(), SQLITE_TRANSIENT,
                        SQLITE_UTF8);
}

// Unlike CAST, this makes no 0 of other text.
void Number(sqlite3_context* call, Arguments arguments) {
  // sqlite3_value_numeric_type would change the argument, which may be a constant of the statement,
  // and in SQLite 3.53 it crashes on a copy.
  const int type = sqlite3_value_type(arguments[0]);
  if (type == SQLITE_BLOB) return;
  if (type != SQLITE_TEXT) return sqlite3_result_value(call, arguments[0]);
  const absl::string_view text = ToAbsl(ValueBytes(arguments[0]));
  if (int64_t integer = 0; absl::SimpleAtoi(text, &integer)) {
    return sqlite3_result_int64(call, integer);
  }
  // SQLite converts it, so that it equals a literal of the same digits.
  double real = 0;
  if (text.find_first_not_of("0123456789+-.eE \t\n\v\f\r") == text.npos &&
      absl::SimpleAtod(text, &real)) {
    sqlite3_result_double(call, sqlite3_value_double(arguments[0]));
  }
}

// `next(rest)` takes a field from the text, which it resets after the last. A negative `position`
// counts from the end.
template <typename Next>
void ReturnField(sqlite3_context* call, std::string_view text, sqlite3_value* position, Next next) {
  int64_t number = sqlite3_value_int64(position);
  if (sqlite3_value_type(position) != SQLITE_INTEGER || number == 0) {
    return Fail(call, "the position of a part counts from 1, or from -1 for the last");
  }
  if (number < 0) {
    ++number;
    for (std::optional rest = text; rest.has_value(); ++number) next(rest);
  }
  for (std::optional rest = text; rest.has_value() && number > 0;) {
    const auto field = next(rest);
    if (--number == 0) Return(call, field);
  }
}

void Part(sqlite3_context* call, Arguments arguments) {
  constexpr size_t kMaxSeparatorBytes = 16;
  const std::string_view separator = ValueBytes(arguments[1]);
  if (separator.empty() || separator.size() > kMaxSeparatorBytes) {
    return Fail(call, fmt::format("part(): the separator has 1 to {} bytes", kMaxSeparatorBytes));
  }
  ReturnField(call, ValueBytes(arguments[0]), arguments[2],
              [separator](std::optional<std::string_view>& rest) {
                const size_t end = rest->find(separator);
                const std::string_view field = rest->substr(0, end);
                rest = end == rest->npos ? std::nullopt
                                         : std::optional(rest->substr(end + separator.size()));
                return field;
              });
}

// The value is one row of RFC 4180.
void Csv(sqlite3_context* call, Arguments arguments) {
  const std::string_view separator = arguments.size() > 2 ? ValueBytes(arguments[2]) : ",";
  if (separator.size() != 1) return Fail(call, "csv(): the separator is one byte, such as ';'");
  std::string_view row = ValueBytes(arguments[0]);
  row = row.substr(0, row.find_last_not_of("\r\n") + 1);
  ReturnField(call, row, arguments[1], [separator](std::optional<std::string_view>& rest) {
    std::string field;
    const bool has_quotes = rest->starts_with('"');
    bool is_quoted = false;
    size_t at = 0;
    for (; at < rest->size() && (is_quoted || (*rest)[at] != separator[0]); ++at) {
      const bool is_quote = has_quotes && (*rest)[at] == '"';
      if (!is_quote || (!is_quoted && at > 0)) field += (*rest)[at];
      if (is_quote) is_quoted = !is_quoted;
    }
    rest = at == rest->size() ? std::nullopt : std::optional(rest->substr(at + 1));
    return field;
  });
}

// Calls `use` with the argument `pattern`, which is compiled once if it is constant.
template <typename Use>
void WithPattern(sqlite3_context* call, Arguments arguments, int pattern, Use use) {
  // At worst, RE2 takes time for the product of its program and the text, and cannot be stopped.
  constexpr int64_t kMaxProduct = int64_t{1} << 26;
  constexpr int64_t kMaxPatternMemory = 1 << 20;
  std::unique_ptr<RE2> compiled;
  const auto* expression = static_cast<const RE2*>(sqlite3_get_auxdata(call, pattern));
  if (expression == nullptr) {
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(kMaxPatternMemory);
    compiled = std::make_unique<RE2>(std::string(ValueBytes(arguments[pattern])), options);
    if (!compiled->ok()) return Fail(call, "invalid regular expression: " + compiled->error());
    expression = compiled.get();
  }
  const std::string_view text = ValueBytes(arguments[1 - pattern]);
  if (expression->ProgramSize() * std::ssize(text) > kMaxProduct) {
    return Fail(call, "the text is too long for a regular expression of this size");
  }
  use(*expression, re2::StringPiece(text.data(), text.size()));
  if (compiled == nullptr) return;
  sqlite3_set_auxdata(call, pattern, compiled.release(),
                      [](void* data) { delete static_cast<RE2*>(data); });
}

// SQLite turns X REGEXP Y into regexp(Y, X).
void Matches(sqlite3_context* call, Arguments arguments) {
  WithPattern(call, arguments, 0, [call](const RE2& expression, re2::StringPiece text) {
    sqlite3_result_int(call, RE2::PartialMatch(text, expression) ? 1 : 0);
  });
}

// The first group, or the whole match.
void Extract(sqlite3_context* call, Arguments arguments) {
  WithPattern(call, arguments, 1, [call](const RE2& expression, re2::StringPiece text) {
    re2::StringPiece groups[2];
    const int last = std::min(expression.NumberOfCapturingGroups(), 1);
    if (expression.Match(text, 0, text.size(), RE2::UNANCHORED, groups, last + 1) &&
        groups[last].data() != nullptr) {
      Return(call, {groups[last].data(), groups[last].size()});
    }
  });
}

template <void (*kFunction)(sqlite3_context*, Arguments)>
void Add(sqlite3* db, const char* name, int count) {
  const auto call = [](sqlite3_context* context, int size, sqlite3_value** values) {
    const Arguments arguments(values, static_cast<size_t>(size));
    const auto is_null = [](auto* value) { return sqlite3_value_type(value) == SQLITE_NULL; };
    if (std::ranges::none_of(arguments, is_null)) kFunction(context, arguments);
  };
  sqlite3_create_function(db, name, count, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                          nullptr, call, nullptr, nullptr);
}

}  // namespace

void AddTextFunctions(sqlite3* db) {
  Add<Number>(db, "number", 1);
  Add<Part>(db, "part", 3);
  Add<Csv>(db, "csv", 2);
  Add<Csv>(db, "csv", 3);
  Add<Matches>(db, "regexp", 2);
  Add<Extract>(db, "regexp_extract", 2);
}

bool LooksLikeNumber(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  if (text.ends_with('\n')) text.remove_suffix(1);
  if (text.empty() || !absl::ascii_isdigit(text[0])) return false;
  if (text[0] == '0' && text.size() > 1 && text[1] != '.') return false;
  double number = 0;
  return std::from_chars(text.begin(), text.end(), number).ptr == text.end();
}

}  // namespace flotilla::sql
