// Rounding, powers, logarithms, trigonometry, CONV, CRC32 and RAND with a seed.
//
// TiDB derives some functions from others, and so do we: its LOG10(1e15) is just below 15.
#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <numbers>

#include "absl/strings/ascii.h"
#include "store/tidb/expr/elementary.h"
#include "store/tidb/expr/function.h"
#include "store/tidb/value/number_text.h"

namespace flotilla::store::tidb {
namespace {

using std::numbers::pi;

constexpr int kInvalidLogarithm = 3020;

enum class Direction : uint8_t { kDown, kUp };

int64_t Same(Call&, int64_t bits) { return bits; }

Decimal AsDecimal(Call& call, int64_t bits) {
  return call.TypeOf(0).is_unsigned() ? Decimal::FromUint(bits) : Decimal::FromInt(bits);
}

Decimal RoundAs(Call& call, const Decimal& value, Rounding rounding) {
  const Decimal::Result result = value.Round(0, rounding);
  if (result.loss == Loss::kOverflow) {
    call.context().Fail(SqlError::OutOfRange("DECIMAL", call.argument(0).Describe()));
  }
  return result.value;
}

Decimal RoundDecimal(Call& call, const Decimal& value) {
  return RoundAs(call, value, Rounding::kHalfAwayFromZero);
}

template <Direction kDirection>
Decimal WholeDecimal(Call& call, const Decimal& value) {
  const bool is_inwards = value.is_negative() == (kDirection == Direction::kUp);
  return RoundAs(call, value, is_inwards ? Rounding::kTowardsZero : Rounding::kAwayFromZero);
}

template <Direction kDirection>
int64_t WholeInt(Call& call, const Decimal& value) {
  const std::optional<Int128> whole = WholeDecimal<kDirection>(call, value).IntegerPart();
  if (whole.has_value() && *whole == static_cast<int64_t>(*whole)) {
    return static_cast<int64_t>(*whole);
  }
  call.context().Fail(SqlError::OutOfRange("BIGINT", ToString(value)));
  return 0;
}

double Ceil(Call&, double x) { return std::ceil(x); }
double Floor(Call&, double x) { return std::floor(x); }
// Half goes to even, unlike with decimals.
double Round(Call&, double x) { return std::isnan(x) ? 0 : std::nearbyint(x); }
int64_t Sign(Call&, double x) { return static_cast<int>(x > 0) - static_cast<int>(x < 0); }
double Pi(Call&) { return pi; }
double Radians(Call&, double x) { return x * pi / 180; }
double Degrees(Call&, double x) { return x * 180 / pi; }
double Sin(Call&, double x) { return elementary::Sin(x); }
double Cos(Call&, double x) { return elementary::Cos(x); }
double Atan(Call&, double x) { return elementary::Atan(x); }
double Atan2(Call&, double y, double x) { return elementary::Atan2(y, x); }

std::optional<double> Sqrt(Call&, double x) {
  return x < 0 ? std::nullopt : std::optional(std::sqrt(x));
}

std::optional<double> Asin(Call&, double x) {
  return std::fabs(x) > 1 ? std::nullopt : std::optional(elementary::Asin(x));
}

std::optional<double> Acos(Call&, double x) {
  return std::fabs(x) > 1 ? std::nullopt : std::optional(pi / 2 - elementary::Asin(x));
}

std::nullopt_t NoLogarithm(Call& call) {
  call.context().Warn({kInvalidLogarithm, "Invalid argument for logarithm"});
  return std::nullopt;
}

std::optional<double> Ln(Call& call, double x) {
  if (x <= 0) return NoLogarithm(call);
  return elementary::Log(x);
}

std::optional<double> Log(Call& call, double base, double x) {
  if (base <= 0 || base == 1 || x <= 0) return NoLogarithm(call);
  return elementary::Log(x) / elementary::Log(base);
}

std::optional<double> Log10(Call& call, double x) {
  if (x <= 0) return NoLogarithm(call);
  return elementary::Log(x) * std::numbers::log10e;
}

std::optional<double> Log2(Call& call, double x) {
  if (x <= 0) return NoLogarithm(call);
  int exponent = 0;
  const double mantissa = std::frexp(x, &exponent);
  if (mantissa == 0.5) return exponent - 1;
  // Apart from the sum, so that no compiler fuses the two roundings into one.
  const double fraction = elementary::Log(mantissa) * std::numbers::log2e;
  return exponent + fraction;
}

double Exp(Call& call, double x) {
  const double result = elementary::Exp(x);
  if (!std::isfinite(result)) {
    call.context().Fail(
        SqlError::OutOfRange("DOUBLE", fmt::format("exp({})", call.argument(0).Describe())));
  }
  return result;
}

double Cot(Call& call, double x) {
  const double tangent = elementary::Tan(x);
  if (tangent != 0 && std::isfinite(1 / tangent)) return 1 / tangent;
  call.context().Fail(SqlError::OutOfRange("DOUBLE", fmt::format("cot({})", FormatReal(x))));
  return 0;
}

double Pow(Call& call, double base, double exponent) {
  const double result = elementary::Pow(base, exponent);
  if (!std::isfinite(result)) {
    call.context().Fail(SqlError::OutOfRange(
        "DOUBLE", fmt::format("pow({}, {})", FormatReal(base), FormatReal(exponent))));
  }
  return result;
}

uint64_t Crc32(Call&, std::string_view bytes) {
  return crc32_z(0, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
}

// The first number of MySQL's generator.
double Rand(Call&, std::optional<int64_t> seed) {
  constexpr uint32_t kModulus = (1 << 30) - 1;
  const auto bits = static_cast<uint32_t>(seed.value_or(0));
  const uint32_t first = (bits * 0x10001 + 55555555) % kModulus;
  const uint32_t second = bits * 0x10000001 % kModulus;
  return static_cast<double>((first * 3 + second) % kModulus) / kModulus;
}

// The number at the front of `text`. A negative base means that it is signed.
uint64_t ReadInBase(Call& call, std::string_view text, int base) {
  text = Trimmed(text);
  const bool is_negative = text.starts_with('-');
  if (is_negative || text.starts_with('+')) text.remove_prefix(1);
  uint64_t value = 0;
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), value, std::abs(base));
  if (error == std::errc::result_out_of_range) {
    call.context().Fail(SqlError::OutOfRange("BIGINT UNSIGNED", {text.data(), end}));
  }
  if (base < 0) value = std::min(value, uint64_t{INT64_MAX} + (is_negative ? 1 : 0));
  return is_negative ? 0 - value : value;
}

// Whether the node is a BIT value that is cast to a string.
bool IsCastOfBits(const Expression& node) {
  if (node.arguments().size() != 1 || !node.Describe().starts_with("cast")) return false;
  const Expression& inner = *node.arguments().front();
  return inner.type().code == TypeCode::kBit || IsCastOfBits(inner);
}

std::optional<std::string> Conv(Call& call, std::string_view text, int64_t from, int64_t to) {
  const auto is_base = [](int64_t n) { return (n >= 2 && n <= 36) || (n >= -36 && n <= -2); };
  if (!is_base(from) || !is_base(to)) return std::nullopt;
  auto& has_bits = call.State<std::optional<bool>>();
  if (!has_bits.has_value()) has_bits = IsCastOfBits(call.argument(0));
  uint64_t value = 0;
  if (*has_bits) {
    for (const char byte : text) value = value << 8 | static_cast<uint8_t>(byte);
  } else {
    value = ReadInBase(call, text, static_cast<int>(from));
  }
  char buffer[65];
  const int base = static_cast<int>(std::abs(to));
  char* end = to < 0
                  ? std::to_chars(buffer, std::end(buffer), static_cast<int64_t>(value), base).ptr
                  : std::to_chars(buffer, std::end(buffer), value, base).ptr;
  return absl::AsciiStrToUpper(std::string(buffer, end));
}

template <Direction kDirection>
void AddWholeNumbers(FunctionTable& table, const std::string& name) {
  table.Add(name + "IntToInt", PerRow<Same>());
  table.Add(name + "IntToDec", PerRow<AsDecimal>());
  table.Add(name + "DecToInt", PerRow<WholeInt<kDirection>>());
  table.Add(name + "DecToDec", PerRow<WholeDecimal<kDirection>>());
}

}  // namespace

void AddMathematics(FunctionTable& table) {
  AddWholeNumbers<Direction::kUp>(table, "Ceil");
  AddWholeNumbers<Direction::kDown>(table, "Floor");
  table.Add("CeilReal", PerRow<Ceil>());
  table.Add("FloorReal", PerRow<Floor>());
  table.Add("RoundInt", PerRow<Same>());
  table.Add("RoundReal", PerRow<Round>());
  table.Add("RoundDec", PerRow<RoundDecimal>());
  table.Add("Log1Arg", PerRow<Ln>());
  table.Add("Log2Args", PerRow<Log>());
  table.Add("Log2", PerRow<Log2>());
  table.Add("Log10", PerRow<Log10>());
  table.Add("Atan1Arg", PerRow<Atan>());
  table.Add("Atan2Args", PerRow<Atan2>());
  table.Add("Sqrt", PerRow<Sqrt>());
  table.Add("Sign", PerRow<Sign>());
  table.Add("Exp", PerRow<Exp>());
  table.Add("Pow", PerRow<Pow>());
  table.Add("Sin", PerRow<Sin>());
  table.Add("Asin", PerRow<Asin>());
  table.Add("Cos", PerRow<Cos>());
  table.Add("Acos", PerRow<Acos>());
  table.Add("Cot", PerRow<Cot>());
  table.Add("Radians", PerRow<Radians>());
  table.Add("Degrees", PerRow<Degrees>());
  table.Add("Conv", PerRow<Conv>());
  table.Add("CRC32", PerRow<Crc32>());
  table.Add("PI", PerRow<Pi>());
  table.Add("RandWithSeedFirstGen", PerRow<Rand>());
}

}  // namespace flotilla::store::tidb
