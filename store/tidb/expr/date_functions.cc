// The functions of dates and durations. TiDB sends neither sql_mode nor default_week_format, so
// zero dates are valid, and WEEK without a mode uses 0.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>

#include "absl/time/civil_time.h"
#include "common/base/utf8.h"
#include "store/tidb/expr/casts.h"
#include "store/tidb/expr/function.h"
#include "store/tidb/value/calendar.h"
#include "store/tidb/value/number_text.h"
#include "store/tidb/value/time_text.h"

namespace flotilla::store::tidb {
namespace {

constexpr int kIsoWeekMode = 3;
constexpr std::array<std::string_view, 12> kMonthNames = {
    "January", "February", "March",     "April",   "May",      "June",
    "July",    "August",   "September", "October", "November", "December"};
constexpr std::array<std::string_view, 7> kDayNames = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                                       "Thursday", "Friday", "Saturday"};

void OnInvalid(Call& call, Time time) {
  call.context().OnInvalidTime(IncorrectValue("datetime", ToString(time)));
}

// The fields of a date that has a place in the calendar. Others are reported.
std::optional<Time::Fields> DayOf(Call& call, Time time) {
  const Time::Fields fields = time.fields();
  if (fields.month != 0 && fields.month <= 12 && fields.day != 0) return fields;
  OnInvalid(call, time);
  return std::nullopt;
}

// 0 is Sunday.
int WeekdayOf(const Time::Fields& date) {
  const absl::Weekday day = absl::GetWeekday(absl::CivilDay(date.year, date.month, date.day));
  return (static_cast<int>(day) + 1) % 7;
}

int64_t YearDayOf(const Time::Fields& date) {
  return DayNumberOf(date) - DayNumberOf({.year = date.year, .month = 1, .day = 1}) + 1;
}

template <int Time::Fields::*kField>
int FieldOfTime(Call&, Time time) {
  return time.fields().*kField;
}

// In TiDB an error within the argument makes these functions null, for that row alone.
template <int64_t DurationParts::*kPart>
void PartOfDuration(Call& call, Rows rows, Column& result) {
  Context& context = call.context();
  const Column& durations = call.Evaluate(0, rows);
  if (!context.failed()) {
    for (const uint32_t row : rows) {
      if (!durations.IsNull(row)) result.Set(row, PartsOf(durations.At<Duration>(row)).*kPart);
    }
  } else if (context.Forgive() && rows.size() > 1) {
    for (size_t i = 0; i < rows.size() && !context.failed(); ++i) {
      PartOfDuration<kPart>(call, rows.subspan(i, 1), result);
    }
  }
}

int64_t TimeToSec(Call&, Duration duration) { return duration.nanoseconds / 1'000'000'000; }

Time Date(Call&, Time time) { return WithoutClock(Time(time.fields(), TypeCode::kDate, 0)); }

std::optional<std::string_view> MonthName(Call& call, Time time) {
  const int month = time.fields().month;
  if (month > 12) OnInvalid(call, time);
  return month == 0 || month > 12 ? std::nullopt : std::optional(kMonthNames[month - 1]);
}

std::optional<int> DayOfWeek(Call& call, Time time) {
  const std::optional<Time::Fields> date = DayOf(call, time);
  return date.has_value() ? std::optional(WeekdayOf(*date) + 1) : std::nullopt;
}

std::optional<int64_t> DayOfYear(Call& call, Time time) {
  const std::optional<Time::Fields> date = DayOf(call, time);
  return date.has_value() ? std::optional(YearDayOf(*date)) : std::nullopt;
}

std::optional<int> WeekWithMode(Call& call, Time time, std::optional<int64_t> mode) {
  const std::optional<Time::Fields> date = DayOf(call, time);
  if (!date.has_value() || !mode.has_value()) return std::nullopt;
  return WeekOf(*date, *mode).number;
}

template <int kMode>
std::optional<int> WeekInMode(Call& call, Time time) {
  return WeekWithMode(call, time, kMode);
}

std::optional<int64_t> DateDiff(Call& call, Time a, Time b) {
  const std::optional<Time::Fields> end = DayOf(call, a);
  const std::optional<Time::Fields> start = DayOf(call, b);
  if (!end.has_value() || !start.has_value()) return std::nullopt;
  return DayNumberOf(*end) - DayNumberOf(*start);
}

std::optional<Time> FromDays(Call&, int64_t number) {
  const Time date = DateOfDayNumber(number);
  return date.fields().year > kMaxYear ? std::nullopt : std::optional(date);
}

std::optional<Time> MakeDate(Call& call, int64_t year, int64_t day) {
  if (year < 0 || year > kMaxYear || day <= 0 || day > INT32_MAX) return std::nullopt;
  const int64_t new_year =
      DayNumberOf({.year = WithCentury(static_cast<int>(year)), .month = 1, .day = 1});
  const std::optional<Time> date = FromDays(call, new_year + day - 1);
  return date.has_value() && date->is_zero() ? std::nullopt : date;
}

std::optional<Duration> MakeTime(Call& call, int64_t hour_bits, int64_t minute, double second) {
  if (minute < 0 || minute >= 60 || second < 0 || second >= 60) return std::nullopt;
  const Int128 hour = Widen(hour_bits, call.TypeOf(0).is_unsigned());
  const Int128 size = hour < 0 ? -hour : hour;
  if (size > kMaxHours || (size == kMaxHours && minute == 59 && second > 59)) {
    return DurationOf({hour < 0, kMaxHours, 59, 59}, call.type().scale);
  }
  // TiDB rounds the shortest digits of the second, and fails if it writes them with an exponent.
  const std::string text = fmt::format("{:02}:{:02}:{}", hour_bits, minute, QuoteReal(second));
  const ParsedDuration parsed = ParseDuration(call.context(), text, call.type().scale);
  if (!parsed.is_exact) call.context().Fail(SqlError::Truncated("time", text));
  return parsed.value;
}

Time SysDateWithPrecision(Call& call, int64_t scale) {
  const int precision = PrecisionOf(scale);
  absl::Duration unit = absl::Seconds(1);
  for (int i = 0; i < precision; ++i) unit /= 10;
  const absl::Duration now = call.context().settings().now - absl::UnixEpoch();
  const absl::Time rounded = absl::UnixEpoch() + absl::Floor(now + unit / 2, unit);
  return Time(FieldsAt(rounded, call.context().zone()), TypeCode::kDatetime, precision);
}

Time SysDate(Call& call) { return SysDateWithPrecision(call, 0); }

struct PaddedNumber {
  int64_t value = 0;
  int width = 0;
};

PaddedNumber YearOfWeek(const Time::Fields& date, int mode) {
  const int year = WeekOf(date, mode).year;
  // The year before 0 is an unsigned -1 in MySQL.
  return {year < 0 ? int64_t{UINT32_MAX} : year, 4};
}

// For the specifiers of DATE_FORMAT that stand for one number.
std::optional<PaddedNumber> NumberFor(char specifier, const Time::Fields& f) {
  const int hour_of_12 = (f.hour + 11) % 12 + 1;
  // clang-format off
  switch (specifier) {
    case 'Y': return {{f.year, 4}};
    case 'y': return {{f.year % (f.year > kMaxYear ? 1000 : 100), f.year > kMaxYear ? 3 : 2}};
    case 'm': return {{f.month, 2}};
    case 'c': return {{f.month, 1}};
    case 'd': return {{f.day, 2}};
    case 'e': return {{f.day, 1}};
    case 'j': return {{YearDayOf(f), 3}};
    case 'w': return {{WeekdayOf(f), 1}};
    case 'H': return {{f.hour, 2}};
    case 'k': return {{f.hour, 1}};
    case 'h': case 'I': return {{hour_of_12, 2}};
    case 'l': return {{hour_of_12, 1}};
    case 'i': return {{f.minute, 2}};
    case 's': case 'S': return {{f.second, 2}};
    case 'f': return {{f.microsecond, 6}};
    case 'U': return {{WeekOf(f, 0).number, 2}};
    case 'u': return {{WeekOf(f, 1).number, 2}};
    case 'V': return {{WeekOf(f, 2).number, 2}};
    case 'v': return {{WeekOf(f, kIsoWeekMode).number, 2}};
    case 'X': return YearOfWeek(f, 2);
    case 'x': return YearOfWeek(f, kIsoWeekMode);
    default: return std::nullopt;
  }
  // clang-format on
}

std::string_view OrdinalSuffixOf(int day) {
  constexpr std::string_view kSuffixes[] = {"th", "st", "nd", "rd"};
  return kSuffixes[day / 10 != 1 && day % 10 <= 3 ? day % 10 : 0];
}

void AppendFormatted(const Time::Fields& f, std::string_view format, size_t limit,
                     std::string& out);

// False: it is no specifier.
bool AppendField(const Time::Fields& f, char specifier, std::string& out) {
  if (const std::optional<PaddedNumber> number = NumberFor(specifier, f)) {
    fmt::format_to(std::back_inserter(out), "{:0{}}", number->value, number->width);
  } else if (specifier == 'M' || specifier == 'b') {
    out += kMonthNames[f.month - 1].substr(0, specifier == 'b' ? 3 : std::string_view::npos);
  } else if (specifier == 'W' || specifier == 'a') {
    out += kDayNames[WeekdayOf(f)].substr(0, specifier == 'a' ? 3 : std::string_view::npos);
  } else if (specifier == 'D') {
    out.append(fmt::to_string(f.day)).append(OrdinalSuffixOf(f.day));
  } else if (specifier == 'p') {
    out += f.hour % 24 < 12 ? "AM" : "PM";
  } else if (specifier == 'r' || specifier == 'T') {
    AppendFormatted(f, specifier == 'r' ? "%h:%i:%s %p" : "%H:%i:%s", SIZE_MAX, out);
  } else {
    return false;
  }
  return true;
}

// Stops once `out` exceeds the limit. Bytes that are not UTF-8 become replacement characters.
void AppendFormatted(const Time::Fields& f, std::string_view format, size_t limit,
                     std::string& out) {
  while (!format.empty() && out.size() <= limit) {
    const bool is_escaped = format.front() == '%';
    if (is_escaped) format.remove_prefix(1);
    if (format.empty()) return;
    const size_t size = Utf8Length(format);
    if (!is_escaped || !AppendField(f, format.front(), out)) {
      out += size == 0 ? "\ufffd" : format.substr(0, size);
    }
    format.remove_prefix(std::max<size_t>(size, 1));
  }
}

std::optional<std::string> DateFormat(Call& call, Time time, std::string_view format) {
  if (format == "0") return "0";
  // TiDB takes this for the number 0, which is null without a warning.
  if (time.precision() == 0 && time.fields().month == 0 && NumberOf(time).is_zero()) {
    return std::nullopt;
  }
  const std::optional<Time::Fields> fields = DayOf(call, time);
  if (!fields.has_value()) return std::nullopt;
  const size_t limit = call.context().settings().max_string_bytes;
  std::string text;
  AppendFormatted(*fields, format, limit, text);
  if (text.size() <= limit) return text;
  OnOversizedResult(call.context(), "date_format");
  return std::nullopt;
}

}  // namespace

void AddDateFunctions(FunctionTable& table) {
  table.Add("Year", PerRow<FieldOfTime<&Time::Fields::year>>());
  table.Add("Month", PerRow<FieldOfTime<&Time::Fields::month>>());
  table.Add("DayOfMonth", PerRow<FieldOfTime<&Time::Fields::day>>());
  table.Add("Hour", {PartOfDuration<&DurationParts::hours>, Kind::kInt, {Kind::kDuration}});
  table.Add("Minute", {PartOfDuration<&DurationParts::minutes>, Kind::kInt, {Kind::kDuration}});
  table.Add("Second", {PartOfDuration<&DurationParts::seconds>, Kind::kInt, {Kind::kDuration}});
  table.Add("MicroSecond",
            {PartOfDuration<&DurationParts::microseconds>, Kind::kInt, {Kind::kDuration}});
  table.Add("TimeToSec", PerRow<TimeToSec>());
  table.Add("Date", PerRow<Date>());
  table.Add("MonthName", PerRow<MonthName>());
  table.Add("DayOfWeek", PerRow<DayOfWeek>());
  table.Add("DayOfYear", PerRow<DayOfYear>());
  table.Add("WeekWithMode", PerRow<WeekWithMode>());
  table.Add("WeekWithoutMode", PerRow<WeekInMode<0>>());
  table.Add("WeekOfYear", PerRow<WeekInMode<kIsoWeekMode>>());
  table.Add("DateDiff", PerRow<DateDiff>());
  table.Add("FromDays", PerRow<FromDays>());
  table.Add("MakeDate", PerRow<MakeDate>());
  table.Add("MakeTime", PerRow<MakeTime>());
  table.Add("SysDateWithFsp", PerRow<SysDateWithPrecision>());
  table.Add("SysDateWithoutFsp", PerRow<SysDate>());
  table.Add("DateFormatSig", PerRow<DateFormat>());
}

}  // namespace flotilla::store::tidb
