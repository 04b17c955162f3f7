#include "client/cli/option_values.h"

#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <array>
#include <cerrno>
#include <cmath>
#include <string>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "client/toolkit/time_text.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"
#include "common/env/clock.h"
#include "flotilla/client/prefix_range.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::cli {
namespace {

// In seconds: what a clock can add to the present.
constexpr double kLongestWait = 3e9;

}  // namespace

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
    const absl::StatusOr<double> time = config::ParseSeconds(text);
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
  const auto check = [](const std::string& text) {
    return std::string(FromAbsl(ParseTimestamp(text).status().message()));
  };
  const auto read = [&timestamp](const std::string& text) {
    timestamp = ParseTimestamp(text).value();
  };
  return app
      .add_option_function<std::string>("--at", read,
                                        fmt::format("{} {}", purpose, toolkit::kTimeForms))
      ->check(CLI::Validator(check, ""))
      ->type_name(kTimeType);
}

absl::Status CountAgesFrom(CLI::App& app, absl::FunctionRef<absl::StatusOr<uint64_t>()> now) {
  for (CLI::Option* const option : app.get_options()) {
    if (option->count() == 0 || option->get_type_name() != kTimeType) continue;
    const auto age = toolkit::ParseAge(option->results().back());
    if (!age.has_value()) continue;
    ASSIGN_OR_RETURN(const uint64_t present, now());
    if (option->get_name() != "--at") continue;
    const uint64_t back = client::TimestampAt(std::chrono::ceil<std::chrono::milliseconds>(*age));
    option->clear();
    option->add_result(std::to_string(present - std::min(back, present - 1)));
    option->run_callback();
  }
  for (CLI::App* const chosen : app.get_subcommands()) RETURN_IF_ERROR(CountAgesFrom(*chosen, now));
  return absl::OkStatus();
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
    if (absl::SimpleAtod(text, &number) && std::isfinite(number) && number >= min) return "";
    return fmt::format("'{}' is not a number from {} on", text, min);
  };
  return option->check(CLI::Validator(check, ""));
}

CLI::Validator NotEmpty() {
  const auto check = [](const std::string& text) -> std::string {
    return text.empty() ? "the value is empty; for a default, omit the option" : "";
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
