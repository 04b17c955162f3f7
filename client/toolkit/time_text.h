// Points in time as people write them, and as timestamps of PD.
#ifndef FLOTILLA_CLIENT_TOOLKIT_TIME_TEXT_H_
#define FLOTILLA_CLIENT_TOOLKIT_TIME_TEXT_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace flotilla::toolkit {

// For the help of options.
inline constexpr char kTimeForms[] =
    "'2027-01-05 14:03:20' (local time, unless UTC or +01:00 follows), '14:03' (the last such "
    "time), '10m ago', or a timestamp";

// The last timestamp of the millisecond that `text` names, or the timestamp that it is.
// InvalidArgument: it has none of those forms, or a change of the clocks makes it ambiguous.
absl::StatusOr<uint64_t> ParseTime(std::string_view text, int64_t now_ms, absl::TimeZone local);

// How long ago `text` is, if it is 'now' or of the form '10m ago'.
std::optional<std::chrono::nanoseconds> ParseAge(std::string_view text);

// Whether `text` is a number with as many digits as a Unix time in seconds or milliseconds.
bool LooksLikeUnixTime(std::string_view text);

// The zone in which `date` prints times. Unlike abseil's, it also follows a TZ such as "JST-9".
absl::TimeZone LocalZone();

// "2027-01-05 14:03:20.123 UTC", which ParseTime reads.
std::string TimestampText(uint64_t timestamp);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_TIME_TEXT_H_
