// DATE_ADD and DATE_SUB. A signature names the kinds of the date and the interval, and the third
// argument the unit. Strings and numbers give a string, and the other kinds keep theirs.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "absl/time/civil_time.h"
#include "store/tidb/expr/function.h"
#include "store/tidb/value/calendar.h"
#include "store/tidb/value/interval.h"
#include "store/tidb/value/number_text.h"
#include "store/tidb/value/time_text.h"

namespace flotilla::store::tidb {
namespace {

using Text = std::string_view;

constexpr int kFieldOverflow = 1441;
constexpr int64_t kMillion = 1'000'000;
constexpr int64_t kMaxDurationSeconds = (kMaxHours + 1) * 3600 - 1;
// An interval beyond these leaves the calendar from any date.
constexpr int64_t kMaxMonths = int64_t{12} * 20'000;
constexpr int64_t kMaxMicroseconds = kMaxMonths * 31 * 86'400 * kMillion;
// The last number that is a date without a clock.
constexpr int64_t kLastDate = 99'991'231;

std::nullopt_t Invalid(Call& call, SqlError error) {
  call.context().OnInvalidTime(std::move(error));
  return std::nullopt;
}

std::nullopt_t Overflow(Call& call, Text type) {
  return Invalid(call, {kFieldOverflow, fmt::format("Datetime function: {} field overflow", type)});
}

// Null: the request has failed.
const IntervalUnit* UnitOf(Call& call, Text name) {
  const IntervalUnit*& unit = call.State<const IntervalUnit*>();
  if (unit == nullptr || unit->name != name) unit = IntervalUnit::Find(name);
  if (unit == nullptr) {
    call.context().Fail({SqlError::kOther, fmt::format("invalid time unit '{:.64}'", name)});
  }
  return unit;
}

template <typename T>
Interval IntervalOf(Call& call, const T& value, const IntervalUnit& unit) {
  const Type& type = call.TypeOf(1);
  if constexpr (std::is_same_v<T, int64_t>) {
    return ParseInterval(fmt::to_string(Widen(value, type.is_unsigned())), unit);
  } else if constexpr (std::is_same_v<T, double>) {
    const int scale = std::min(type.scale, Decimal::kMaxScale + 1);
    return ParseInterval(scale < 0 ? FormatReal(value) : fmt::format("{:.{}f}", value, scale),
                         unit);
  } else {
    return ParseInterval(IntervalText(call.context(), value, unit), unit);
  }
}

std::optional<Time> Valid(Call& call, TimeOrError time) {
  if (auto* const error = std::get_if<SqlError>(&time)) return Invalid(call, std::move(*error));
  return std::get<Time>(time);
}

std::optional<Time> DateOfNumber(Call& call, int64_t number, int microseconds) {
  const std::optional<Time> time = Valid(call, TimeOfNumber(number, call.context().settings()));
  if (!time.has_value()) return std::nullopt;
  Time::Fields fields = time->fields();
  if (number <= kLastDate) return Time(fields, TypeCode::kDate, 0);
  fields.microsecond = microseconds;
  return Time(fields, TypeCode::kDatetime, 0);
}

std::optional<Time> DateOf(Call& call, int64_t number) { return DateOfNumber(call, number, 0); }

std::optional<Time> DateOf(Call& call, double number) {
  if (!(std::fabs(number) < 1e18)) return Invalid(call, IncorrectValue("time", QuoteReal(number)));
  const double whole = std::trunc(number);
  return DateOfNumber(call, static_cast<int64_t>(whole),
                      static_cast<int>(std::fabs(number - whole) * kMillion));
}

std::optional<Time> DateOf(Call& call, const Decimal& number) {
  const std::optional<Int128> whole = number.IntegerPart();
  if (!whole.has_value() || *whole != static_cast<int64_t>(*whole)) {
    call.context().Fail(SqlError::OutOfRange("BIGINT", ToString(number)));
    return std::nullopt;
  }
  const Decimal in_microseconds = Multiply(number, Decimal::FromInt(kMillion)).value;
  return DateOfNumber(call, static_cast<int64_t>(*whole),
                      static_cast<int>(in_microseconds.IntegerPart().value_or(0) % kMillion));
}

std::optional<Time> DateOf(Call& call, Text text) {
  const TypeCode code = LooksLikeDate(text) ? TypeCode::kDate : TypeCode::kDatetime;
  const std::optional<Time> time =
      Valid(call, ParseTime(call.context(), text, code, kMaxPrecision));
  if (!time.has_value()) return std::nullopt;
  // TiDB's default sql_mode refuses zero parts in a string, but not in a number.
  const Time::Fields fields = time->fields();
  if (fields.year != 0 && fields.month != 0 && fields.day != 0) return time;
  return Invalid(call, IncorrectValue("datetime", ToString(*time)));
}

// As in TiDB, a bad interval or an invalid date is reported, and then used as well as possible.
std::optional<Time> Shift(Call& call, Time time, int sign, const Interval& interval,
                          const IntervalUnit& unit) {
  if (interval.error.has_value()) Invalid(call, *interval.error);
  const Time::Fields from = time.fields();
  absl::CivilSecond at(from.year, from.month, from.day, from.hour, from.minute, from.second);
  if (at.month() != from.month || at.day() != from.day) Invalid(call, IncorrectFields(from));
  const Int128 months = interval.months * sign;
  const Int128 micros = interval.microseconds * sign + from.microsecond;
  if (std::max(months, -months) > kMaxMonths || std::max(micros, -micros) > kMaxMicroseconds) {
    return Overflow(call, "datetime");
  }
  const auto rest = static_cast<int>((micros % kMillion + kMillion) % kMillion);
  at += static_cast<int64_t>((micros - rest) / kMillion);
  const absl::CivilMonth month = absl::CivilMonth(at) + static_cast<int64_t>(months);
  if (month.year() < 0 || month.year() > kMaxYear) return Overflow(call, "datetime");
  Time::Fields to{0, 0, 0, at.hour(), at.minute(), at.second(), rest};
  if (month.year() > 0) {
    to.year = static_cast<int>(month.year());
    to.month = month.month();
    to.day = std::min(at.day(), (absl::CivilDay(month + 1) - 1).day());
  }
  const bool is_date = time.code() == TypeCode::kDate && !unit.has_clock();
  return Time(to, is_date ? TypeCode::kDate : TypeCode::kDatetime, PrecisionOf(call.type().scale));
}

template <int kSign, typename Amount>
std::optional<Time> ShiftTime(Call& call, Time time, const Amount& amount, Text name) {
  const IntervalUnit* const unit = UnitOf(call, name);
  if (unit == nullptr) return std::nullopt;
  return Shift(call, time, kSign, IntervalOf(call, amount, *unit), *unit);
}

template <int kSign, typename Amount>
std::optional<Time> ShiftToday(Call& call, Duration clock, const Amount& amount, Text name) {
  return ShiftTime<kSign>(call, TodayAt(clock, call.context().settings()), amount, name);
}

template <int kSign, typename Source, typename Amount>
std::optional<std::string> ShiftAsText(Call& call, const Source& source, const Amount& amount,
                                       Text name) {
  std::optional<Time> time = DateOf(call, source);
  if (time.has_value()) time = ShiftTime<kSign>(call, *time, amount, name);
  if (!time.has_value()) return std::nullopt;
  const Time::Fields fields = time->fields();
  return ToString(Time(fields, time->code(), fields.microsecond == 0 ? 0 : kMaxPrecision));
}

// TiDB limits the interval and not the sum. Its limit for microseconds is a thousandth of TIME's.
template <int kSign, typename Amount>
std::optional<Duration> ShiftDuration(Call& call, Duration from, const Amount& amount, Text name) {
  const IntervalUnit* const unit = UnitOf(call, name);
  if (unit == nullptr) return std::nullopt;
  const Interval interval = IntervalOf(call, amount, *unit);
  int64_t limit =
      kMaxDurationSeconds * (unit->first == IntervalUnit::kMicrosecond ? 1000 : kMillion);
  if (unit->name == "SECOND") limit += kMillion - 1;
  if (interval.months != 0 || std::max(interval.microseconds, -interval.microseconds) > limit) {
    return Overflow(call, "time");
  }
  if (interval.error.has_value()) return Invalid(call, *interval.error);
  const Int128 sum = from.nanoseconds + interval.microseconds * 1000 * kSign;
  if (sum != static_cast<int64_t>(sum)) return Overflow(call, "time");
  return Duration{static_cast<int64_t>(sum), PrecisionOf(call.type().scale)};
}

template <int kSign, typename Amount>
void AddShifts(FunctionTable& table) {
  const std::string prefix = kSign > 0 ? "AddDate" : "SubDate";
  const std::string kind = NameOf(kKindOf<Amount>);
  table.Add(prefix + "String" + kind, PerRow<ShiftAsText<kSign, Text, Amount>>());
  table.Add(prefix + "Int" + kind, PerRow<ShiftAsText<kSign, int64_t, Amount>>());
  table.Add(prefix + "Real" + kind, PerRow<ShiftAsText<kSign, double, Amount>>());
  table.Add(prefix + "Decimal" + kind, PerRow<ShiftAsText<kSign, Decimal, Amount>>());
  table.Add(prefix + "Datetime" + kind, PerRow<ShiftTime<kSign, Amount>>());
  table.Add(prefix + "Duration" + kind, PerRow<ShiftDuration<kSign, Amount>>());
  table.Add(prefix + "Duration" + kind + "Datetime", PerRow<ShiftToday<kSign, Amount>>());
}

template <typename... Amounts>
void AddShiftsBy(FunctionTable& table) {
  (AddShifts<1, Amounts>(table), ...);
  (AddShifts<-1, Amounts>(table), ...);
}

}  // namespace

void AddDateArithmetic(FunctionTable& table) { AddShiftsBy<Text, int64_t, double, Decimal>(table); }

}  // namespace flotilla::store::tidb
