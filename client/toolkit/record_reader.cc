#include "client/toolkit/record_reader.h"

#include <spdlog/fmt/fmt.h>

#include <iterator>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "client/toolkit/text_lines.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

// A record that is longer is not one: no store would take it.
constexpr size_t kMaxRecordBytes = 64 << 20;
constexpr char kTtl[] = "ttl_seconds";
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

absl::StatusOr<client::TimedPair> ParseTsv(std::string_view line, ByteForm form) {
  const size_t tab = line.find('\t');
  if (tab == line.npos) {
    return absl::InvalidArgumentError(
        "there is no tab between a key and a value; --format reads jsonl, csv and deb822");
  }
  client::TimedPair pair;
  ASSIGN_OR_RETURN(pair.key, FromField(line.substr(0, tab), form));
  ASSIGN_OR_RETURN(pair.value, FromField(line.substr(tab + 1), form));
  return pair;
}

absl::StatusOr<client::TimedPair> ParseJsonLine(std::string_view line,
                                                const RecordOptions& options) {
  const absl::StatusOr<Json> parsed = ParseJson(line, JsonDetail::kMembers);
  if (!parsed.ok() && line.substr(line.find_first_not_of(" \t")).starts_with('[')) {
    return absl::InvalidArgumentError(
        "a JSON array begins here; jsonl has an object on each line, as `jq -c '.[]'` writes them");
  }
  RETURN_IF_ERROR(parsed.status());
  const Json& json = *parsed;
  RETURN_IF_ERROR(options.refuses_other_members
                      ? CheckObject(json, {"key", "key_hex", "value", "value_hex", kTtl})
                      : CheckObject(json));
  client::TimedPair pair;
  ASSIGN_OR_RETURN(pair.key, TakeBytes(json, "key"));
  ASSIGN_OR_RETURN(pair.value, ValueOfRecord(json, line));
  ASSIGN_OR_RETURN(pair.ttl_seconds, TtlOfRecord(json));
  return pair;
}

bool IsBlank(std::string_view line) { return line.find_first_not_of(" \t") == line.npos; }

// No record: spaces alone, or empty columns as a spreadsheet leaves them behind its last row. A key
// may consist of spaces.
bool IsEmptyRow(std::string_view line) {
  return IsBlank(line) && (line.find('\t') == line.npos || line.front() == '\t');
}

bool IsQuoted(std::string_view field) {
  return field.size() >= 2 && field.starts_with('"') && field.ends_with('"');
}

// Has a line of tsv the quotes that spreadsheets write around fields? No key of ours has them, and
// no JSON string has "" or a tab inside.
bool HasSpreadsheetQuotes(std::string_view line) {
  const size_t tab = line.find('\t');
  if (tab == line.npos) return false;
  if (IsQuoted(line.substr(0, tab))) return true;
  std::string_view value = line.substr(tab + 1);
  if (!IsQuoted(value)) return false;
  value = value.substr(1, value.size() - 2);
  bool has_inner = value.find('\t') != value.npos;
  for (size_t quote = value.find('"'); quote != value.npos; quote = value.find('"', quote + 2)) {
    if (value.substr(quote, 2) != "\"\"") return false;
    has_inner = true;
  }
  return has_inner;
}

// Records in lines of UTF-8, unless the user wants any bytes.
class TextRecords : public RecordReader {
 public:
  TextRecords(const RecordOptions& options, std::istream& in)
      : takes_any_bytes_(options.encoding == kAnyBytes),
        is_literal_(options.form == ByteForm::kLiteral),
        offers_encodings_(options.offers_encodings),
        lines_(&in, {.encoding = takes_any_bytes_ ? "" : options.encoding}) {}

  absl::Status Error(std::string_view what) const final { return lines_.Error(what); }
  uint64_t line_number() const final { return lines_.number(); }
  uint64_t bytes_read() const final { return lines_.source_bytes(); }

 protected:
  absl::StatusOr<bool> NextLine(std::string& line) {
    if (!lines_.Next(line)) {
      if (!lines_.status().ok()) return lines_.status();
      return false;
    }
    if (takes_any_bytes_) return true;
    if (!IsUtf8(line)) {
      if (!offers_encodings_) return lines_.Error("it is not UTF-8; convert it with iconv");
      return lines_.Error(
          "it is not UTF-8; name its --encoding (older Windows programs write windows-1252), or "
          "pass --encoding bytes to store it as it is");
    }
    if (is_literal_) return true;
    // Where several files were put together, each brings its own.
    if (line.starts_with(kByteOrderMark)) line.erase(0, kByteOrderMark.size());
    if (line.find('\0') == line.npos) return true;
    if (!offers_encodings_) return lines_.Error("it has a NUL; convert it to UTF-8 with iconv");
    return lines_.Error(
        "it has a NUL, as text in UTF-16 without a byte-order mark does; name its --encoding "
        "(UTF-16LE), or pass --encoding bytes to store it as it is");
  }

 private:
  const bool takes_any_bytes_;
  const bool is_literal_;
  const bool offers_encodings_;
  TextLines lines_;
};

class LineReader final : public TextRecords {
 public:
  LineReader(const RecordOptions& options, std::istream& in)
      : TextRecords(options, in), options_(options) {}

  absl::StatusOr<std::optional<client::TimedPair>> Next() override {
    const bool is_tsv = options_.format == RecordFormat::kTsv;
    do {
      ASSIGN_OR_RETURN(const bool has_line, NextLine(line_));
      if (!has_line) return std::nullopt;
    } while (is_tsv ? IsEmptyRow(line_) : IsBlank(line_));
    if (is_tsv && options_.refuses_quotes && HasSpreadsheetQuotes(line_)) {
      return Error(
          "it has quotes as spreadsheets write them: pass --format csv, or --format tsv if they "
          "belong to the data");
    }
    absl::StatusOr<client::TimedPair> pair =
        is_tsv ? ParseTsv(line_, options_.form) : ParseJsonLine(line_, options_);
    if (!pair.ok()) return Error(FromAbsl(pair.status().message()));
    return std::optional(*std::move(pair));
  }

 private:
  const RecordOptions options_;
  std::string line_;
};

std::string Trim(std::string_view text) {
  const size_t first = text.find_first_not_of(" \t");
  if (first == text.npos) return "";
  return std::string(text.substr(first, text.find_last_not_of(" \t") - first + 1));
}

class CsvReader final : public TextRecords {
 public:
  CsvReader(const RecordOptions& options, std::istream& in)
      : TextRecords(options, in),
        form_(options.form == ByteForm::kHex ? ByteForm::kHex : ByteForm::kLiteral) {}

  absl::StatusOr<std::optional<client::TimedPair>> Next() override {
    while (true) {
      ASSIGN_OR_RETURN(std::optional<std::vector<std::string>> fields, NextFields());
      if (!fields) return std::nullopt;
      // Columns that a spreadsheet had some time.
      while (fields->size() > 2 && fields->back().empty()) fields->pop_back();
      const bool is_first = std::exchange(is_first_, false);
      if (!has_values_ && TakeHeader(*fields)) {
        if (!is_first) return Error("this line is the header: delete the lines above it");
        has_values_ = true;
        continue;
      }
      if (fields->size() != 2) {
        return Error(fmt::format("there are {} fields, not a key and a value", fields->size()));
      }
      has_values_ = has_values_ || !fields->back().empty();
      if (value_is_first_) std::swap(fields->front(), fields->back());
      client::TimedPair pair;
      for (const auto& [from, to] :
           {std::pair(&fields->front(), &pair.key), std::pair(&fields->back(), &pair.value)}) {
        absl::StatusOr<std::string> bytes = FromField(*from, form_);
        if (!bytes.ok()) return Error(FromAbsl(bytes.status().message()));
        *to = *std::move(bytes);
      }
      return std::optional(std::move(pair));
    }
  }

 private:
  // False: these are no names of columns.
  bool TakeHeader(const std::vector<std::string>& fields) {
    const auto is = [&fields](size_t i, std::string_view name) {
      return absl::EqualsIgnoreCase(ToAbsl(Trim(fields[i])), ToAbsl(name));
    };
    if (fields.size() != 2) return false;
    value_is_first_ = is(0, "value") && is(1, "key");
    if (!value_is_first_ && !(is(0, "key") && is(1, "value"))) return false;
    // Then they do so in every line.
    skips_spaces_ = fields.back().starts_with(' ');
    return true;
  }

  // Of the next line that is not blank, and of those on which its quoted fields continue.
  absl::StatusOr<std::optional<std::vector<std::string>>> NextFields() {
    std::string line;
    do {
      ASSIGN_OR_RETURN(const bool has_line, NextLine(line));
      if (!has_line) return std::nullopt;
    } while (TakeSeparator(line) || line.find_first_not_of(" \t,;") == line.npos);
    std::vector<std::string> fields(1);
    bool is_quoted = false;
    for (size_t i = 0; i < line.size() || is_quoted; ++i) {
      if (i >= line.size()) {
        fields.back() += '\n';
        ASSIGN_OR_RETURN(const bool has_line, NextLine(line));
        if (!has_line) return Error("unterminated quote");
        if (fields.back().size() > kMaxRecordBytes) return Error("a quoted field is too long");
        i = static_cast<size_t>(-1);
      } else if (line[i] == '"' && is_quoted && line.substr(i, 2) == "\"\"") {
        fields.back() += line[i++];
      } else if (line[i] == '"' && (is_quoted || fields.back().empty())) {
        is_quoted = !is_quoted;
      } else if (line[i] == separator_ && !is_quoted) {
        fields.emplace_back();
      } else if (line[i] != ' ' || is_quoted || !fields.back().empty() || !skips_spaces_) {
        fields.back() += line[i];
      }
    }
    return fields;
  }
  // Finds the separator in the first line that has one. True: that is all this line says, as Excel
  // understands it.
  bool TakeSeparator(std::string_view line) {
    if (separator_ != '\0' || IsBlank(line)) return false;
    if (line.size() == 5 && absl::StartsWithIgnoreCase(ToAbsl(line), "sep=")) {
      separator_ = line.back();
      return true;
    }
    const size_t first = line.find_first_of("\t;,", line.starts_with('"') ? QuoteEnd(line) : 0);
    separator_ = first == line.npos ? ',' : line[first];
    return false;
  }
  // Behind the quotes that open at the front.
  static size_t QuoteEnd(std::string_view line) {
    size_t end = line.find('"', 1);
    while (end != line.npos && line.substr(end, 2) == "\"\"") end = line.find('"', end + 2);
    return end == line.npos ? 0 : end;
  }

  const ByteForm form_;
  char separator_ = '\0';  // Not known yet.
  bool is_first_ = true;
  bool has_values_ = false;  // Or a header.
  bool value_is_first_ = false;
  bool skips_spaces_ = false;  // Behind separators.
};

class StanzaReader final : public TextRecords {
 public:
  StanzaReader(const RecordOptions& options, std::istream& in)
      : TextRecords(options, in), key_start_(options.key_field + ":") {}

  absl::StatusOr<std::optional<client::TimedPair>> Next() override {
    client::TimedPair pair;
    bool has_key = false;
    std::string line;
    while (true) {
      ASSIGN_OR_RETURN(const bool has_line, NextLine(line));
      if (!has_line) break;
      if (IsBlank(line)) {
        if (pair.value.empty()) continue;
        break;
      }
      // Names of fields are the same in any letter case.
      if (!has_key && absl::StartsWithIgnoreCase(line, key_start_)) {
        pair.key = Trim(std::string_view(line).substr(key_start_.size()));
        has_key = true;
      }
      pair.value += line;
      pair.value += '\n';
      if (pair.value.size() > kMaxRecordBytes) {
        return Error(fmt::format("the stanza is longer than {} bytes", kMaxRecordBytes));
      }
    }
    if (pair.value.empty()) return std::nullopt;
    if (!has_key) return Error(fmt::format("the stanza has no field \"{}\"", key_start_));
    return std::optional(std::move(pair));
  }

 private:
  const std::string key_start_;
};

}  // namespace

std::optional<RecordFormat> RecordFormatOf(const std::string& name) {
  if (name == "tsv") return RecordFormat::kTsv;
  if (name == "jsonl") return RecordFormat::kJsonl;
  if (name == "csv") return RecordFormat::kCsv;
  if (name == "deb822") return RecordFormat::kDeb822;
  return std::nullopt;
}

std::unique_ptr<RecordReader> OpenRecords(const RecordOptions& options, std::istream& in) {
  if (options.format == RecordFormat::kDeb822) return std::make_unique<StanzaReader>(options, in);
  if (options.format == RecordFormat::kCsv) return std::make_unique<CsvReader>(options, in);
  return std::make_unique<LineReader>(options, in);
}

absl::StatusOr<std::string> ValueOfRecord(const Json& object, std::string_view text) {
  const auto value = object.find("value");
  if (value == object.end() || value->is_string() || object.contains("value_hex")) {
    return TakeBytes(object, "value");
  }
  return std::string(JsonParts(text)[static_cast<size_t>(std::distance(object.begin(), value))]);
}

absl::StatusOr<uint64_t> TtlOfRecord(const Json& object) {
  const auto ttl = object.find(kTtl);
  if (ttl == object.end()) return 0;
  ASSIGN_OR_RETURN(const int64_t seconds, IntegerIn(kTtl, *ttl, 0, kMostRecordTtlSeconds));
  return static_cast<uint64_t>(seconds);
}

Json RecordToJson(const client::TimedPair& pair, ByteForm form) {
  Json json = Json::object();
  AddBytes(json, "key", pair.key, form);
  AddBytes(json, "value", pair.value, form);
  if (pair.ttl_seconds > 0) json[kTtl] = pair.ttl_seconds;
  return json;
}

std::string FormatRecord(RecordFormat format, const client::TimedPair& pair, ByteForm form) {
  if (format == RecordFormat::kTsv) {
    return ToField(pair.key, form) + '\t' + ToField(pair.value, form) + '\n';
  }
  CHECK(format == RecordFormat::kJsonl) << "others are only read";
  return DumpJson(RecordToJson(pair, form)) + '\n';
}

}  // namespace flotilla::cli
