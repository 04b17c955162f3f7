// The casts to DATE, DATETIME and TIMESTAMP, and to TIME.
#include <fmt/format.h>

#include "store/tidb/expr/casts.h"
#include "store/tidb/value/calendar.h"
#include "store/tidb/value/json_text.h"
#include "store/tidb/value/json_view.h"
#include "store/tidb/value/number_text.h"
#include "store/tidb/value/time_text.h"

namespace flotilla::store::tidb {
namespace {

bool HoldsTime(JsonView view) {
  return view.type() == JsonType::kDate || view.type() == JsonType::kDatetime ||
         view.type() == JsonType::kTimestamp;
}

// TiDB removes a second pair of quotes from a string that has one.
std::string TextOf(Call& call, JsonView view) {
  if (std::optional<std::string> text = UnquoteJson(view.AsString())) return *std::move(text);
  call.context().Fail({SqlError::kOther, "Invalid escape sequence in a JSON string"});
  return "";
}

// An invalid value becomes null. Other errors fail the statement.
std::optional<Time> Reported(Call& call, TimeOrError result) {
  if (const Time* time = std::get_if<Time>(&result)) return *time;
  auto& error = std::get<SqlError>(result);
  if (error.code == SqlError::kWrongValue) {
    call.context().OnInvalidTime(std::move(error));
  } else {
    call.context().Fail(std::move(error));
  }
  return std::nullopt;
}

// Gives a time the cast's type and precision.
std::optional<Time> Retyped(Call& call, Time time) {
  std::optional<Time> typed = Time(time.fields(), call.type().code, time.precision());
  if (typed->code() != time.code()) {
    typed = Reported(call, Validated(*typed, call.context().settings()));
    if (!typed.has_value()) return std::nullopt;
  }
  const TimeOrError rounded = RoundTime(*typed, call.type().scale, call.context().zone());
  if (const Time* valid = std::get_if<Time>(&rounded)) return *valid;
  call.context().Fail(std::get<SqlError>(rounded));
  return std::nullopt;
}

struct ToTime {
  // TiDB leaves the clock in a DATE that it makes of a duration, and compares it.
  struct WithClock {
    std::optional<Time> time;
  };

  static std::optional<Time> From(Call& call, int64_t number) {
    const Type& type = call.type();
    if (call.TypeOf(0).code == TypeCode::kYear) {
      return Time({.year = static_cast<int>(number)},
                  number == 0 ? TypeCode::kDate : TypeCode::kDatetime, 0);
    }
    if (number == 0) return Time({}, type.code, 0);
    const Context::Settings& settings = call.context().settings();
    const std::optional<Time> time = Reported(call, TimeOfNumber(number, settings));
    if (!time.has_value()) return std::nullopt;
    return Reported(call, Validated(Time(time->fields(), type.code, type.scale), settings));
  }

  static std::optional<Time> From(Call& call, double value) {
    const std::string digits = FormatReal(value);
    return digits == "0" ? Time() : FromDigits(call, digits);
  }

  static std::optional<Time> From(Call& call, const Decimal& value) {
    return FromDigits(call, value.ToExactString());
  }

  static std::optional<Time> From(Call& call, std::string_view text) {
    return Reported(call, ParseTime(call.context(), text, call.type().code, call.type().scale));
  }

  static std::optional<Time> From(Call& call, Time time) { return Retyped(call, time); }

  static WithClock From(Call& call, Duration duration) {
    return {Retyped(call, TodayAt(duration, call.context().settings()))};
  }

  static WithClock From(Call& call, Json json) {
    const JsonView view(json);
    const TypeCode code = call.type().code;
    if (HoldsTime(view)) return {Fit(call, Time(view.AsTime().fields(), code, 0))};
    if (view.type() == JsonType::kDuration) return From(call, view.AsDuration());
    if (view.type() == JsonType::kString) return {Fit(call, From(call, TextOf(call, view)))};
    const std::string_view name = code == TypeCode::kDate        ? "date"
                                  : code == TypeCode::kTimestamp ? "timestamp"
                                                                 : "datetime";
    call.context().OnTruncation(SqlError::Truncated(name, ToString(json)));
    return {};
  }

  static std::optional<Time> Fit(Call& call, std::optional<Time> time) {
    return time.has_value() && call.type().code == TypeCode::kDate ? WithoutClock(*time) : time;
  }
  static std::optional<Time> Fit(Call&, WithClock result) { return result.time; }

  static std::optional<Time> FromDigits(Call& call, std::string_view digits) {
    return Reported(call,
                    ParseNumericTime(call.context(), digits, call.type().code, call.type().scale));
  }
};

struct ToDuration {
  static std::optional<Duration> From(Call& call, int64_t number) {
    constexpr int64_t kLargest = kMaxHours * 10'000 + 59'59;
    constexpr int64_t kFirstDatetime = 1'00'00'00'00'00;
    if (number >= kFirstDatetime) {
      // Whatever the flags are, the date may not have zeros.
      const TimeOrError time = TimeOfNumber(number, {});
      if (const Time* valid = std::get_if<Time>(&time)) return ClockOf(*valid);
    }
    if (number > kLargest || number < -kLargest) {
      const SqlError error = SqlError::OutOfRange("Duration", fmt::to_string(number));
      call.context().OnOverflow(error, error);
      return std::nullopt;
    }
    const int64_t size = std::abs(number);
    const DurationParts parts = {number < 0, size / 10'000, size / 100 % 100, size % 100};
    if (parts.minutes < 60 && parts.seconds < 60) return DurationOf(parts, call.type().scale);
    call.context().OnTruncation(SqlError::Truncated("time", fmt::to_string(size)));
    return std::nullopt;
  }

  static std::optional<Duration> From(Call& call, double value) {
    return FromDigits(call, FormatReal(value));
  }

  static std::optional<Duration> From(Call& call, const Decimal& value) {
    return FromDigits(call, value.ToExactString());
  }

  static std::optional<Duration> From(Call& call, std::string_view text) {
    return Parsed(call, text).value;
  }

  static Duration From(Call& call, Time time) { return From(call, ClockOf(time)); }

  static Duration From(Call& call, Duration duration) {
    return RoundDuration(duration, call.type().scale);
  }

  static std::optional<Duration> From(Call& call, Json json) {
    const JsonView view(json);
    if (HoldsTime(view)) return From(call, view.AsTime());
    if (view.type() == JsonType::kDuration) return view.AsDuration();
    if (view.type() == JsonType::kString) {
      return Parsed(call, TextOf(call, view)).value.value_or(Duration());
    }
    call.context().OnTruncation(SqlError::Truncated("TIME", ToString(json)));
    return std::nullopt;
  }

  // Each conversion rounds in its own way, or not at all.
  static std::optional<Duration> Fit(Call&, std::optional<Duration> duration) { return duration; }

  static ParsedDuration Parsed(Call& call, std::string_view text) {
    const ParsedDuration parsed = ParseDuration(call.context(), text, call.type().scale);
    if (!parsed.is_exact) call.context().OnTruncation(SqlError::Truncated("time", text));
    return parsed;
  }

  // Unlike a string, a number that is too large becomes null.
  static std::optional<Duration> FromDigits(Call& call, std::string_view digits) {
    const ParsedDuration parsed = Parsed(call, digits);
    return parsed.is_exact ? parsed.value : std::nullopt;
  }
};

}  // namespace

void AddTimeCasts(FunctionTable& table) {
  AddCastsTo<ToTime>(table);
  AddCastsTo<ToDuration>(table);
}

}  // namespace flotilla::store::tidb
