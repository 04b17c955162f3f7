// Exact numbers with MySQL's rules of scale. A value has room for nine words of nine digits, which
// the parts before and after the point share. Numbers of up to 128 bits are computed directly, and
// wider ones with GMP.
#ifndef FLOTILLA_STORE_TIDB_VALUE_DECIMAL_H_
#define FLOTILLA_STORE_TIDB_VALUE_DECIMAL_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace flotilla::store::tidb {

__extension__ using Uint128 = unsigned __int128;
__extension__ using Int128 = __int128;

// What a result lacks of the exact one.
enum class Loss : uint8_t { kNone, kTruncated, kOverflow };

enum class Rounding : uint8_t { kHalfAwayFromZero, kTowardsZero, kAwayFromZero };

class Decimal {
 public:
  // The limits of SQL's type. Intermediate results may exceed them.
  static constexpr int kMaxDigits = 65;
  static constexpr int kMaxScale = 30;

  // After an overflow the value is the largest one of its sign.
  struct Result;

  Decimal() = default;
  static Decimal FromInt(int64_t value);
  static Decimal FromUint(uint64_t value) { return Decimal(false, value, 0); }
  // The number `digits` × 10^-scale. `digits` has only digits, and `scale` may be negative.
  static Result FromDigits(bool is_negative, std::string_view digits, int64_t scale);
  // The number of that type that is farthest from zero.
  static Decimal Largest(bool is_negative, int digits, int scale);

  // The form in keys and rows: precision, scale and digits. None: it is malformed.
  static std::optional<Decimal> TakeBinary(std::string_view& in);
  static std::optional<size_t> BinarySize(std::string_view in);
  // With at least that precision.
  void AppendBinary(std::string& out, int precision = 1) const;
  // The 40 bytes in chunks.
  void AppendWords(std::string& out) const;

  bool is_negative() const { return is_negative_; }
  bool is_zero() const { return limbs_ == Limbs{}; }
  // The digits held after the point. A quotient holds more than it shows.
  int scale() const { return scale_; }
  int shown_scale() const { return shown_scale_; }
  // Without leading zeros, so 0 for 0.5.
  int integer_digits() const;

  Decimal Negated() const;
  // Both scales become `scale`. A negative one rounds before the point.
  Result Round(int scale, Rounding rounding = Rounding::kHalfAwayFromZero) const;
  // The part before the point; none if it needs more than 127 bits.
  std::optional<Int128> IntegerPart() const;
  // Of the shown digits.
  double ToDouble() const;
  // With all digits but the hidden ones. ToString has the shown ones.
  std::string ToExactString() const;

  friend int Compare(const Decimal& a, const Decimal& b);
  friend Result Add(const Decimal& a, const Decimal& b);
  friend Result Multiply(const Decimal& a, const Decimal& b);
  // REQUIRES for both: `b` is not zero.
  friend Result Divide(const Decimal& a, const Decimal& b, int added_digits);
  friend Result Remainder(const Decimal& a, const Decimal& b);

 private:
  using Limbs = std::array<uint64_t, 5>;
  class Wide;

  Decimal(bool is_negative, Uint128 magnitude, int scale);
  // The magnitude at a scale that is not below its own, if 128 bits hold it.
  std::optional<Uint128> NarrowAt(int scale) const;
  int declared_scale() const { return scale_ - hidden_digits_; }
  // All digits, with leading zeros up to `width`.
  std::string Digits(int width) const;

  // The magnitude times 10^scale, with the lowest limb first.
  Limbs limbs_ = {};
  // Never set for zero.
  bool is_negative_ = false;
  uint8_t scale_ = 0;
  uint8_t shown_scale_ = 0;
  // TiDB ends a product at the 31st digit, but keeps the rest of that word. Comparisons and
  // arithmetic use these last digits of `scale_`; text and the binary form lack them.
  uint8_t hidden_digits_ = 0;
};

struct Decimal::Result {
  Decimal value;
  Loss loss = Loss::kNone;
};

std::string ToString(const Decimal& decimal);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_DECIMAL_H_
