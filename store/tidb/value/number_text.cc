#include "store/tidb/value/number_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>

#include "absl/strings/ascii.h"

namespace flotilla::store::tidb {
namespace {

using Flaw = ParsedDecimal::Flaw;

constexpr int kWrappedToSigned = 8030;
constexpr int kWrappedToUnsigned = 8031;

// A decimal has room for nine words of nine digits, and no word spans the point.
constexpr int64_t kWordDigits = 9;
constexpr int64_t kDecimalRoom = 81;
// Larger exponents are beyond every type, whatever the digits are.
constexpr int64_t kMaxExponent = INT32_MAX / 2;

constexpr std::string_view kWideSpaces[] = {"\u0085", "\u00a0", "\u1680", "\u2000", "\u2001",
                                            "\u2002", "\u2003", "\u2004", "\u2005", "\u2006",
                                            "\u2007", "\u2008", "\u2009", "\u200a", "\u2028",
                                            "\u2029", "\u202f", "\u205f", "\u3000"};

// The bytes of the white space character at one end, or 0.
size_t SpaceAt(std::string_view text, bool is_front) {
  if (text.empty()) return 0;
  const char c = is_front ? text.front() : text.back();
  if (absl::ascii_isascii(c)) return absl::ascii_isspace(c) ? 1 : 0;
  for (const std::string_view space : kWideSpaces) {
    if (is_front ? text.starts_with(space) : text.ends_with(space)) return space.size();
  }
  return 0;
}

// Removes the first character if it is one of `choices`.
bool TakeOneOf(std::string_view& text, std::string_view choices) {
  if (text.empty() || choices.find(text.front()) == choices.npos) return false;
  text.remove_prefix(1);
  return true;
}

// Removes a sign, and returns whether it is a minus.
bool TakeSign(std::string_view& text) {
  const bool is_negative = text.starts_with('-');
  TakeOneOf(text, "+-");
  return is_negative;
}

std::string_view WithoutLeadingZeros(std::string_view digits) {
  return digits.substr(std::min(digits.find_first_not_of('0'), digits.size()));
}

int64_t ClampedExponent(bool is_negative, std::string_view digits) {
  const auto size = static_cast<int64_t>(
      std::min<uint64_t>(ValueOfDigits(digits).value_or(UINT64_MAX), kMaxExponent + 1));
  return is_negative ? -size : size;
}

// The first `count` digits, plus one if the next is at least 5.
std::string RoundedDigits(std::string_view digits, size_t count) {
  std::string kept(digits.substr(0, count));
  if (count >= digits.size() || digits[count] < '5') return kept;
  for (size_t i = kept.size(); i-- > 0; kept[i] = '0') {
    if (kept[i] != '9') {
      ++kept[i];
      return kept;
    }
  }
  return "1" + kept;
}

// A sign and digits with a point among them. Each of these may be missing.
struct Significand {
  bool has_digits() const { return !whole.empty() || !fraction.empty(); }

  bool is_negative = false;
  std::string_view whole;
  std::string_view fraction;
};

Significand TakeSignificand(std::string_view& text) {
  Significand number;
  number.is_negative = TakeSign(text);
  number.whole = TakeLeadingDigits(text);
  if (TakeOneOf(text, ".")) number.fraction = TakeLeadingDigits(text);
  return number;
}

// The longest prefix of a text that is a double.
struct RealPrefix {
  Significand significand;
  std::optional<int64_t> exponent;
  // The exponent as it is written needs more than 63 bits.
  bool has_huge_exponent = false;
  std::string_view text = "0";
  // What the complaint quotes, if the prefix is not all of the text.
  std::optional<std::string_view> truncated;
};

RealPrefix RealPrefixOf(std::string_view text) {
  RealPrefix prefix;
  std::string_view rest = text;
  prefix.significand = TakeSignificand(rest);
  size_t size = 0;
  if (prefix.significand.has_digits()) {
    size = text.size() - rest.size();
    if (TakeOneOf(rest, "eE")) {
      const bool is_negative = TakeSign(rest);
      if (const std::string_view digits = TakeLeadingDigits(rest); !digits.empty()) {
        prefix.exponent = ClampedExponent(is_negative, digits);
        prefix.has_huge_exponent = ValueOfDigits(digits).value_or(UINT64_MAX) > INT64_MAX;
        size = text.size() - rest.size();
      }
    }
    prefix.text = text.substr(0, size);
  }
  // A zero byte ends the text, so that the padding of BINARY is harmless.
  if (rest.starts_with('\0')) text = text.substr(0, size);
  if (size == 0 || size != text.size()) prefix.truncated = text;
  return prefix;
}

// The nearest integer, as TiDB's messages quote it. TiDB drops a large exponent with a warning, and
// leaves a huge one, so that the text is no integer.
std::string IntegerTextOf(Context& context, const RealPrefix& prefix, std::string_view original) {
  constexpr int64_t kMaxCharacters = 21;
  const bool is_integer = prefix.text.find_first_of(".eE") == prefix.text.npos;
  if (is_integer || prefix.has_huge_exponent) return std::string(prefix.text);
  const Significand& number = prefix.significand;
  const int64_t count = std::ssize(number.whole) + prefix.exponent.value_or(0);
  const bool has_sign = prefix.text.starts_with('-') || prefix.text.starts_with('+');
  if (prefix.exponent.value_or(-1) >= 0 && count + (has_sign ? 1 : 0) > kMaxCharacters) {
    context.Warn(SqlError::OutOfRange("BIGINT", original));
    return std::string(prefix.text.substr(0, prefix.text.find_first_of("eE")));
  }
  if (count < 0) return "0";
  std::string digits = RoundedDigits(std::string(number.whole).append(number.fraction), count);
  digits.resize(std::max<size_t>(digits.size(), std::max<int64_t>(count, 1)), '0');
  const bool keeps_sign = number.is_negative || (has_sign && prefix.exponent.has_value());
  return keeps_sign ? prefix.text.front() + digits : digits;
}

struct Integer {
  // The nearest value in range, or 0 for a text that is not an integer.
  int64_t bits = 0;
  std::optional<SqlError> overflow;
};

Integer IntegerOf(std::string_view text, bool is_unsigned) {
  std::string_view rest = text;
  const bool is_negative = TakeSign(rest);
  const std::optional<uint64_t> magnitude = ValueOfDigits(TakeLeadingDigits(rest));
  const uint64_t limit =
      is_unsigned ? (is_negative ? 0 : UINT64_MAX) : uint64_t{INT64_MAX} + (is_negative ? 1 : 0);
  const uint64_t kept = !magnitude.has_value() ? limit
                        : rest.empty()         ? std::min(*magnitude, limit)
                                               : 0;
  const auto bits = static_cast<int64_t>(is_negative ? 0 - kept : kept);
  if (rest.empty() && magnitude == kept) return {bits, std::nullopt};
  if (is_unsigned) TakeOneOf(text, "+");
  return {bits, SqlError::OutOfRange(is_unsigned ? "BIGINT UNSIGNED" : "BIGINT", text)};
}

int64_t RoomAfter(int64_t whole_digits) {
  return kDecimalRoom - (whole_digits + kWordDigits - 1) / kWordDigits * kWordDigits;
}

// The number `digits` × 10^-scale without trailing zeros, rounded where the room ends.
ParsedDecimal Shifted(bool is_negative, std::string_view digits, int64_t scale, Flaw flaw) {
  digits = WithoutLeadingZeros(digits);
  if (digits.empty()) return {Decimal(), flaw};
  for (; digits.ends_with('0'); --scale) digits.remove_suffix(1);
  const int64_t room = RoomAfter(std::max<int64_t>(std::ssize(digits) - scale, 0));
  if (room < 0) return {Decimal::Largest(is_negative, kDecimalRoom, 0), Flaw::kOverflow};
  if (scale <= room) return {Decimal::FromDigits(is_negative, digits, scale).value, flaw};
  const int64_t count = std::ssize(digits) - (scale - room);
  if (count <= 0) return {Decimal(), Flaw::kTruncated};
  return {Decimal::FromDigits(is_negative, RoundedDigits(digits, count), room).value,
          Flaw::kTruncated};
}

// Such as "-1.5e+03". REQUIRES: the value is finite, and in range if `is_float`.
std::string Scientific(double value, bool is_float = false) {
  std::array<char, 32> buffer = {};
  const auto write = [&buffer](auto number) {
    return std::to_chars(buffer.begin(), buffer.end(), number, std::chars_format::scientific).ptr;
  };
  return {buffer.begin(), is_float ? write(static_cast<float>(value)) : write(value)};
}

}  // namespace

std::string_view Trimmed(std::string_view text) {
  while (const size_t size = SpaceAt(text, true)) text.remove_prefix(size);
  while (const size_t size = SpaceAt(text, false)) text.remove_suffix(size);
  return text;
}

std::string_view TakeLeadingDigits(std::string_view& text) {
  size_t count = 0;
  while (count < text.size() && absl::ascii_isdigit(text[count])) ++count;
  const std::string_view digits = text.substr(0, count);
  text.remove_prefix(count);
  return digits;
}

std::optional<uint64_t> ValueOfDigits(std::string_view digits) {
  uint64_t value = 0;
  const std::errc error = std::from_chars(digits.data(), digits.data() + digits.size(), value).ec;
  return error == std::errc::result_out_of_range ? std::nullopt : std::optional(value);
}

int64_t ParseInteger(Context& context, std::string_view text, bool is_unsigned) {
  text = Trimmed(text);
  std::string_view rest = text;
  const bool is_negative = TakeSign(rest) && !rest.empty();
  const bool has_digits = !TakeLeadingDigits(rest).empty();
  const Integer integer = IntegerOf(text.substr(0, text.size() - rest.size()), !is_negative);
  // Of two errors, TiDB reports the overflow; of two warnings, the truncation first.
  if (integer.overflow.has_value() && !context.Has(Context::kOverflowWarns)) {
    context.Fail(*integer.overflow);
  }
  if (!has_digits || !rest.empty()) context.OnTruncation(SqlError::Truncated("INTEGER", text));
  if (integer.overflow.has_value()) {
    context.Warn(SqlError::Truncated("INTEGER", text));
  } else if (is_negative && is_unsigned) {
    context.Warn({kWrappedToUnsigned,
                  "Cast to unsigned converted negative integer to it's positive complement"});
  } else if (!is_negative && !is_unsigned && integer.bits < 0) {
    context.Warn(
        {kWrappedToSigned,
         "Cast to signed converted positive out-of-range integer to it's negative complement"});
  }
  return integer.bits;
}

int64_t ParseRoundedInteger(Context& context, std::string_view text, bool is_unsigned) {
  text = Trimmed(text);
  const RealPrefix prefix = RealPrefixOf(text);
  // Where truncation is an error, TiDB does not round, and reports a fraction as an overflow.
  const bool rounds = !prefix.truncated.has_value() || context.Has(Context::kIgnoreTruncation) ||
                      context.Has(Context::kTruncationWarns);
  const auto report_truncation = [&] {
    if (prefix.truncated) context.OnTruncation(SqlError::Truncated("DOUBLE", *prefix.truncated));
  };
  if (rounds) report_truncation();
  const Integer integer = IntegerOf(
      rounds ? IntegerTextOf(context, prefix, text) : std::string(prefix.text), is_unsigned);
  if (integer.overflow.has_value()) context.OnOverflow(*integer.overflow, *integer.overflow);
  if (!rounds) report_truncation();
  return integer.bits;
}

double ParseReal(Context& context, std::string_view text, bool allows_empty) {
  text = Trimmed(text);
  if (text.empty() && allows_empty) return 0;
  const RealPrefix prefix = RealPrefixOf(text);
  if (prefix.truncated) context.OnTruncation(SqlError::Truncated("DOUBLE", *prefix.truncated));
  std::string_view digits = prefix.text;
  const bool is_negative = TakeSign(digits);
  double value = 0;
  if (std::from_chars(digits.data(), digits.data() + digits.size(), value).ec != std::errc()) {
    // Only the place of the first digit distinguishes an overflow from an underflow.
    const std::string_view whole = WithoutLeadingZeros(prefix.significand.whole);
    const std::string_view fraction = prefix.significand.fraction;
    const int64_t place = whole.empty()
                              ? std::ssize(WithoutLeadingZeros(fraction)) - std::ssize(fraction)
                              : std::ssize(whole);
    if (place + prefix.exponent.value_or(0) > 0) {
      context.OnTruncation(SqlError::Truncated("DOUBLE", text));
      value = std::numeric_limits<double>::max();
    }
  }
  return is_negative ? -value : value;
}

ParsedDecimal ParseDecimal(std::string_view text) {
  while (TakeOneOf(text, " \t")) continue;
  const Significand number = TakeSignificand(text);
  if (!number.has_digits()) return {Decimal(), Flaw::kNoDigits};
  // Leading zeros take room too, and of too many digits TiDB keeps the last ones.
  const int64_t room = RoomAfter(std::ssize(number.whole));
  Flaw flaw = room < 0                             ? Flaw::kOverflow
              : std::ssize(number.fraction) > room ? Flaw::kTruncated
                                                   : Flaw::kNone;
  const std::string_view fraction = number.fraction.substr(0, std::max<int64_t>(room, 0));
  std::string digits(number.whole.substr(room < 0 ? number.whole.size() - kDecimalRoom : 0));
  digits += fraction;
  int64_t exponent = 0;
  if (TakeOneOf(text, "eE")) {
    text = Trimmed(text);
    const bool is_negative = TakeSign(text);
    const std::string_view size = TakeLeadingDigits(text);
    if (!ValueOfDigits(size).has_value()) return {Decimal(), Flaw::kBadExponent};
    if (size.empty() || !text.empty()) flaw = Flaw::kTruncated;
    exponent = ClampedExponent(is_negative, size);
  } else if (!Trimmed(text).empty()) {
    flaw = Flaw::kTruncated;
  }
  if (exponent > kMaxExponent) {
    return {Decimal::Largest(number.is_negative, kDecimalRoom, 0), Flaw::kOverflow};
  }
  if (exponent == 0 || flaw == Flaw::kOverflow) {
    return {Decimal::FromDigits(number.is_negative, digits, std::ssize(fraction)).value, flaw};
  }
  return Shifted(number.is_negative, digits, std::ssize(fraction) - exponent,
                 exponent < -kMaxExponent ? Flaw::kTruncated : flaw);
}

ParsedDecimal DecimalOfReal(double value) {
  if (std::isfinite(value)) return ParseDecimal(Scientific(value));
  return {Decimal::Largest(value < 0, kDecimalRoom, 0), Flaw::kOverflow};
}

std::string FormatReal(double value, bool is_float) {
  if (std::isnan(value)) return "NaN";
  // Half a unit above the largest float, from where values round to infinity.
  constexpr double kFloatLimit = 0x1.ffffffp127;
  if (std::isinf(value) || (is_float && std::fabs(value) >= kFloatLimit)) {
    return value < 0 ? "-Inf" : "+Inf";
  }
  // The fixed format of to_chars has all digits of a large number, not the shortest and zeros.
  const std::string scientific = Scientific(value, is_float);
  const RealPrefix number = RealPrefixOf(scientific);
  std::string text = std::string(number.significand.whole).append(number.significand.fraction);
  const int64_t point = number.exponent.value_or(0) + 1;
  if (point <= 0) {
    text.insert(0, "0." + std::string(-point, '0'));
  } else if (point < std::ssize(text)) {
    text.insert(point, 1, '.');
  } else {
    text.resize(point, '0');
  }
  return std::signbit(value) ? "-" + text : text;
}

std::string QuoteReal(double value) {
  const double size = std::fabs(value);
  const bool has_exponent = std::isfinite(size) && size != 0 && (size < 1e-4 || size >= 1e6);
  return has_exponent ? Scientific(value) : FormatReal(value);
}

}  // namespace flotilla::store::tidb
