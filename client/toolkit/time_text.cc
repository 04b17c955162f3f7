#include "client/toolkit/time_text.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "common/base/bytes.h"
#include "common/config/value.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::toolkit {
namespace {

struct Instants {
  absl::Time first;
  bool is_unique;
};

// When the clocks show `civil`. For the zone of the C library, TimeZone::At(CivilSecond) takes
// every time for ambiguous, so this looks up offsets only.
Instants InstantsOf(absl::CivilSecond civil, absl::TimeZone zone) {
  const absl::Time as_utc = absl::FromCivil(civil, absl::UTCTimeZone());
  const absl::Time early = as_utc - absl::Seconds(zone.At(as_utc - absl::Hours(24)).offset);
  const absl::Time late = as_utc - absl::Seconds(zone.At(as_utc + absl::Hours(24)).offset);
  const bool is_early = zone.At(early).cs == civil;
  const bool is_late = zone.At(late).cs == civil;
  return {is_late && !is_early ? late : early, early == late || is_early != is_late};
}

// `text` is in lower case. Infinite: it is ambiguous.
std::optional<absl::Time> ParseDate(absl::string_view text, absl::Time now, absl::TimeZone zone) {
  if (absl::ConsumeSuffix(&text, "utc") || absl::ConsumeSuffix(&text, "gmt") ||
      absl::ConsumeSuffix(&text, "z")) {
    zone = absl::UTCTimeZone();
  }
  std::string whole = absl::StrReplaceAll(text, {{"t", " "}, {",", "."}});
  const bool has_day = whole.find_first_of(":-") == whole.find('-');
  if (!has_day) whole.insert(0, absl::FormatTime("%Y-%m-%d ", now, zone));
  for (const char* form : {"%Y-%m-%d %H:%M:%E*S", "%Y-%m-%d %H:%M", "%Y-%m-%d"}) {
    absl::Time time;
    if (absl::ParseTime(fmt::format("{} %Ez", form), whole, &time, nullptr) && form[8] != '\0') {
      if (has_day) return time;
      // At that offset it may be another day than here.
      return time + absl::Floor(now - time, absl::Hours(24));
    }
    if (!absl::ParseTime(form, whole, &time, nullptr) || time == absl::InfiniteFuture()) continue;
    absl::CivilSecond civil = absl::ToCivilSecond(time, absl::UTCTimeZone());
    const absl::Duration fraction = time - absl::FromCivil(civil, absl::UTCTimeZone());
    if (!has_day && InstantsOf(civil, zone).first + fraction > now) civil -= int64_t{24} * 3600;
    const Instants instants = InstantsOf(civil, zone);
    return instants.is_unique ? instants.first + fraction : absl::InfiniteFuture();
  }
  return std::nullopt;
}

}  // namespace

absl::StatusOr<uint64_t> ParseTime(std::string_view text, int64_t now_ms, absl::TimeZone local) {
  // Unix times have fewer digits, also in microseconds.
  constexpr size_t kTimestampDigits = 18;
  constexpr int64_t kLastMs = int64_t{1} << 45;
  const std::string lower = absl::AsciiStrToLower(absl::StripAsciiWhitespace(ToAbsl(text)));
  const bool is_number = std::ranges::all_of(lower, absl::ascii_isdigit);
  if (uint64_t timestamp = 0; is_number && lower.size() == kTimestampDigits && lower[0] != '0' &&
                              absl::SimpleAtoi(lower, &timestamp)) {
    return timestamp;
  }
  const absl::Time now = absl::FromUnixMillis(now_ms);
  std::optional<absl::Time> time;
  absl::string_view rest = lower;
  if (absl::ConsumePrefix(&rest, "@")) {
    if (int64_t seconds = 0; absl::SimpleAtoi(rest, &seconds))
      time = absl::FromUnixSeconds(seconds);
  } else if (const auto age = ParseAge(text)) {
    time = now - absl::FromChrono(*age);
  } else if (!is_number) {
    time = ParseDate(lower, now, local);
  }
  if (time == absl::InfiniteFuture()) {
    return absl::InvalidArgumentError(
        fmt::format("the clocks were changed at '{}'; add UTC or an offset such as +01:00", text));
  }
  const int64_t ms = time ? absl::ToUnixMillis(*time) : 0;
  if (ms <= 0 || ms >= kLastMs) {
    return absl::InvalidArgumentError(fmt::format(
        "'{}' is not a time; write {}{}", text, kTimeForms,
        LooksLikeUnixTime(lower) ? "; for a Unix time, write @" + lower.substr(0, 10) : ""));
  }
  return client::TimestampAt(std::chrono::milliseconds(ms + 1)) - 1;
}

std::optional<std::chrono::nanoseconds> ParseAge(std::string_view text) {
  const std::string lower = absl::AsciiStrToLower(absl::StripAsciiWhitespace(ToAbsl(text)));
  if (lower == "now") return std::chrono::nanoseconds(0);
  absl::string_view rest = lower;
  if (!absl::ConsumeSuffix(&rest, "ago")) return std::nullopt;
  const auto age = config::ParseDuration(FromAbsl(rest));
  return age.ok() ? std::optional<std::chrono::nanoseconds>(*age) : std::nullopt;
}

bool LooksLikeUnixTime(std::string_view text) {
  return (text.size() == 10 || text.size() == 13) && std::ranges::all_of(text, absl::ascii_isdigit);
}

absl::TimeZone LocalZone() {
  // With this name, abseil asks the C library.
  absl::TimeZone zone;
  return absl::LoadTimeZone("libc:localtime", &zone) ? zone : absl::LocalTimeZone();
}

std::string TimestampText(uint64_t timestamp) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%E3S UTC",
                          absl::FromUnixMillis(client::UnixTimeOf(timestamp).count()),
                          absl::UTCTimeZone());
}

}  // namespace flotilla::toolkit
