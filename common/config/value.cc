#include "common/config/value.h"

#include <array>
#include <charconv>
#include <cmath>
#include <limits>
#include <optional>
#include <system_error>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/json_writer.h"
#include "common/base/status_macros.h"
#include "spdlog/fmt/fmt.h"

namespace flotilla::config {
namespace {

using Nanos = std::chrono::nanoseconds;

constexpr auto kLargestNumber = static_cast<long double>(std::numeric_limits<int64_t>::max());

struct Unit {
  std::string_view name;
  int64_t scale;
};

constexpr std::array<Unit, 7> kDurationUnits = {{{"d", 86'400'000'000'000},
                                                 {"h", 3'600'000'000'000},
                                                 {"m", 60'000'000'000},
                                                 {"s", 1'000'000'000},
                                                 {"ms", 1'000'000},
                                                 {"us", 1'000},
                                                 {"ns", 1}}};
// Each may also end in an s.
constexpr std::array<Unit, 6> kDurationWords = {{{"day", 86'400'000'000'000},
                                                 {"hour", 3'600'000'000'000},
                                                 {"minute", 60'000'000'000},
                                                 {"min", 60'000'000'000},
                                                 {"second", 1'000'000'000},
                                                 {"sec", 1'000'000'000}}};
constexpr std::array<Unit, 14> kSizeUnits = {{{"TiB", 1LL << 40},
                                              {"GiB", 1LL << 30},
                                              {"MiB", 1LL << 20},
                                              {"KiB", 1LL << 10},
                                              {"TB", 1LL << 40},
                                              {"GB", 1LL << 30},
                                              {"MB", 1LL << 20},
                                              {"KB", 1LL << 10},
                                              {"T", 1LL << 40},
                                              {"G", 1LL << 30},
                                              {"M", 1LL << 20},
                                              {"K", 1LL << 10},
                                              {"B", 1},
                                              {"", 1}}};

absl::Status Malformed(std::string_view text, std::string_view what) {
  return absl::InvalidArgumentError(fmt::format("\"{}\" is not {}", text, what));
}

template <size_t N>
const Unit* FindUnit(const std::array<Unit, N>& units, std::string_view name) {
  for (const Unit& unit : units) {
    if (unit.name == name) return &unit;
  }
  return nullptr;
}

std::string_view WithoutSpaces(std::string_view text) { return Trimmed(text, " "); }

// Takes a number that is not negative off the front of `rest`. A long double holds every int64_t.
std::optional<long double> TakeNumber(std::string_view& rest) {
  long double number = 0;
  const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
  if (error != std::errc() || !std::isfinite(number) || number < 0) return std::nullopt;
  rest.remove_prefix(static_cast<size_t>(end - rest.data()));
  return number;
}

absl::StatusOr<long double> ParseNanos(std::string_view text) {
  const auto malformed = [text] {
    return Malformed(text, "a duration such as 100ms, 10s or 1h30m");
  };
  long double nanos = 0;
  std::string_view rest = text;
  do {
    const bool is_first = rest.size() == text.size();
    rest = WithoutSpaces(rest);
    const std::optional<long double> number = TakeNumber(rest);
    if (!number) return malformed();
    std::string_view name = rest.substr(0, rest.find_first_of("0123456789."));
    rest.remove_prefix(name.size());
    name = WithoutSpaces(name);
    if (is_first && name.empty() && rest.empty()) name = "s";
    const Unit* unit = FindUnit(kDurationUnits, name);
    if (name.ends_with('s')) name.remove_suffix(1);
    if (unit == nullptr) unit = FindUnit(kDurationWords, name);
    if (unit == nullptr) return malformed();
    nanos += std::round(*number * static_cast<long double>(unit->scale));
  } while (!rest.empty());
  return nanos;
}

bool IsQuoted(std::string_view text) {
  return text.size() >= 2 && (text.front() == '"' || text.front() == '\'') &&
         text.back() == text.front();
}

// Without the spaces around the commas. Also ["a", "b"], as a configuration file has it; an IPv6
// address has no quotes in its brackets.
std::vector<std::string> SplitByComma(std::string_view text) {
  text = WithoutSpaces(text);
  const std::string_view inner =
      text.size() < 2 ? "" : WithoutSpaces(text.substr(1, text.size() - 2));
  const bool is_toml =
      text.starts_with('[') && text.ends_with(']') && (inner.empty() || IsQuoted(inner));
  if (is_toml) text = inner;
  std::vector<std::string> parts;
  while (!text.empty()) {
    const size_t comma = std::min(text.find(','), text.size());
    std::string_view part = WithoutSpaces(text.substr(0, comma));
    if (is_toml && IsQuoted(part)) part = part.substr(1, part.size() - 2);
    if (!part.empty()) parts.emplace_back(part);
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return parts;
}

template <typename T>
absl::StatusOr<Value> ParseNumber(std::string_view text, std::string_view what) {
  T number{};
  const char* end = text.data() + text.size();
  auto [at, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc() || at != end) return Malformed(text, what);
  return Value(number);
}

}  // namespace

std::string_view KindName(Kind kind) {
  switch (kind) {
    case Kind::kBool:
      return "BOOL";
    case Kind::kInteger:
      return "INTEGER";
    case Kind::kReal:
      return "NUMBER";
    case Kind::kString:
      return "TEXT";
    case Kind::kStringList:
      return "LIST";
    case Kind::kDuration:
      return "DURATION";
    case Kind::kSize:
      return "SIZE";
  }
  CHECK(false) << "kind " << static_cast<int>(kind);
  return "";
}

absl::StatusOr<Nanos> ParseDuration(std::string_view text) {
  ASSIGN_OR_RETURN(const long double nanos, ParseNanos(text));
  if (nanos > kLargestNumber) {
    return Malformed(text, "a duration of at most 292 years");
  }
  return Nanos(static_cast<int64_t>(nanos));
}

absl::StatusOr<double> ParseSeconds(std::string_view text) {
  ASSIGN_OR_RETURN(const long double nanos, ParseNanos(text));
  return static_cast<double>(nanos / 1e9L);
}

std::string FormatDuration(Nanos duration) {
  int64_t rest = duration.count();
  if (rest == 0) return "0s";
  std::string text;
  for (const Unit& unit : kDurationUnits) {
    if (rest < unit.scale) continue;
    text += fmt::format("{}{}", rest / unit.scale, unit.name);
    rest %= unit.scale;
  }
  return text;
}

absl::StatusOr<int64_t> ParseSize(std::string_view text) {
  constexpr std::string_view kWhat = "a size such as 512, 64KiB or 1.5GiB";
  std::string_view rest = text;
  const std::optional<long double> number = TakeNumber(rest);
  const Unit* unit = FindUnit(kSizeUnits, rest);
  if (!number || unit == nullptr) return Malformed(text, kWhat);
  const long double bytes = std::round(*number * static_cast<long double>(unit->scale));
  if (bytes > kLargestNumber) return Malformed(text, kWhat);
  return static_cast<int64_t>(bytes);
}

std::string FormatSize(int64_t bytes) {
  for (const Unit& unit : kSizeUnits) {
    if (bytes >= unit.scale && bytes % unit.scale == 0) {
      return fmt::format("{}{}", bytes / unit.scale, unit.scale == 1 ? "B" : unit.name);
    }
  }
  return fmt::format("{}B", bytes);
}

absl::StatusOr<Value> ParseValue(Kind kind, std::string_view text) {
  switch (kind) {
    case Kind::kBool:
      if (text == "true") return Value(true);
      if (text == "false") return Value(false);
      return Malformed(text, "true or false");
    case Kind::kInteger:
      return ParseNumber<int64_t>(text, "a whole number");
    case Kind::kReal:
      return ParseNumber<double>(text, "a number");
    case Kind::kString:
      return Value(std::string(text));
    case Kind::kStringList:
      return Value(SplitByComma(text));
    case Kind::kDuration: {
      ASSIGN_OR_RETURN(const Nanos duration, ParseDuration(text));
      return Value(static_cast<int64_t>(duration.count()));
    }
    case Kind::kSize: {
      ASSIGN_OR_RETURN(const int64_t bytes, ParseSize(text));
      return Value(bytes);
    }
  }
  CHECK(false) << "kind " << static_cast<int>(kind);
  return Value();
}

std::string FormatValue(Kind kind, const Value& value) {
  switch (kind) {
    case Kind::kString:
      return std::get<std::string>(value);
    case Kind::kDuration:
      return FormatDuration(Nanos(std::get<int64_t>(value)));
    case Kind::kSize:
      return FormatSize(std::get<int64_t>(value));
    case Kind::kStringList:
      return absl::StrJoin(std::get<std::vector<std::string>>(value), ",");
    default:
      return ToJson(kind, value);
  }
}

std::string ToJson(Kind kind, const Value& value) {
  switch (kind) {
    case Kind::kBool:
      return std::get<bool>(value) ? "true" : "false";
    case Kind::kInteger:
      return std::to_string(std::get<int64_t>(value));
    case Kind::kReal: {
      // TOML distinguishes a real number by its point.
      std::string text = fmt::format("{}", std::get<double>(value));
      return text.find_first_of(".en") == std::string::npos ? text + ".0" : text;
    }
    case Kind::kStringList: {
      std::string text;
      for (const std::string& part : std::get<std::vector<std::string>>(value)) {
        text += (text.empty() ? "" : ", ") + QuoteJson(part);
      }
      return "[" + text + "]";
    }
    default:
      return QuoteJson(FormatValue(kind, value));
  }
}

std::string QuoteJson(std::string_view text) {
  // The result is also a string of TOML, which allows no DEL.
  return absl::StrReplaceAll(JsonWriter().String(text).text(), {{"\x7f", "\\u007f"}});
}

}  // namespace flotilla::config
