#include "store/tidb/value/decimal.h"

#include <fmt/format.h>
#include <gmpxx.h>

#include <algorithm>
#include <charconv>

namespace flotilla::store::tidb {
namespace {

constexpr int kWordDigits = 9;
constexpr int kWords = 9;
constexpr int kRoom = kWords * kWordDigits;
// 128 bits hold every number of so many digits.
constexpr int kNarrowDigits = 38;
// Such a number fits the words at any scale up to this.
constexpr int kNarrowScale = 4 * kWordDigits;
constexpr int kMaxProductScale = Decimal::kMaxScale + 1;

constexpr auto kPowers = [] {
  std::array<Uint128, kNarrowDigits + 1> powers = {1};
  for (size_t i = 1; i < powers.size(); ++i) powers[i] = powers[i - 1] * 10;
  return powers;
}();

constexpr int WordsFor(int digits) { return (digits + kWordDigits - 1) / kWordDigits; }

// The binary form has groups of nine digits, counted from the point, and a shorter one at each end.
constexpr size_t BytesFor(int digits) {
  constexpr size_t kOfRest[] = {0, 1, 1, 2, 2, 3, 3, 4, 4};
  return static_cast<size_t>(digits / kWordDigits) * 4 + kOfRest[digits % kWordDigits];
}

template <typename Visit>
void ForEachGroup(int integer_digits, int scale, Visit visit) {
  if (integer_digits % kWordDigits != 0) visit(integer_digits % kWordDigits);
  for (int i = integer_digits / kWordDigits + scale / kWordDigits; i > 0; --i) visit(kWordDigits);
  if (scale % kWordDigits != 0) visit(scale % kWordDigits);
}

uint32_t TakeDigits(std::string_view& digits, int count) {
  uint32_t value = 0;
  for (const char digit : digits.substr(0, count)) value = value * 10 + (digit - '0');
  digits.remove_prefix(count);
  return value;
}

mpz_class PowerOfTen(int exponent) {
  mpz_class power;
  mpz_ui_pow_ui(power.get_mpz_t(), 10, exponent);
  return power;
}

}  // namespace

// Converts to and from GMP's integers.
class Decimal::Wide {
 public:
  static mpz_class At(const Decimal& decimal, int scale) {
    mpz_class value;
    mpz_import(value.get_mpz_t(), decimal.limbs_.size(), -1, sizeof(uint64_t), 0, 0,
               decimal.limbs_.data());
    if (scale > decimal.scale_) value *= PowerOfTen(scale - decimal.scale_);
    return decimal.is_negative_ ? mpz_class(-value) : value;
  }

  // Drops the words of the fraction for which there is no room.
  static Result Fit(mpz_class value, int scale, int shown_scale) {
    const int integer_words = WordsFor(std::max(DigitsOf(value) - scale, 0));
    if (integer_words > kWords) return {Largest(value < 0, kRoom, 0), Loss::kOverflow};
    Result result;
    if (const int room = (kWords - integer_words) * kWordDigits; scale > room) {
      value /= PowerOfTen(scale - room);
      scale = room;
      result.loss = Loss::kTruncated;
    }
    mpz_export(result.value.limbs_.data(), nullptr, -1, sizeof(uint64_t), 0, 0, value.get_mpz_t());
    result.value.is_negative_ = value < 0;
    result.value.scale_ = static_cast<uint8_t>(scale);
    result.value.shown_scale_ = static_cast<uint8_t>(std::min(shown_scale, kRoom));
    return result;
  }

  // Hides the digits after `declared_scale`.
  static Result Declare(Result result, int declared_scale) {
    result.value.hidden_digits_ =
        static_cast<uint8_t>(std::max(result.value.scale_ - declared_scale, 0));
    return result;
  }

 private:
  static int DigitsOf(const mpz_class& value) {
    // GMP's count may be one too high.
    const auto digits = static_cast<int>(mpz_sizeinbase(value.get_mpz_t(), 10));
    return abs(value) < PowerOfTen(digits - 1) ? digits - 1 : digits;
  }
};

Decimal::Decimal(bool is_negative, Uint128 magnitude, int scale)
    : limbs_{static_cast<uint64_t>(magnitude), static_cast<uint64_t>(magnitude >> 64)},
      is_negative_(is_negative && magnitude != 0),
      scale_(static_cast<uint8_t>(scale)),
      shown_scale_(scale_) {}

Decimal Decimal::FromInt(int64_t value) {
  const auto bits = static_cast<uint64_t>(value);
  return Decimal(value < 0, value < 0 ? 0 - bits : bits, 0);
}

Decimal::Result Decimal::FromDigits(bool is_negative, std::string_view digits, int64_t scale) {
  digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size()));
  const auto count = static_cast<int64_t>(digits.size());
  if (count == 0) scale = std::max<int64_t>(scale, 0);
  if (count - scale > kRoom) return {Largest(is_negative, kRoom, 0), Loss::kOverflow};
  if (count <= kNarrowDigits && scale >= 0 && scale <= kNarrowScale) {
    Uint128 magnitude = 0;
    for (const char digit : digits) magnitude = magnitude * 10 + (digit - '0');
    return {Decimal(is_negative, magnitude, static_cast<int>(scale))};
  }
  // One digit more than there is room for, so that Fit reports the loss.
  const int64_t dropped = std::max<int64_t>(scale - (kRoom + 1), 0);
  std::string text = "0" + std::string(digits.substr(0, std::max<int64_t>(count - dropped, 0)));
  text.append(std::max<int64_t>(-scale, 0), '0');
  const mpz_class value(text, 10);
  const auto kept = static_cast<int>(std::max<int64_t>(scale - dropped, 0));
  Result result = Wide::Fit(is_negative ? mpz_class(-value) : value, kept, kept);
  result.value.shown_scale_ = result.value.scale_;
  return result;
}

Decimal Decimal::Largest(bool is_negative, int digits, int scale) {
  digits = std::clamp(digits, 0, kRoom);
  scale = std::clamp(scale, 0, digits);
  const mpz_class value = PowerOfTen(digits) - 1;
  return Wide::Fit(is_negative ? mpz_class(-value) : value, scale, scale).value;
}

std::optional<size_t> Decimal::BinarySize(std::string_view in) {
  if (in.size() < 3) return std::nullopt;
  const int precision = static_cast<uint8_t>(in[0]);
  const int scale = static_cast<uint8_t>(in[1]);
  if (precision == 0 || scale > precision || precision > kRoom) return std::nullopt;
  const size_t size = 2 + BytesFor(precision - scale) + BytesFor(scale);
  return size <= in.size() ? std::optional(size) : std::nullopt;
}

std::optional<Decimal> Decimal::TakeBinary(std::string_view& in) {
  const std::optional<size_t> size = BinarySize(in);
  if (!size.has_value()) return std::nullopt;
  const int precision = static_cast<uint8_t>(in[0]);
  const int scale = static_cast<uint8_t>(in[1]);
  const bool is_negative = (in[2] & 0x80) == 0;
  const bool is_narrow = precision <= kNarrowDigits && scale <= kNarrowScale;
  const uint8_t inversion = is_negative ? 0xFF : 0;
  uint8_t sign_bit = 0x80;
  const char* next = in.data() + 2;
  Uint128 magnitude = 0;
  std::string digits;
  bool is_valid = true;
  ForEachGroup(precision - scale, scale, [&](int count) {
    uint32_t group = 0;
    for (size_t i = BytesFor(count); i > 0; --i, sign_bit = 0) {
      group = group << 8 | (static_cast<uint8_t>(*next++) ^ inversion ^ sign_bit);
    }
    const auto base = static_cast<uint32_t>(kPowers[count]);
    is_valid &= group < base;
    if (is_narrow) [[likely]] {
      magnitude = magnitude * base + group;
    } else {
      digits += fmt::format("{:0{}}", group, count);
    }
  });
  if (!is_valid) return std::nullopt;
  in.remove_prefix(*size);
  return is_narrow ? Decimal(is_negative, magnitude, scale)
                   : FromDigits(is_negative, digits, scale).value;
}

void Decimal::AppendBinary(std::string& out, int precision) const {
  if (hidden_digits_ != 0) [[unlikely]]
    return Round(declared_scale(), Rounding::kTowardsZero).value.AppendBinary(out, precision);
  precision = std::max(integer_digits() + scale_, std::clamp(precision, 1, kMaxDigits));
  const std::string all = Digits(precision);
  std::string_view digits = all;
  out += {static_cast<char>(precision), static_cast<char>(scale_)};
  const size_t first = out.size();
  ForEachGroup(precision - scale_, scale_, [&](int count) {
    const uint32_t group = TakeDigits(digits, count) ^ (is_negative_ ? UINT32_MAX : 0);
    for (size_t i = BytesFor(count); i-- > 0;) out += static_cast<char>(group >> (8 * i));
  });
  out[first] = static_cast<char>(out[first] ^ 0x80);
}

void Decimal::AppendWords(std::string& out) const {
  const int before_point = std::max(integer_digits(), WordsFor(scale_) < kWords ? 1 : 0);
  const int words = WordsFor(before_point) + WordsFor(scale_);
  std::string all = Digits(WordsFor(before_point) * kWordDigits + scale_);
  all.resize(static_cast<size_t>(words) * kWordDigits, '0');
  std::string_view digits = all;
  std::array<uint32_t, kWords> buffer = {};
  for (int i = 0; i < words; ++i) buffer[i] = TakeDigits(digits, kWordDigits);
  out += {static_cast<char>(before_point), static_cast<char>(declared_scale()),
          static_cast<char>(shown_scale_), static_cast<char>(is_negative_)};
  out.append(reinterpret_cast<const char*>(buffer.data()), sizeof buffer);
}

std::optional<Uint128> Decimal::NarrowAt(int scale) const {
  if ((limbs_[2] | limbs_[3] | limbs_[4]) != 0 || scale > kNarrowScale) [[unlikely]]
    return std::nullopt;
  Uint128 magnitude = Uint128{limbs_[1]} << 64 | limbs_[0];
  if (scale != scale_ && __builtin_mul_overflow(magnitude, kPowers[scale - scale_], &magnitude)) {
    return std::nullopt;
  }
  return magnitude;
}

std::string Decimal::Digits(int width) const {
  std::string digits;
  if (const std::optional<Uint128> narrow = NarrowAt(scale_)) {
    if (*narrow != 0) digits = fmt::to_string(*narrow);
  } else if (!is_zero()) {
    digits = mpz_class(abs(Wide::At(*this, scale_))).get_str();
  }
  if (std::ssize(digits) < width) digits.insert(0, width - digits.size(), '0');
  return digits;
}

int Decimal::integer_digits() const {
  const std::optional<Uint128> narrow = NarrowAt(scale_);
  const auto digits = narrow.has_value()
                          ? std::ranges::upper_bound(kPowers, *narrow) - kPowers.begin()
                          : std::ssize(Digits(0));
  return std::max(static_cast<int>(digits) - scale_, 0);
}

Decimal Decimal::Negated() const {
  Decimal negated = *this;
  negated.is_negative_ = !is_negative_ && !is_zero();
  return negated;
}

Decimal::Result Decimal::Round(int scale, Rounding rounding) const {
  scale = std::clamp(scale, -kRoom - 1, kRoom);
  if (scale >= scale_) {
    if (const auto narrow = NarrowAt(scale)) return {Decimal(is_negative_, *narrow, scale)};
    Result result = Wide::Fit(Wide::At(*this, scale), scale, scale);
    result.value.shown_scale_ = result.value.scale_;
    return result;
  }
  const auto rounded = [rounding](const auto& magnitude, const auto& unit) {
    using Number = std::decay_t<decltype(unit)>;
    const Number rest = magnitude % unit;
    const bool goes_up = rounding == Rounding::kHalfAwayFromZero
                             ? rest >= unit / 2
                             : rounding == Rounding::kAwayFromZero && rest != 0;
    return Number(magnitude / unit + (goes_up ? 1 : 0));
  };
  if (const auto narrow = NarrowAt(scale_); narrow.has_value() && scale >= 0) {
    return {Decimal(is_negative_, rounded(*narrow, kPowers[scale_ - scale]), scale)};
  }
  mpz_class value = rounded(mpz_class(abs(Wide::At(*this, scale_))), PowerOfTen(scale_ - scale));
  if (scale < 0) value *= PowerOfTen(-scale);
  scale = std::max(scale, 0);
  return Wide::Fit(is_negative_ ? mpz_class(-value) : value, scale, scale);
}

std::optional<Int128> Decimal::IntegerPart() const {
  const std::optional<Uint128> whole = Round(0, Rounding::kTowardsZero).value.NarrowAt(0);
  if (!whole.has_value() || *whole >> 127 != 0) return std::nullopt;
  return is_negative_ ? -static_cast<Int128>(*whole) : static_cast<Int128>(*whole);
}

double Decimal::ToDouble() const {
  // Doubles hold both numbers exactly, so their quotient is the nearest one.
  if (const auto narrow = NarrowAt(scale_);
      narrow.has_value() && *narrow >> 53 == 0 && scale_ == shown_scale_ && scale_ <= 19) {
    const double value = static_cast<double>(static_cast<int64_t>(*narrow)) /
                         static_cast<double>(static_cast<uint64_t>(kPowers[scale_]));
    return is_negative_ ? -value : value;
  }
  const std::string text = ToString(*this);
  double value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

std::string Decimal::ToExactString() const {
  std::string text = Digits(scale_ + 1);
  if (scale_ != 0) text.insert(text.size() - scale_, 1, '.');
  text.resize(text.size() - hidden_digits_);
  return is_negative_ ? "-" + text : text;
}

std::string ToString(const Decimal& decimal) {
  return decimal.Round(decimal.shown_scale()).value.ToExactString();
}

int Compare(const Decimal& a, const Decimal& b) {
  if (a.is_negative_ != b.is_negative_) return a.is_negative_ ? -1 : 1;
  const int scale = std::max(a.scale_, b.scale_);
  const std::optional<Uint128> x = a.NarrowAt(scale);
  const std::optional<Uint128> y = b.NarrowAt(scale);
  if (!x.has_value() || !y.has_value()) [[unlikely]]
    return cmp(Decimal::Wide::At(a, scale), Decimal::Wide::At(b, scale));
  if (*x == *y) return 0;
  return (*x < *y) != a.is_negative_ ? -1 : 1;
}

Decimal::Result Add(const Decimal& a, const Decimal& b) {
  const int scale = std::max(a.scale_, b.scale_);
  const int declared = std::max(a.declared_scale(), b.declared_scale());
  const uint8_t shown = std::max(a.shown_scale_, b.shown_scale_);
  const std::optional<Uint128> x = a.NarrowAt(scale);
  const std::optional<Uint128> y = b.NarrowAt(scale);
  if (!x.has_value() || !y.has_value() || (*x | *y) >> 127 != 0) [[unlikely]] {
    return Decimal::Wide::Declare(
        Decimal::Wide::Fit(Decimal::Wide::At(a, scale) + Decimal::Wide::At(b, scale), scale, shown),
        declared);
  }
  Decimal sum = a.is_negative_ == b.is_negative_ ? Decimal(a.is_negative_, *x + *y, scale)
                : *x >= *y                       ? Decimal(a.is_negative_, *x - *y, scale)
                                                 : Decimal(b.is_negative_, *y - *x, scale);
  sum.shown_scale_ = shown;
  return Decimal::Wide::Declare({sum}, declared);
}

Decimal::Result Multiply(const Decimal& a, const Decimal& b) {
  const int scale = a.scale_ + b.scale_;
  const int shown = std::min(a.shown_scale_ + b.shown_scale_, Decimal::kMaxScale);
  const std::optional<Uint128> x = a.NarrowAt(a.scale_);
  const std::optional<Uint128> y = b.NarrowAt(b.scale_);
  if (Uint128 magnitude = 0; x.has_value() && y.has_value() && scale <= kMaxProductScale &&
                             !__builtin_mul_overflow(*x, *y, &magnitude)) [[likely]] {
    Decimal product(a.is_negative_ != b.is_negative_, magnitude, scale);
    product.shown_scale_ = static_cast<uint8_t>(shown);
    return {product};
  }
  const int kept = std::min(scale, WordsFor(kMaxProductScale) * kWordDigits);
  return Decimal::Wide::Declare(
      Decimal::Wide::Fit(Decimal::Wide::At(a, a.scale_) * Decimal::Wide::At(b, b.scale_) /
                             PowerOfTen(scale - kept),
                         kept, shown),
      kMaxProductScale);
}

Decimal::Result Divide(const Decimal& a, const Decimal& b, int added_digits) {
  const int shown = std::min(a.shown_scale_ + added_digits, Decimal::kMaxScale);
  if (a.is_zero()) return {Decimal(false, 0, shown)};
  // The quotient has whole words, and at least those of both fractions.
  const int scale =
      kWordDigits * std::max(WordsFor(a.scale_) + WordsFor(b.scale_),
                             WordsFor(a.declared_scale() + b.declared_scale() + added_digits));
  return Decimal::Wide::Fit(Decimal::Wide::At(a, scale + b.scale_) / Decimal::Wide::At(b, b.scale_),
                            scale, shown);
}

Decimal::Result Remainder(const Decimal& a, const Decimal& b) {
  const int scale = std::max(a.scale_, b.scale_);
  return Decimal::Wide::Declare(
      Decimal::Wide::Fit(Decimal::Wide::At(a, scale) % Decimal::Wide::At(b, scale), scale,
                         std::max(a.shown_scale_, b.shown_scale_)),
      std::max(a.declared_scale(), b.declared_scale()));
}

}  // namespace flotilla::store::tidb
