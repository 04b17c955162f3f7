// Arithmetic on dates and durations: validity, rounding, day and week numbers, and the decimal
// numbers such as 20240229 that stand for them.
#ifndef FLOTILLA_STORE_TIDB_VALUE_CALENDAR_H_
#define FLOTILLA_STORE_TIDB_VALUE_CALENDAR_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>

#include "absl/time/time.h"
#include "store/tidb/value/context.h"
#include "store/tidb/value/decimal.h"
#include "store/tidb/value/time.h"

namespace flotilla::store::tidb {

inline constexpr int kMaxYear = 9999;
// TIME ends at 838:59:59.
inline constexpr int kMaxHours = 838;

// The caller decides whether the error ends the statement.
using TimeOrError = std::variant<Time, SqlError>;

// "Incorrect TYPE value: 'VALUE'"
SqlError IncorrectValue(std::string_view type, std::string_view value);
// The error for fields that name no instant.
SqlError IncorrectFields(const Time::Fields& fields);

// A type's scale as a precision from 0 to 6.
int PrecisionOf(int64_t scale);
// 70 to 99 are in the 20th century, 0 to 69 in the 21st, and other years stay.
int WithCentury(int year);
// Time can hold these fields, whether or not they are valid.
bool FitsTime(const Time::Fields& fields);
// The time if its type allows it, for a TIMESTAMP in the zone of `settings`.
TimeOrError Validated(Time time, const Context::Settings& settings);

// None: the date does not exist, or the zone skips that time. Microseconds are ignored.
std::optional<absl::Time> InstantOf(const Time::Fields& fields, absl::TimeZone zone);
Time::Fields FieldsAt(absl::Time instant, absl::TimeZone zone);

// Keeps type and precision.
Time WithoutClock(Time time);
// As TO_DAYS counts: 0000-01-01 is 1, and year 0 has 365 days. REQUIRES: the month is not 0.
int64_t DayNumberOf(const Time::Fields& date);
struct Week {
  int year = 0;
  int number = 0;
};
// `mode` is that of WEEK.
Week WeekOf(const Time::Fields& date, int64_t mode);
// The zero date for year 0 and for numbers far beyond year 9999.
Time DateOfDayNumber(int64_t number);

// Halves round up. It fails if that would change an invalid date.
TimeOrError RoundTime(Time time, int precision, absl::TimeZone zone);
// Halves round towards positive infinity.
Duration RoundDuration(Duration duration, int precision);

struct DurationParts {
  bool is_negative = false;
  int64_t hours = 0;
  int64_t minutes = 0;
  int64_t seconds = 0;
  int64_t microseconds = 0;
};
DurationParts PartsOf(Duration duration);
// REQUIRES: it has less than a million hours.
Duration DurationOf(const DurationParts& parts, int precision);
// The time since midnight.
Duration ClockOf(Time time);
// The DATETIME that is so long after the last midnight before `settings.now`.
Time TodayAt(Duration duration, const Context::Settings& settings);

// YYYYMMDD, YYYYMMDDHHMMSS.FFFFFF or HHMMSS.FFFFFF, with the value's precision.
Decimal NumberOf(Time time);
Decimal NumberOf(Duration duration);
// The valid DATETIME for [YY]YYMMDD[HHMMSS].
TimeOrError TimeOfNumber(int64_t number, const Context::Settings& settings);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_CALENDAR_H_
