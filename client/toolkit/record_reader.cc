#include "client/toolkit/record_reader.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "client/toolkit/column_reader.h"
#include "client/toolkit/record_lines.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"

namespace flotilla::toolkit {
namespace {

// In the order of RecordFormat.
constexpr std::string_view kFormatNames[] = {"tsv", "jsonl", "csv", "deb822"};
constexpr std::pair<const char*, RecordFormat> kFormatExtensions[] = {
    {".tsv", RecordFormat::kTsv},      {".tab", RecordFormat::kTsv},
    {".csv", RecordFormat::kCsv},      {".jsonl", RecordFormat::kJsonl},
    {".ndjson", RecordFormat::kJsonl}, {".json", RecordFormat::kJsonl}};

absl::StatusOr<client::TimedPair> ParseJsonLine(std::string_view line,
                                                const RecordOptions& options) {
  const absl::StatusOr<Json> parsed = ParseJson(line, JsonDetail::kMembers);
  if (!parsed.ok() && line.substr(line.find_first_not_of(" \t")).starts_with('[')) {
    return absl::InvalidArgumentError(
        "a JSON array begins here; jsonl has an object on each line, as `jq -c '.[]'` writes them");
  }
  RETURN_IF_ERROR(parsed.status());
  const Json& json = *parsed;
  if (options.refuses_other_members) {
    const absl::Status known =
        CheckObject(json, {"key", "key_hex", "value", "value_hex", kTtlField});
    if (!known.ok() && options.offers_encodings && CheckObject(json).ok()) {
      return absl::InvalidArgumentError(
          fmt::format("{}; pass --ignore-extra to drop others", FromAbsl(known.message())));
    }
    RETURN_IF_ERROR(known);
  } else {
    RETURN_IF_ERROR(CheckObject(json));
  }
  client::TimedPair pair;
  ASSIGN_OR_RETURN(pair.key, TakeBytes(json, "key"));
  ASSIGN_OR_RETURN(pair.value, ValueOfRecord(json, line));
  ASSIGN_OR_RETURN(pair.ttl_seconds, TtlOfRecord(json));
  return pair;
}

class JsonLineReader final : public RecordReader {
 public:
  JsonLineReader(const RecordOptions& options, std::unique_ptr<RecordLines> lines)
      : RecordReader(RecordFormat::kJsonl, std::move(lines)), options_(options) {}

  absl::StatusOr<std::optional<client::TimedPair>> Next() override {
    do {
      ASSIGN_OR_RETURN(const bool has_line, lines().Next(line_));
      if (!has_line) return std::nullopt;
    } while (IsBlankLine(line_));
    absl::StatusOr<client::TimedPair> pair = ParseJsonLine(line_, options_);
    if (!pair.ok()) return Error(FromAbsl(pair.status().message()));
    if (options_.form == ByteForm::kHex && !absl::StrContains(line_, "\"key_hex\"")) {
      AddNote(
          "\"key\" was read as text despite --hex; \"key_hex\" and \"value_hex\" take hex digits");
    }
    return std::optional(*std::move(pair));
  }

 private:
  const RecordOptions options_;
  std::string line_;
};

class StanzaReader final : public RecordReader {
 public:
  StanzaReader(const RecordOptions& options, std::unique_ptr<RecordLines> lines)
      : RecordReader(RecordFormat::kDeb822, std::move(lines)),
        key_start_(options.key_field + ":") {}

  absl::StatusOr<std::optional<client::TimedPair>> Next() override {
    client::TimedPair pair;
    bool has_key = false;
    std::string line;
    while (true) {
      ASSIGN_OR_RETURN(const bool has_line, lines().Next(line));
      if (!has_line) break;
      if (IsBlankLine(line)) {
        if (pair.value.empty()) continue;
        break;
      }
      // Names of fields are the same in any letter case.
      if (absl::StartsWithIgnoreCase(line, key_start_)) {
        if (has_key) {
          return Error(fmt::format(
              "the stanza has a second field \"{}\"; an empty line must separate stanzas",
              key_start_));
        }
        pair.key = TrimBlanks(std::string_view(line).substr(key_start_.size()));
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

// Such as "Package: bash".
bool IsStanzaField(std::string_view line) {
  const size_t colon = line.find_first_of(": \t,;");
  return colon != line.npos && colon > 0 && line.substr(colon).starts_with(": ");
}

// Content that only one format explains decides; the name decides between the others.
RecordFormat InferFormat(const LineSample& sample, std::optional<RecordFormat> named,
                         const RecordOptions& options) {
  const auto any_line = [&sample](auto matches) {
    return std::any_of(sample.lines.begin(), sample.lines.end(), matches);
  };
  const auto found = std::find_if_not(sample.lines.begin(), sample.lines.end(), IsBlankLine);
  if (found == sample.lines.end()) return named.value_or(RecordFormat::kTsv);
  const std::string_view first = TrimBlanks(*found);
  if (IsTsvHeader(*found) && any_line(HasSpreadsheetQuotes)) return RecordFormat::kCsv;
  if (sample.may_be_dump) return RecordFormat::kTsv;
  if (first.starts_with('{') && ParseJson(first, JsonDetail::kMembers).ok() &&
      !found->ends_with('\t')) {
    return RecordFormat::kJsonl;
  }
  if (named == RecordFormat::kCsv) return RecordFormat::kCsv;
  if (named == RecordFormat::kJsonl && first.starts_with('{')) return RecordFormat::kJsonl;
  if (found->find('\t') != found->npos) return RecordFormat::kTsv;
  const auto is_key_field = [start = options.key_field + ":"](const std::string& line) {
    return absl::StartsWithIgnoreCase(line, start);
  };
  if (IsStanzaField(first) && any_line(is_key_field)) return RecordFormat::kDeb822;
  if (IsTsvHeader(absl::StrReplaceAll(ToAbsl(first), {{",", "\t"}, {";", "\t"}}))) {
    return RecordFormat::kCsv;
  }
  if (named) return *named;
  // The readers' errors say what is wrong with these.
  if (first.starts_with('{') || first.starts_with('[')) return RecordFormat::kJsonl;
  if (IsStanzaField(first)) return RecordFormat::kDeb822;
  const bool has_tabs = any_line([](const std::string& line) {
    return TrimBlanks(line).find('\t') != std::string_view::npos;
  });
  const bool is_csv = absl::StartsWithIgnoreCase(ToAbsl(first), "sep=") ||
                      (!has_tabs && first.find_first_of(",;") != first.npos);
  return is_csv ? RecordFormat::kCsv : RecordFormat::kTsv;
}

std::unique_ptr<RecordReader> ReadLinesAs(const RecordOptions& options,
                                          std::unique_ptr<RecordLines> lines) {
  if (options.format == RecordFormat::kDeb822) {
    return std::make_unique<StanzaReader>(options, std::move(lines));
  }
  if (options.format == RecordFormat::kJsonl) {
    return std::make_unique<JsonLineReader>(options, std::move(lines));
  }
  return OpenColumns(options, std::move(lines));
}

}  // namespace

std::optional<RecordFormat> RecordFormatOf(const std::string& name) {
  const auto* found = std::find(std::begin(kFormatNames), std::end(kFormatNames), name);
  if (found == std::end(kFormatNames)) return std::nullopt;
  return static_cast<RecordFormat>(found - std::begin(kFormatNames));
}

std::string_view RecordFormatName(RecordFormat format) {
  return kFormatNames[static_cast<size_t>(format)];
}

std::optional<RecordFormat> RecordFormatOfFile(std::string_view file_name) {
  for (const auto& [extension, format] : kFormatExtensions) {
    if (absl::EndsWithIgnoreCase(ToAbsl(file_name), extension)) return format;
  }
  return std::nullopt;
}

RecordReader::RecordReader(RecordFormat format, std::unique_ptr<RecordLines> lines)
    : format_(format), lines_(std::move(lines)) {}

RecordReader::~RecordReader() = default;

absl::Status RecordReader::Error(std::string_view what) const { return lines_->Error(what); }
uint64_t RecordReader::line_number() const { return lines_->number(); }
uint64_t RecordReader::bytes_read() const { return lines_->source_bytes(); }

void RecordReader::AddNote(std::string_view what) {
  const auto is_same = [what](const std::string& note) { return note.ends_with(what); };
  if (std::any_of(notes_.begin(), notes_.end(), is_same)) return;
  notes_.emplace_back(Error(what).message());
}

std::unique_ptr<RecordReader> OpenRecords(const RecordOptions& options, std::istream& in) {
  return ReadLinesAs(options, std::make_unique<RecordLines>(options, in));
}

std::unique_ptr<RecordReader> OpenRecordsOfAnyFormat(RecordOptions options, std::istream& in,
                                                     std::string_view file_name) {
  auto lines = std::make_unique<RecordLines>(options, in);
  options.format = InferFormat(lines->Sample(), RecordFormatOfFile(file_name), options);
  options.refuses_quotes = true;
  return ReadLinesAs(options, std::move(lines));
}

absl::StatusOr<std::string> ValueOfRecord(const Json& object, std::string_view text) {
  const auto value = object.find("value");
  if (value == object.end() || value->is_string() || object.contains("value_hex")) {
    return TakeBytes(object, "value");
  }
  return std::string(JsonParts(text)[static_cast<size_t>(std::distance(object.begin(), value))]);
}

absl::StatusOr<uint64_t> TtlOfRecord(const Json& object) {
  const auto ttl = object.find(kTtlField);
  if (ttl == object.end()) return 0;
  ASSIGN_OR_RETURN(const int64_t seconds, IntegerIn(kTtlField, *ttl, 0, kMaxRecordTtlSeconds));
  return static_cast<uint64_t>(seconds);
}

Json RecordToJson(const client::TimedPair& pair, ByteForm form) {
  Json json = Json::object();
  AddBytes(json, "key", pair.key, form);
  AddBytes(json, "value", pair.value, form);
  if (pair.ttl_seconds > 0) json[kTtlField] = pair.ttl_seconds;
  return json;
}

std::string FormatRecord(RecordFormat format, const client::TimedPair& pair, ByteForm form) {
  if (format == RecordFormat::kTsv) {
    std::string line = ToField(pair.key, form) + '\t' + ToField(pair.value, form);
    if (form == ByteForm::kEscaped && HasSpreadsheetQuotes(line)) {
      line = absl::StrReplaceAll(line, {{"\"", "\\x22"}});
    }
    if (pair.ttl_seconds > 0) line += fmt::format("\t{}={}", kTtlField, pair.ttl_seconds);
    line += '\n';
    return line;
  }
  CHECK(format == RecordFormat::kJsonl) << "others are only read";
  return DumpJson(RecordToJson(pair, form)) + '\n';
}

std::string FormatFirstRecord(RecordFormat format, const client::TimedPair& pair, ByteForm form) {
  std::string line = FormatRecord(format, pair, form);
  if (format != RecordFormat::kTsv || form != ByteForm::kEscaped ||
      !IsTsvHeader(std::string_view(line).substr(0, line.size() - 1))) {
    return line;
  }
  return fmt::format("\\x{}{}", ToField(line.substr(0, 1), ByteForm::kHex), line.substr(1));
}

}  // namespace flotilla::toolkit
