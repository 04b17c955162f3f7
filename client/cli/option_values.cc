#include "client/cli/option_values.h"

#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "client/toolkit/time_text.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"
#include "common/env/clock.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::cli {
namespace {

constexpr std::array<std::pair<std::string_view, double>, 7> kUnits = {
    {{"", 1}, {"ms", 0.001}, {"s", 1}, {"m", 60}, {"min", 60}, {"h", 3600}, {"d", 86400}}};

// In seconds: what a clock can add to the present.
constexpr double kLongestWait = 3e9;

// Null: `text` does not begin with a number.
const char* ReadNumber(std::string_view text, double& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && std::isfinite(number) ? end : nullptr;
}

// Nothing: `text` is no time. 1h30m has two parts; only a number alone needs no unit.
std::optional<double> SumParts(std::string_view text) {
  double seconds = 0;
  std::string_view rest = text;
  do {
    const bool is_first = rest.size() == text.size();
    double number = 0;
    const char* const end = ReadNumber(rest, number);
    if (end == nullptr || number < 0) return std::nullopt;
    rest.remove_prefix(static_cast<size_t>(end - rest.data()));
    const std::string_view name = rest.substr(0, rest.find_first_of("0123456789."));
    rest.remove_prefix(name.size());
    const auto unit = std::find_if(kUnits.begin(), kUnits.end(),
                                   [name](const auto& one) { return one.first == name; });
    const bool is_alone = is_first && rest.empty();
    if (unit == kUnits.end() || (name.empty() && !is_alone)) return std::nullopt;
    seconds += number * unit->second;
  } while (!rest.empty());
  return seconds;
}

}  // namespace

absl::StatusOr<double> ParseSeconds(std::string_view text) {
  if (const std::optional<double> seconds = SumParts(text)) return *seconds;
  return absl::InvalidArgumentError(
      fmt::format("'{}' is not a time: use 500ms, 5s, 2m, 1h or 7d", text));
}

absl::StatusOr<uint64_t> ParseTimestamp(const std::string& text) {
  int64_t number = 0;
  if (!toolkit::LooksLikeUnixTime(text) && absl::SimpleAtoi(text, &number) && number > 0)
    return number;
  return toolkit::ParseTime(text, env::SystemClock().WallMillis(), toolkit::LocalZone());
}

absl::StatusOr<std::map<std::string, std::string>> ParseAssignments(
    const std::vector<std::string>& arguments) {
  std::map<std::string, std::string> values;
  for (const std::string& argument : arguments) {
    const size_t sign = argument.find('=');
    if (sign == argument.npos || sign == 0) {
      return absl::InvalidArgumentError(
          fmt::format("'{}' is not of the form NAME=VALUE", argument));
    }
    // "zone = east" is the label zone, not another one.
    const auto bare = [](const std::string& text) {
      return std::string(absl::StripAsciiWhitespace(text));
    };
    const std::string name = bare(argument.substr(0, sign));
    if (!values.emplace(name, bare(argument.substr(sign + 1))).second) {
      return absl::InvalidArgumentError(fmt::format("{} is given twice", name));
    }
  }
  return values;
}

CLI::Option* TakeTime(CLI::Option* option, double min, double max, Seconds seconds) {
  const auto read = [=](std::string& text) -> std::string {
    const absl::StatusOr<double> time = ParseSeconds(text);
    if (!time.ok()) return std::string(FromAbsl(time.status().message()));
    if (*time < min) return fmt::format("'{}' is too short: {} s at least", text, min);
    if (*time > max) return fmt::format("'{}' is too long: {} s at most", text, max);
    if (seconds == Seconds::kWhole && *time != std::floor(*time)) {
      return fmt::format("'{}' is not a whole number of seconds", text);
    }
    text = seconds == Seconds::kWhole ? fmt::format("{:.0f}", *time)
                                      : fmt::format("{}", std::min(*time, kLongestWait));
    return "";
  };
  return option->transform(CLI::Validator(read, ""))->type_name("TIME");
}

CLI::Option* AddAtOption(CLI::App& app, uint64_t& timestamp, const std::string& purpose) {
  const auto read = [](std::string& text) -> std::string {
    const absl::StatusOr<uint64_t> parsed = ParseTimestamp(text);
    if (parsed.ok()) text = std::to_string(*parsed);
    return std::string(FromAbsl(parsed.status().message()));
  };
  return app.add_option("--at", timestamp, fmt::format("{} {}", purpose, toolkit::kTimeForms))
      ->transform(CLI::Validator(read, ""))
      ->type_name("WHEN");
}

CLI::Option* TakeSize(CLI::Option* option, int64_t max) {
  const auto read = [max](std::string& text) -> std::string {
    const absl::StatusOr<int64_t> bytes = config::ParseSize(text);
    if (!bytes.ok()) return std::string(FromAbsl(bytes.status().message()));
    if (*bytes > max) return fmt::format("'{}' is too large: {} bytes at most", text, max);
    text = std::to_string(*bytes);
    return "";
  };
  return option->transform(CLI::Validator(read, ""))->type_name("SIZE");
}

CLI::Option* TakeNumberFrom(CLI::Option* option, int min) {
  const auto check = [min](std::string& text) -> std::string {
    double number = 0;
    const bool is_number = ReadNumber(text, number) == text.data() + text.size();
    if (is_number && number >= min) return "";
    return fmt::format("'{}' is not a number from {} on", text, min);
  };
  return option->check(CLI::Validator(check, ""));
}

CLI::Validator NotEmpty() {
  const auto check = [](const std::string& text) -> std::string {
    return text.empty() ? "the value is empty" : "";
  };
  return CLI::Validator(check, "");
}

void RangeArguments::Declare(CLI::App& app) {
  auto* start = app.add_option("--start", start_,
                               "First key of the range; default: the first key of the keyspace");
  auto* end = app.add_option("--end", end_, "End of the range, exclusive");
  app.add_option("--prefix", prefix_, "Select all keys with this prefix")
      ->excludes(start)
      ->excludes(end);
}

absl::StatusOr<client::Range> RangeArguments::Read(toolkit::ByteForm form) const {
  if (!prefix_.empty()) {
    ASSIGN_OR_RETURN(const std::string prefix, toolkit::FromText(prefix_, form));
    return client::PrefixRange(prefix);
  }
  client::Range range;
  ASSIGN_OR_RETURN(range.start, toolkit::FromText(start_, form));
  ASSIGN_OR_RETURN(range.end, toolkit::FromText(end_, form));
  return range;
}

absl::StatusOr<std::string> ReadValueArgument(const std::string& text, const Console& console) {
  if (text != "-") return toolkit::FromText(text, console.form);
  std::string value;
  std::array<char, 64 * 1024> part;
  errno = 0;
  // By the stream's own calls: an iterator would throw where it cannot be read.
  do {
    console.in.read(part.data(), part.size());
    value.append(part.data(), static_cast<size_t>(console.in.gcount()));
  } while (console.in);
  if (!console.in.bad()) return value;
  const std::string reason = errno == 0 ? "" : ": " + std::generic_category().message(errno);
  return absl::FailedPreconditionError("standard input cannot be read" + reason);
}

}  // namespace flotilla::cli
