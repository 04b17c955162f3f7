// The casts to integers, doubles and decimals.
#include "store/tidb/expr/casts.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "store/tidb/value/calendar.h"
#include "store/tidb/value/json_view.h"
#include "store/tidb/value/number_text.h"

namespace flotilla::store::tidb {
namespace {

using Flaw = ParsedDecimal::Flaw;

constexpr int kScaleAboveLength = 1427;
constexpr int kBadNumber = 8029;

// TiDB reports some errors without filling in their texts.
SqlError BareOverflow() { return SqlError::OutOfRange("%s", "%s"); }

SqlError Overflows(std::string_view value, std::string_view type) {
  return {SqlError::kOutOfRange, fmt::format("constant {} overflows {}", value, type)};
}

void OnOverflow(Context& context, const SqlError& error) { context.OnOverflow(error, error); }

// Negative values become 0.
bool IsInUnsignedUnion(const Call& call) { return call.is_in_union() && call.type().is_unsigned(); }

bool HasMinus(std::string_view text) {
  text = Trimmed(text);
  return text.size() > 1 && text.front() == '-';
}

// A value that is out of range for an unsigned type becomes 0 instead of wrapping.
bool ClipsToZero(const Context& context) {
  return context.Has(Context::kInInsert) || context.Has(Context::kInLoadData);
}

// An integer on its way to a double or a decimal. An unsigned type makes its bits unsigned.
Int128 ValueFor(const Call& call, int64_t bits) {
  if (bits >= 0) [[likely]]
    return bits;
  const bool is_unsigned = call.TypeOf(0).is_unsigned();
  if (!is_unsigned && IsInUnsignedUnion(call)) return 0;
  return Widen(bits, is_unsigned || call.type().is_unsigned());
}

// 0 or 1 for JSON that is neither a number nor a string. All but booleans are a truncation.
int TruthOf(Call& call, Json json, std::string_view type) {
  const JsonView view(json);
  if (view.type() == JsonType::kLiteral && !view.is_null()) return view.AsBool() ? 1 : 0;
  call.context().OnTruncation(SqlError::Truncated(type, ToString(json)));
  return 0;
}

// Halves round to the even integer.
int64_t RoundToInteger(Context& context, double value, bool is_unsigned) {
  value = std::nearbyint(value);
  const double limit = is_unsigned ? 0x1p64 : 0x1p63;
  if (value < limit && value >= (is_unsigned ? 0 : -limit)) [[likely]] {
    return value < 0 ? static_cast<int64_t>(value)
                     : static_cast<int64_t>(static_cast<uint64_t>(value));
  }
  // The largest signed integer is this as a double.
  if (!is_unsigned && value == limit) return INT64_MAX;
  OnOverflow(context, Overflows(QuoteReal(value), "bigint"));
  if (value > 0) return is_unsigned ? -1 : INT64_MAX;
  if (is_unsigned && ClipsToZero(context)) return 0;
  return value >= -0x1p63 ? static_cast<int64_t>(value) : INT64_MIN;
}

struct ToInt {
  static int64_t From(Call& call, int64_t bits) {
    return IsInUnsignedUnion(call) && bits < 0 ? 0 : bits;
  }

  static int64_t From(Call& call, double value) {
    if (IsInUnsignedUnion(call) && value < 0) return 0;
    return RoundToInteger(call.context(), value, call.type().is_unsigned());
  }

  static int64_t From(Call& call, const Decimal& value) {
    if (IsInUnsignedUnion(call) && value.is_negative()) return 0;
    const bool is_unsigned = call.type().is_unsigned();
    const Int128 lowest = is_unsigned ? 0 : INT64_MIN;
    const Int128 highest = is_unsigned ? Int128{UINT64_MAX} : INT64_MAX;
    const Int128 whole =
        value.Round(0).value.IntegerPart().value_or(value.is_negative() ? lowest - 1 : highest + 1);
    if (whole < lowest || whole > highest) [[unlikely]]
      call.context().OnOverflow(BareOverflow(), SqlError::Truncated("DECIMAL", ToString(value)));
    return static_cast<int64_t>(std::clamp(whole, lowest, highest));
  }

  static int64_t From(Call& call, std::string_view text) {
    if (IsInUnsignedUnion(call) && HasMinus(text)) return 0;
    return ParseInteger(call.context(), text, call.type().is_unsigned());
  }

  static int64_t From(Call& call, Time time) {
    const TimeOrError rounded = RoundTime(time, 0, call.context().zone());
    if (const Time* valid = std::get_if<Time>(&rounded)) return WholeOf(NumberOf(*valid));
    call.context().Fail(std::get<SqlError>(rounded));
    return 0;
  }

  static int64_t From(Call&, Duration duration) {
    return WholeOf(NumberOf(RoundDuration(duration, 0)));
  }

  static int64_t From(Call& call, Json json) {
    Context& context = call.context();
    const bool is_unsigned = call.type().is_unsigned();
    const JsonView view(json);
    switch (view.type()) {
      case JsonType::kInt:
        if (view.AsInt() >= 0 || !is_unsigned || !ClipsToZero(context)) return view.AsInt();
        OnOverflow(context, Overflows(fmt::to_string(view.AsInt()), "bigint"));
        return 0;
      case JsonType::kUint:
        if (view.AsInt() >= 0 || is_unsigned) return view.AsInt();
        OnOverflow(context, Overflows(fmt::to_string(view.AsUint()), "bigint"));
        return INT64_MAX;
      case JsonType::kDouble:
        return RoundToInteger(context, view.AsDouble(), is_unsigned);
      case JsonType::kString:
        return ParseRoundedInteger(context, view.AsString(), is_unsigned);
      default:
        return TruthOf(call, json, "INTEGER");
    }
  }

  // Casts know only BIGINT.
  static int64_t Fit(Call&, int64_t bits) { return bits; }

  static int64_t WholeOf(const Decimal& number) {
    return static_cast<int64_t>(number.IntegerPart().value_or(0));
  }
};

// Rounds to the scale of a type such as DOUBLE(5, 2), and checks all its limits.
double FitReal(Context& context, double value, const Type& type) {
  if (type.length != Type::kUnspecified && type.scale != Type::kUnspecified) {
    const double shift = std::pow(10.0, type.scale);
    if (std::isfinite(value * shift) && shift != 0) value = std::nearbyint(value * shift) / shift;
    const double scale = type.scale;
    const double largest = std::pow(10.0, type.length - scale) - std::pow(10.0, -scale);
    if (std::fabs(value) > largest) {
      OnOverflow(context, SqlError::OutOfRange("DOUBLE", ""));
      value = std::copysign(largest, value);
    }
  }
  const bool is_float = type.code == TypeCode::kFloat;
  if ((type.is_unsigned() && value < 0) ||
      (is_float && std::fabs(value) > std::numeric_limits<float>::max())) {
    context.Fail(Overflows(QuoteReal(value), is_float ? "float" : "double"));
  }
  return value;
}

struct ToReal {
  static double From(Call& call, int64_t bits) {
    const Int128 value = ValueFor(call, bits);
    // The conversion from 128 bits is a call of the runtime library.
    return value == bits ? static_cast<double>(bits) : static_cast<double>(value);
  }

  static double From(Call& call, double value) {
    return IsInUnsignedUnion(call) && value < 0 ? 0 : value;
  }

  static double From(Call& call, const Decimal& value) { return From(call, value.ToDouble()); }

  static double From(Call& call, std::string_view text) {
    return FitReal(call.context(), From(call, ParseReal(call.context(), text)), call.type());
  }

  static double From(Call&, Time time) { return NumberOf(time).ToDouble(); }
  static double From(Call&, Duration duration) { return NumberOf(duration).ToDouble(); }

  static double From(Call& call, Json json) {
    const JsonView view(json);
    switch (view.type()) {
      case JsonType::kInt:
        return static_cast<double>(view.AsInt());
      case JsonType::kUint:
        return static_cast<double>(view.AsUint());
      case JsonType::kDouble:
        return view.AsDouble();
      case JsonType::kString:
        return ParseReal(call.context(), view.AsString(), /*allows_empty=*/false);
      default:
        return TruthOf(call, json, "FLOAT");
    }
  }

  // TiDB applies the type only to strings. Other values become a FLOAT when they are sent.
  static double Fit(Call&, double value) { return value; }
};

// Reports the flaw of a decimal that was parsed from `text`.
Decimal Reported(Context& context, const ParsedDecimal& parsed, std::string_view text) {
  switch (parsed.flaw) {
    case Flaw::kNone:
      break;
    case Flaw::kNoDigits:
      if (const size_t start = text.find_first_not_of(" \t"); start != text.npos) {
        text.remove_prefix(start + (text[start] == '-' || text[start] == '+' ? 1 : 0));
      }
      context.OnTruncation(SqlError::Truncated("DECIMAL", text));
      break;
    case Flaw::kTruncated:
      context.OnTruncation({SqlError::kDataTruncated, "Data truncated for column '%s' at row %d"});
      break;
    case Flaw::kOverflow:
      context.OnTruncation(BareOverflow());
      break;
    case Flaw::kBadExponent:
      context.OnTruncation({kBadNumber, "Bad Number"});
      break;
  }
  return parsed.value;
}

Decimal FitDigits(Context& context, const Decimal& value, int length, int scale) {
  if (length < scale) {
    context.Fail({kScaleAboveLength,
                  "For float(M,D), double(M,D) or decimal(M,D), M must be >= D (column '')."});
    return value;
  }
  const Decimal rounded = value.Round(scale).value;
  if (rounded.integer_digits() > int64_t{length} - scale) [[unlikely]] {
    OnOverflow(context, SqlError::OutOfRange("DECIMAL", fmt::format("({}, {})", length, scale)));
    return Decimal::Largest(value.is_negative(), length, scale);
  }
  if (value.scale() > scale && Compare(rounded, value) != 0) {
    context.Warn(SqlError::Truncated("DECIMAL", ToString(value)));
  }
  return rounded;
}

struct ToDecimal {
  static Decimal From(Call& call, int64_t bits) {
    const Int128 value = ValueFor(call, bits);
    return value < 0 ? Decimal::FromInt(bits) : Decimal::FromUint(static_cast<uint64_t>(value));
  }

  static Decimal From(Call& call, double value) {
    // Unlike the others, this cast does not look at the sign of its type.
    if (call.is_in_union() && value < 0) return {};
    if (std::isinf(value))
      call.context().Fail(SqlError::Truncated("DECIMAL", value < 0 ? "-Inf" : "Inf"));
    const ParsedDecimal parsed = DecimalOfReal(value);
    if (parsed.flaw == Flaw::kOverflow) {
      call.context().OnOverflow(BareOverflow(),
                                SqlError::Truncated("DECIMAL", call.argument(0).Describe()));
    }
    return parsed.value;
  }

  static Decimal From(Call& call, const Decimal& value) {
    return value.is_negative() && IsInUnsignedUnion(call) ? Decimal() : value;
  }

  static Decimal From(Call& call, std::string_view text) {
    if (IsInUnsignedUnion(call) && HasMinus(text)) return {};
    text = Trimmed(text);
    const ParsedDecimal parsed = ParseDecimal(text);
    if (parsed.flaw != Flaw::kTruncated) return Reported(call.context(), parsed, text);
    call.context().OnTruncation(SqlError::Truncated("DECIMAL", text));
    return parsed.value;
  }

  static Decimal From(Call&, Time time) { return NumberOf(time); }
  static Decimal From(Call&, Duration duration) { return NumberOf(duration); }

  static Decimal From(Call& call, Json json) {
    const JsonView view(json);
    switch (view.type()) {
      case JsonType::kInt:
        return Decimal::FromInt(view.AsInt());
      case JsonType::kUint:
        return Decimal::FromUint(view.AsUint());
      case JsonType::kDouble:
        return Reported(call.context(), DecimalOfReal(view.AsDouble()), "");
      case JsonType::kString:
        return Reported(call.context(), ParseDecimal(view.AsString()), view.AsString());
      default:
        return Decimal::FromInt(TruthOf(call, json, "DECIMAL"));
    }
  }

  static Decimal Fit(Call& call, Decimal value) {
    const Type& type = call.type();
    if (type.length != Type::kUnspecified && type.scale != Type::kUnspecified) {
      value = FitDigits(call.context(), value, type.length, type.scale);
    }
    return value.is_negative() && type.is_unsigned() ? Decimal() : value;
  }
};

}  // namespace

void AddCasts(FunctionTable& table) {
  AddCastsTo<ToInt>(table);
  AddCastsTo<ToReal>(table);
  AddCastsTo<ToDecimal>(table);
  AddTextCasts(table);
  AddTimeCasts(table);
}

}  // namespace flotilla::store::tidb
