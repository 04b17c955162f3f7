// Numbers from and to text. Parsing takes the longest prefix that is a number, as MySQL does, in
// time that is linear in the text and independent of its exponent.
#ifndef FLOTILLA_STORE_TIDB_VALUE_NUMBER_TEXT_H_
#define FLOTILLA_STORE_TIDB_VALUE_NUMBER_TEXT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/tidb/value/context.h"
#include "store/tidb/value/decimal.h"

namespace flotilla::store::tidb {

// Removes Unicode's white space at both ends.
std::string_view Trimmed(std::string_view text);
// Removes the digits at the front and returns them.
std::string_view TakeLeadingDigits(std::string_view& text);
// Zero for no digits; none if 64 bits do not hold the number.
std::optional<uint64_t> ValueOfDigits(std::string_view digits);

// These report truncation and overflow to the context. Integers are returned as their bits.
//
// As CAST does: the number ends at a point, and one that only the other signedness holds wraps.
int64_t ParseInteger(Context& context, std::string_view text, bool is_unsigned);
// As for strings in JSON: fraction and exponent count, and the range is that of the signedness.
int64_t ParseRoundedInteger(Context& context, std::string_view text, bool is_unsigned);
// `allows_empty`: an empty text is zero without a complaint.
double ParseReal(Context& context, std::string_view text, bool allows_empty = true);

struct ParsedDecimal {
  enum class Flaw : uint8_t { kNone, kNoDigits, kTruncated, kOverflow, kBadExponent };

  Decimal value;
  Flaw flaw = Flaw::kNone;
};
ParsedDecimal ParseDecimal(std::string_view text);
// Has the shortest digits that identify the double.
ParsedDecimal DecimalOfReal(double value);

// The shortest digits that identify the value, without an exponent. `is_float`: among floats.
std::string FormatReal(double value, bool is_float = false);
// As TiDB's messages quote a double: with an exponent below 0.0001 and from a million.
std::string QuoteReal(double value);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_NUMBER_TEXT_H_
