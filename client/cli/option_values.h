// What options take besides text: times, numbers, keys and ranges, with errors that say what is
// allowed.
#ifndef FLOTILLA_CLIENT_CLI_OPTION_VALUES_H_
#define FLOTILLA_CLIENT_CLI_OPTION_VALUES_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "client/cli/console.h"
#include "client/toolkit/byte_text.h"
#include "flotilla/client/raw_client.h"

namespace CLI {
class App;
class Option;
class Validator;
}  // namespace CLI

namespace flotilla::cli {

// A point in time as toolkit::ParseTime reads it, or any timestamp.
absl::StatusOr<uint64_t> ParseTimestamp(const std::string& text);

// Parses arguments of the form NAME=VALUE. The value is everything after the first '='; spaces
// around name and value are dropped. InvalidArgument names an argument that lacks a name or '=', or
// repeats a name.
absl::StatusOr<std::map<std::string, std::string>> ParseAssignments(
    const std::vector<std::string>& arguments);

// What an option of seconds stands for.
inline std::chrono::milliseconds ToMillis(double seconds) {
  return std::chrono::milliseconds(static_cast<int64_t>(seconds * 1000));
}

// The longest TTL that stores accept.
inline constexpr double kMaxTtlSeconds = 1000.0 * 366 * 86400;

enum class Seconds { kAny, kWhole };

// The option, which holds a number of seconds, takes what config::ParseSeconds does.
CLI::Option* TakeTime(CLI::Option* option, double min, double max = 1e10,
                      Seconds seconds = Seconds::kAny);
// The option, which holds a timestamp, takes what ParseTimestamp does. `purpose` begins its help.
CLI::Option* AddAtOption(CLI::App& app, uint64_t& timestamp, const std::string& purpose);
// The type of options that take a point in time.
inline constexpr char kTimeType[] = "WHEN";
// Calls `now`, which asks the cluster, for each such option whose value is an age such as '10m
// ago', because this machine's clock may be wrong. It replaces the age in --at by a timestamp.
absl::Status CountAgesFrom(CLI::App& app, absl::FunctionRef<absl::StatusOr<uint64_t>()> now);
// The option, which holds a number of bytes up to `max`, takes 4096, 64KiB or 1.5MB.
CLI::Option* TakeSize(CLI::Option* option, int64_t max);
// The option takes a number from `min` on.
CLI::Option* TakeNumberFrom(CLI::Option* option, int min);
// Refuses an empty value. cli.cc adds it to all options but those for keys and values.
CLI::Validator NotEmpty();

// Keys, ranges and values on the command line.
//
// --start and --end, or --prefix.
class RangeArguments {
 public:
  void Declare(CLI::App& app);
  bool is_given() const { return !start_.empty() || !end_.empty() || !prefix_.empty(); }
  // InvalidArgument when a text is not of the form.
  absl::StatusOr<client::Range> Read(toolkit::ByteForm form) const;

 private:
  std::string start_;
  std::string end_;
  std::string prefix_;
};

// The bytes of a value argument; "-" stands for standard input.
absl::StatusOr<std::string> ReadValueArgument(const std::string& text, const Console& console);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_OPTION_VALUES_H_
