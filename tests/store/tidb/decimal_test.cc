// Decimals: cases at the limits, and seeded properties against exact fractions.
#include <gmpxx.h>
#include <gtest/gtest.h>

#include <cstring>
#include <tuple>

#include "common/env/random.h"
#include "tests/store/tidb/evaluation.h"

namespace flotilla::store::tidb {
namespace {

constexpr int kRounds = 3000;

std::string Nines(size_t count) { return std::string(count, '9'); }

std::string Show(const Decimal::Result& result) {
  if (result.loss == Loss::kOverflow) return "overflow";
  return result.value.ToExactString() + (result.loss == Loss::kTruncated ? " truncated" : "");
}

mpq_class Unit(int scale) {
  const mpz_class power("1" + std::string(std::abs(scale), '0'));
  return scale >= 0 ? mpq_class(1, power) : mpq_class(power);
}

mpq_class Exact(std::string text) {
  const size_t point = text.find('.');
  const size_t scale = point == std::string::npos ? 0 : text.size() - point - 1;
  std::erase(text, '.');
  return mpz_class(text, 10) * Unit(static_cast<int>(scale));
}

// Rounding to its own scale reveals the hidden digits of a product.
mpq_class Exact(const Decimal& decimal) {
  return Exact(decimal.Round(decimal.scale()).value.ToExactString());
}

mpq_class Truncated(const mpq_class& value, int scale) {
  return mpz_class(value / Unit(scale)) * Unit(scale);
}

// Runs of zeros and nines are frequent, because they carry and cancel.
std::string RandomText(env::Random& random, uint64_t integer_digits, uint64_t scale) {
  const std::string_view alphabets[] = {"0123456789", "0123456789", "09", "9", "0000001"};
  const std::string_view alphabet = alphabets[random.Uniform(std::size(alphabets))];
  std::string text = random.Chance(0.5) ? "-0" : "0";
  for (uint64_t i = 0; i < integer_digits + scale; ++i) {
    if (i == integer_digits) text += '.';
    text += alphabet[random.Uniform(alphabet.size())];
  }
  return text;
}

// A value of an SQL type. About half of them fit 128 bits.
Decimal RandomDecimal(env::Random& random) {
  const uint64_t scale = random.Uniform(random.Chance(0.5) ? 6 : 31);
  const std::string text = RandomText(random, random.Uniform(66 - scale), scale);
  const Decimal decimal = DecimalOf(text);
  EXPECT_TRUE(Exact(decimal) == Exact(text)) << text;
  return decimal;
}

// The result has the digits of the exact value up to `scale`, or as many as nine words hold.
void ExpectResult(const Decimal::Result& result, const mpq_class& exact, int scale) {
  const mpz_class whole(abs(exact));
  const int words = whole == 0 ? 0 : static_cast<int>(whole.get_str().size() + 8) / 9;
  const int room = (9 - words) * 9;
  ASSERT_EQ(result.loss, room < 0       ? Loss::kOverflow
                         : room < scale ? Loss::kTruncated
                                        : Loss::kNone);
  if (room < 0) return;
  EXPECT_EQ(result.value.scale(), std::min(scale, room));
  EXPECT_TRUE(Exact(result.value) == Truncated(exact, result.value.scale())) << Show(result);
  EXPECT_EQ(result.value.is_negative(), Exact(result.value) < 0);
}

TEST(DecimalTest, ArithmeticAgreesWithFractions) {
  env::Random random(1);
  for (int i = 0; i < kRounds && !HasFailure(); ++i) {
    const Decimal a = RandomDecimal(random);
    const Decimal b = RandomDecimal(random);
    SCOPED_TRACE(a.ToExactString() + " " + b.ToExactString());
    const mpq_class x = Exact(a);
    const mpq_class y = Exact(b);
    const int scale = std::max(a.scale(), b.scale());
    EXPECT_EQ(Compare(a, b) <=> 0, cmp(x, y) <=> 0);
    ExpectResult(Add(a, b), x + y, scale);
    ExpectResult(Add(a, a.Negated()), 0, a.scale());
    ExpectResult(Multiply(a, b), x * y, std::min(a.scale() + b.scale(), 36));
    if (b.is_zero()) continue;
    ExpectResult(Remainder(a, b), x - y * Truncated(x / y, 0), scale);
    const int words =
        std::max((a.scale() + 8) / 9 + (b.scale() + 8) / 9, (a.scale() + b.scale() + 12) / 9);
    ExpectResult(Divide(a, b, 4), x / y, a.is_zero() ? std::min(a.scale() + 4, 30) : words * 9);
  }
}

TEST(DecimalTest, RoundingAgreesWithFractions) {
  env::Random random(2);
  for (int i = 0; i < kRounds && !HasFailure(); ++i) {
    const Decimal a = RandomDecimal(random);
    const int scale = static_cast<int>(random.Uniform(45)) - 10;
    SCOPED_TRACE(a.ToExactString() + " " + std::to_string(scale));
    const mpq_class x = Exact(a);
    const mpq_class inner = Truncated(x, scale);
    const mpq_class outer = inner == x ? x : mpq_class(inner + sgn(x) * Unit(scale));
    const int kept = std::max(scale, 0);
    ExpectResult(a.Round(scale, Rounding::kTowardsZero), inner, kept);
    ExpectResult(a.Round(scale, Rounding::kAwayFromZero), outer, kept);
    ExpectResult(a.Round(scale), abs(x - inner) < abs(x - outer) ? inner : outer, kept);
  }
}

TEST(DecimalTest, BinaryFormComesBackAndKeepsTheOrder) {
  env::Random random(3);
  for (int i = 0; i < kRounds && !HasFailure(); ++i) {
    const uint64_t scale = random.Uniform(31);
    const uint64_t precision = random.Between(std::max<uint64_t>(scale, 1), 65);
    Decimal values[2];
    std::string bytes[2];
    for (int k = 0; k < 2; ++k) {
      values[k] = DecimalOf(RandomText(random, random.Uniform(precision - scale + 1), scale));
      values[k].AppendBinary(bytes[k], static_cast<int>(precision));
      const std::string followed = bytes[k] + "rest";
      std::string_view in = followed;
      EXPECT_EQ(Decimal::TakeBinary(in).value().ToExactString(), values[k].ToExactString());
      EXPECT_EQ(in, "rest");
    }
    EXPECT_EQ(bytes[0] <=> bytes[1], Compare(values[0], values[1]) <=> 0);
  }
}

TEST(DecimalTest, BinaryFormIsMySqls) {
  std::string bytes;
  DecimalOf("1234567890.1234").AppendBinary(bytes);
  EXPECT_EQ(bytes, "\x0e\x04\x81\x0d\xfb\x38\xd2\x04\xd2");
  bytes.clear();
  DecimalOf("-1234567890.1234").AppendBinary(bytes);
  EXPECT_EQ(bytes, "\x0e\x04\x7e\xf2\x04\xc7\x2d\xfb\x2d");
  // Cut short; a scale above the precision; a group of 100 for two digits; 82 digits.
  for (std::string_view in :
       {"\x0e\x04\x81\x0d", "\x01\x02\x81\x01", "\x02\x02\xe4", "\x52\x01\x81"}) {
    EXPECT_FALSE(Decimal::TakeBinary(in).has_value());
  }
}

TEST(DecimalTest, WordsHoldTheSameNumber) {
  env::Random random(4);
  for (int i = 0; i < kRounds && !HasFailure(); ++i) {
    Decimal a = RandomDecimal(random);
    if (const Decimal b = RandomDecimal(random); i % 2 == 0 && !b.is_zero())
      a = Divide(a, b, 4).value;
    std::string bytes;
    a.AppendWords(bytes);
    ASSERT_EQ(bytes.size(), 40);
    uint32_t words[9];
    std::memcpy(words, bytes.data() + 4, sizeof words);
    const int integer_words = (bytes[0] + 8) / 9;
    ASSERT_LE(integer_words + (bytes[1] + 8) / 9, 9);
    mpq_class sum = 0;
    for (int k = 0; k < 9; ++k) {
      EXPECT_LT(words[k], 1'000'000'000);
      sum += words[k] * Unit((k + 1 - integer_words) * 9);
    }
    EXPECT_TRUE(sum == abs(Exact(a))) << a.ToExactString();
    EXPECT_EQ(bytes[3] != 0, a.is_negative());
    EXPECT_GE(bytes[0], a.integer_digits());
    EXPECT_EQ(bytes[1], a.scale());
    EXPECT_EQ(bytes[2], a.shown_scale());
  }
}

TEST(DecimalTest, NineWordsAreTheLimit) {
  const std::tuple<std::string, int64_t, std::string> cases[] = {
      {Nines(81), 0, Nines(81)},
      {Nines(82), 0, "overflow"},
      {"1", -80, "1" + std::string(80, '0')},
      {"1", -81, "overflow"},
      {"0", -1'000'000'000, "0"},
      {Nines(81), 81, "0." + Nines(81)},
      {Nines(82), 82, "0." + Nines(81) + " truncated"},
      {Nines(74), 1, Nines(73) + " truncated"},
      {"1", 1'000'000'000, "0." + std::string(81, '0') + " truncated"},
  };
  for (const auto& [digits, scale, expected] : cases) {
    EXPECT_EQ(Show(Decimal::FromDigits(false, digits, scale)), expected) << digits << " " << scale;
  }
  const Decimal largest = DecimalOf(Nines(81));
  EXPECT_EQ(Show(Add(largest, DecimalOf("1"))), "overflow");
  EXPECT_EQ(Show(largest.Round(-1)), "overflow");
  EXPECT_EQ(Multiply(largest, DecimalOf("-2")).value.ToExactString(), "-" + Nines(81));
  EXPECT_EQ(ToString(Decimal::Largest(true, 5, 2)), "-999.99");
}

TEST(DecimalTest, ZeroHasNoSignAndKeepsItsScale) {
  const Decimal tiny = Divide(DecimalOf("-1"), DecimalOf("100000000000000000000"), 4).value;
  EXPECT_EQ(Compare(tiny, Decimal()), 0);
  EXPECT_EQ(ToString(tiny), "0.0000");
  EXPECT_EQ(ToString(Divide(DecimalOf("0.00"), DecimalOf("-7"), 4).value), "0.000000");
  EXPECT_EQ(ToString(Remainder(DecimalOf("-4.0"), DecimalOf("2")).value), "0.0");
  EXPECT_EQ(ToString(DecimalOf("-0.04").Round(1).value), "0.0");
}

TEST(DecimalTest, QuotientHoldsMoreThanItShows) {
  const Decimal quotient = Divide(DecimalOf("2"), DecimalOf("3"), 4).value;
  EXPECT_EQ(quotient.ToExactString(), "0.666666666");
  EXPECT_EQ(ToString(quotient), "0.6667");
  EXPECT_EQ(quotient.ToDouble(), 0.6667);
  EXPECT_EQ(ToString(Multiply(quotient, DecimalOf("3")).value), "2.0000");
  EXPECT_EQ(ToString(quotient.Round(6).value), "0.666667");
}

TEST(DecimalTest, AProductComputesWithFiveDigitsThatItsTextLacks) {
  const Decimal product =
      Multiply(DecimalOf("1.000000000000000001"), DecimalOf("1.000000000000000003")).value;
  const Decimal text = DecimalOf("1.0000000000000000040000000000000");
  EXPECT_EQ(product.ToExactString(), text.ToExactString());
  EXPECT_EQ(Add(product, Decimal()).value.ToExactString(), text.ToExactString());
  EXPECT_GT(Compare(product, text), 0);
  const Decimal rest = Add(product, text.Negated()).value;
  EXPECT_EQ(ToString(Multiply(rest, DecimalOf("1000000")).value),
            "0." + std::string(29, '0') + "3");
  std::string key, key_of_text;
  product.AppendBinary(key);
  text.AppendBinary(key_of_text);
  EXPECT_EQ(key, key_of_text);
}

TEST(DecimalTest, IntegersConvertUpTo127Bits) {
  EXPECT_EQ(ToString(Decimal::FromInt(INT64_MIN)), "-9223372036854775808");
  EXPECT_EQ(ToString(Decimal::FromUint(UINT64_MAX)), "18446744073709551615");
  EXPECT_TRUE(DecimalOf("-7.9").IntegerPart() == -7);
  EXPECT_TRUE(DecimalOf("170141183460469231731687303715884105727.5").IntegerPart().has_value());
  EXPECT_FALSE(DecimalOf("170141183460469231731687303715884105728").IntegerPart().has_value());
}

}  // namespace
}  // namespace flotilla::store::tidb
