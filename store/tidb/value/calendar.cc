#include "store/tidb/value/calendar.h"

#include <fmt/format.h>

#include <algorithm>

#include "absl/time/civil_time.h"

namespace flotilla::store::tidb {
namespace {

constexpr int64_t kMillion = 1'000'000;
constexpr absl::CivilDay kFirstDay(0, 1, 1);

// The microseconds in the last digit that a precision shows.
int UnitOf(int precision) {
  constexpr int kUnits[] = {1'000'000, 100'000, 10'000, 1000, 100, 10, 1};
  return kUnits[PrecisionOf(precision)];
}

absl::CivilSecond CivilOf(const Time::Fields& f) {
  return absl::CivilSecond(f.year, f.month, f.day, f.hour, f.minute, f.second);
}

Time::Fields FieldsOf(absl::CivilSecond civil, int64_t microsecond) {
  return {static_cast<int>(civil.year()),
          civil.month(),
          civil.day(),
          civil.hour(),
          civil.minute(),
          civil.second(),
          static_cast<int>(microsecond)};
}

std::optional<SqlError> ErrorOfDate(Time time, bool allows_zero) {
  const Time::Fields f = time.fields();
  if (f.year == 0 && f.month == 0 && f.day == 0) return std::nullopt;
  if (!allows_zero && (f.month == 0 || f.day == 0)) {
    return IncorrectValue("datetime", fmt::format("{:04}-{:02}-{:02}", f.year, f.month, f.day));
  }
  const Time last({kMaxYear, 12, 31, 23, 59, 59, 999'999}, TypeCode::kDatetime, 0);
  if (Compare(time, last) > 0) return IncorrectFields(f);
  if (f.month > 12 ||
      (f.month != 0 && f.day > 28 && absl::CivilDay(f.year, f.month, f.day).day() != f.day)) {
    return IncorrectValue("datetime", fmt::format("{}-{}-{}", f.year, f.month, f.day));
  }
  return std::nullopt;
}

// The day number on which week 1 of a year begins.
int64_t StartOfWeekOne(int year, bool begins_on_monday, bool must_be_whole) {
  const int64_t new_year = DayNumberOf({.year = year, .month = 1, .day = 1});
  // Day 1 is a Sunday.
  const int64_t days_before = ((new_year - (begins_on_monday ? 2 : 1)) % 7 + 7) % 7;
  return new_year - days_before + (days_before > (must_be_whole ? 0 : 3) ? 7 : 0);
}

Decimal WithFraction(bool is_negative, int64_t whole, int64_t microseconds, int precision) {
  precision = PrecisionOf(precision);
  if (precision == 0) return Decimal::FromInt(is_negative ? -whole : whole);
  const int unit = UnitOf(precision);
  const Int128 digits = Int128{whole} * (kMillion / unit) + microseconds / unit;
  return Decimal::FromDigits(is_negative, fmt::to_string(digits), precision).value;
}

// Adds the century and the clock to a number that lacks them. None: it is no date in any form.
std::optional<int64_t> WithAllDigits(int64_t number) {
  const bool has_clock = number > 9999'12'31;
  const int64_t date = has_clock ? number / kMillion : number;
  const int64_t digits = has_clock ? number : std::max<int64_t>(number, 0) * kMillion;
  // Midnight of the last day, or its last second if there is a clock.
  const int64_t last_clock = has_clock ? 23'59'59 : 0;
  if (date < 1'01) return std::nullopt;
  if (digits <= 69'12'31 * kMillion + last_clock) return digits + 2000'00'00 * kMillion;
  if (date < 70'01'01) return std::nullopt;
  if (digits <= 99'12'31 * kMillion + last_clock) return digits + 1900'00'00 * kMillion;
  return digits;
}

}  // namespace

SqlError IncorrectValue(std::string_view type, std::string_view value) {
  return {SqlError::kWrongValue, fmt::format("Incorrect {} value: '{:.128}'", type, value)};
}

SqlError IncorrectFields(const Time::Fields& f) {
  return IncorrectValue("time", fmt::format("{{{} {} {} {} {} {} {}}}", f.year, f.month, f.day,
                                            f.hour, f.minute, f.second, f.microsecond));
}

int PrecisionOf(int64_t scale) {
  return static_cast<int>(std::clamp<int64_t>(scale, 0, kMaxPrecision));
}

int WithCentury(int year) { return year < 70 ? year + 2000 : year < 100 ? year + 1900 : year; }

bool FitsTime(const Time::Fields& f) {
  return f.year < 1 << 14 && f.month < 16 && f.day < 32 && f.hour < 32 && f.minute < 64 &&
         f.second < 64;
}

TimeOrError Validated(Time time, const Context::Settings& settings) {
  const Time::Fields f = time.fields();
  if (time.code() == TypeCode::kTimestamp) {
    if (time.is_zero()) return time;
    const int64_t seconds =
        absl::ToUnixSeconds(InstantOf(f, settings.zone).value_or(absl::UnixEpoch()));
    if (seconds < 1 || seconds > INT32_MAX) return IncorrectFields(f);
    return time;
  }
  if (auto error = ErrorOfDate(time, (settings.flags & Context::kAllowsZeroInDate) != 0)) {
    return *std::move(error);
  }
  for (const auto& [value, limit] : {std::pair(f.hour, 24), {f.minute, 60}, {f.second, 60}}) {
    if (value >= limit) return IncorrectValue("time", fmt::to_string(value));
  }
  return time;
}

std::optional<absl::Time> InstantOf(const Time::Fields& f, absl::TimeZone zone) {
  const absl::CivilSecond civil = CivilOf(f);
  if (civil.month() != f.month || civil.day() != f.day || civil.hour() != f.hour ||
      civil.minute() != f.minute || civil.second() != f.second) {
    return std::nullopt;
  }
  const absl::TimeZone::TimeInfo info = zone.At(civil);
  if (info.kind == absl::TimeZone::TimeInfo::SKIPPED) return std::nullopt;
  // Of an hour that occurs twice, this takes the same as Time::Convert.
  return absl::FromCivil(civil, absl::UTCTimeZone()) >= info.trans ? info.post : info.pre;
}

Time::Fields FieldsAt(absl::Time instant, absl::TimeZone zone) {
  const absl::TimeZone::CivilInfo info = zone.At(instant);
  return FieldsOf(info.cs, absl::ToInt64Microseconds(info.subsecond));
}

Time WithoutClock(Time time) {
  const Time::Fields f = time.fields();
  return Time({.year = f.year, .month = f.month, .day = f.day}, time.code(), time.precision());
}

int64_t DayNumberOf(const Time::Fields& date) {
  // Abseil's year 0 is a leap year.
  const bool is_before_leap_day = date.year < 0 || (date.year == 0 && date.month <= 2);
  return absl::CivilDay(date.year, date.month, date.day) - kFirstDay + (is_before_leap_day ? 1 : 0);
}

Week WeekOf(const Time::Fields& date, int64_t mode) {
  const bool begins_on_monday = (mode & 1) != 0;
  const bool spans_years = (mode & 2) != 0;
  const bool must_be_whole = ((mode & 4) != 0) == begins_on_monday;
  const auto start = [&](int year) {
    return StartOfWeekOne(year, begins_on_monday, must_be_whole);
  };
  const int64_t day = DayNumberOf(date);
  int year = date.year;
  if (day < start(year)) {
    if (!spans_years) return {year, 0};
    --year;
  } else if (spans_years && day >= start(year + 1)) {
    ++year;
  }
  return {year, static_cast<int>((day - start(year)) / 7 + 1)};
}

Time DateOfDayNumber(int64_t number) {
  if (number <= 365 || number >= 3'652'500) return Time({}, TypeCode::kDate, 0);
  return Time(FieldsOf(kFirstDay + number, 0), TypeCode::kDate, 0);
}

TimeOrError RoundTime(Time time, int precision, absl::TimeZone zone) {
  precision = PrecisionOf(precision);
  if (time.code() == TypeCode::kDate || time.is_zero() || precision == time.precision()) {
    return time;
  }
  Time::Fields f = time.fields();
  const int unit = UnitOf(precision);
  f.microsecond = (f.microsecond + unit / 2) / unit * unit;
  if (f.microsecond < kMillion) return Time(f, time.code(), precision);
  if (const std::optional<absl::Time> instant = InstantOf(f, zone)) {
    return Time(FieldsAt(*instant + absl::Seconds(1), zone), time.code(), precision);
  }
  const int seconds = f.hour * 3600 + f.minute * 60 + f.second + 1;
  if (seconds >= 24 * 3600) return IncorrectValue("time", ToString(time));
  return Time({f.year, f.month, f.day, seconds / 3600, seconds / 60 % 60, seconds % 60, 0},
              time.code(), precision);
}

Duration RoundDuration(Duration duration, int precision) {
  precision = PrecisionOf(precision);
  if (precision == duration.precision) return duration;
  const int64_t unit = UnitOf(precision) * int64_t{1000};
  const int64_t raised =
      std::clamp(duration.nanoseconds, INT64_MIN + unit, INT64_MAX - unit) + unit / 2;
  return {raised - (raised % unit + unit) % unit, precision};
}

DurationParts PartsOf(Duration duration) {
  const int64_t microseconds = std::abs(duration.nanoseconds / 1000);
  const int64_t seconds = microseconds / kMillion;
  return {duration.nanoseconds < 0, seconds / 3600, seconds / 60 % 60, seconds % 60,
          microseconds % kMillion};
}

Duration DurationOf(const DurationParts& parts, int precision) {
  const int64_t seconds = parts.hours * 3600 + parts.minutes * 60 + parts.seconds;
  const int64_t nanoseconds = (seconds * kMillion + parts.microseconds) * 1000;
  return {parts.is_negative ? -nanoseconds : nanoseconds, PrecisionOf(precision)};
}

Duration ClockOf(Time time) {
  const Time::Fields f = time.fields();
  return DurationOf({false, f.hour, f.minute, f.second, f.microsecond},
                    time.is_zero() ? 0 : time.precision());
}

Time TodayAt(Duration duration, const Context::Settings& settings) {
  const absl::TimeZone utc = absl::UTCTimeZone();
  const absl::Time midnight = absl::FromCivil(absl::ToCivilDay(settings.now, settings.zone), utc);
  return Time(FieldsAt(midnight + absl::Nanoseconds(duration.nanoseconds), utc),
              TypeCode::kDatetime, duration.precision);
}

Decimal NumberOf(Time time) {
  if (time.is_zero()) return {};
  const Time::Fields f = time.fields();
  const int64_t date = f.year * 10'000 + f.month * 100 + f.day;
  if (time.code() == TypeCode::kDate) return Decimal::FromInt(date);
  const int64_t clock = f.hour * 10'000 + f.minute * 100 + f.second;
  return WithFraction(false, date * kMillion + clock, f.microsecond, time.precision());
}

Decimal NumberOf(Duration duration) {
  const DurationParts p = PartsOf(duration);
  return WithFraction(p.is_negative, p.hours * 10'000 + p.minutes * 100 + p.seconds, p.microseconds,
                      duration.precision);
}

TimeOrError TimeOfNumber(int64_t number, const Context::Settings& settings) {
  if (number == 0) return Time();
  if (const std::optional<int64_t> digits = WithAllDigits(number)) {
    const auto pair_at = [&](int64_t unit) { return static_cast<int>(*digits / unit % 100); };
    const Time::Fields fields = {static_cast<int>(*digits / (10'000 * kMillion)),
                                 pair_at(100 * kMillion),
                                 pair_at(kMillion),
                                 pair_at(10'000),
                                 pair_at(100),
                                 pair_at(1)};
    if (FitsTime(fields)) return Validated(Time(fields, TypeCode::kDatetime, 0), settings);
  }
  return IncorrectValue("time", fmt::to_string(number));
}

}  // namespace flotilla::store::tidb
