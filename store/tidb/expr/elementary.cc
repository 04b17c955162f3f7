#include "store/tidb/expr/elementary.h"

#include <gmpxx.h>

#include <cmath>
#include <cstdint>
#include <initializer_list>
#include <numbers>

namespace flotilla::store::tidb::elementary {
namespace {

using std::numbers::pi;

// The coefficient of the highest power comes first.
double Polynomial(double x, std::initializer_list<double> coefficients) {
  double sum = 0;
  for (const double coefficient : coefficients) sum = sum * x + coefficient;
  return sum;
}

// Enough to find the octant of the largest double, and the leading bits of the rest.
constexpr int kPiBits = 1280;

// 2^kPiBits * atan(1/n), by its series.
mpz_class ScaledArcCotangent(int n) {
  mpz_class sum;
  mpz_class power = (mpz_class(1) << kPiBits) / n;
  for (int k = 1; power != 0; k += 2, power /= -n * n) sum += power / k;
  return sum;
}

// An angle is `quarters` times pi/2, and a rest of at most pi/4.
struct Angle {
  int quarters;
  double rest;
};

// REQUIRES: `x` is finite and not negative.
Angle Reduce(double x) {
  if (x < 0x1p29) {
    const int octants = (static_cast<int>(x * (4 / pi)) + 1) & ~1;
    // The parts of pi/4. The products with the first two are exact.
    for (const double part : {0x1.921fb4p-1, 0x1.4442dp-25, 0x1.8469898cc517p-49}) {
      x -= octants * part;
    }
    return {octants / 2, x};
  }
  // Machin's formula.
  static const auto* const quarter_pi =
      new mpz_class(4 * ScaledArcCotangent(5) - ScaledArcCotangent(239));
  constexpr int kRestBits = 125;
  const mpz_class scaled((mpq_class(x) << (kPiBits + kRestBits)) / *quarter_pi);
  const mpz_class whole = scaled >> kRestBits;
  const auto octant = static_cast<int>(mpz_class(whole % 8).get_si());
  const mpz_class rest = scaled - (whole << kRestBits);
  // TiDB joins the first and the last 64 of these bits, and so has three of them twice.
  const mpz_class joined = ((rest >> (kRestBits - 64)) << 64) + rest % (mpz_class(1) << 64);
  const double part = std::ldexp(joined.get_d(), -128);
  return {(octant + 1) / 2, (part - octant % 2) * (pi / 4)};
}

double SineOf(Angle angle) {
  const double z = angle.rest;
  const double square = z * z;
  const double size =
      angle.quarters % 2 == 0
          ? z + z * square *
                    Polynomial(square, {1.58962301576546568060e-10, -2.50507477628578072866e-8,
                                        2.75573136213857245213e-6, -1.98412698295895385996e-4,
                                        8.33333333332211858878e-3, -1.66666666666666307295e-1})
          : 1 - square / 2 +
                square * square *
                    Polynomial(square, {-1.13585365213876817300e-11, 2.08757008419747316778e-9,
                                        -2.75573141792967388112e-7, 2.48015872888517045348e-5,
                                        -1.38888888888730564116e-3, 4.16666666666665929218e-2});
  return angle.quarters % 4 < 2 ? size : -size;
}

double SmallAtan(double x) {
  const double square = x * x;
  const double above = Polynomial(
      square, {-8.750608600031904122785e-1, -1.615753718733365076637e1, -7.500855792314704667340e1,
               -1.228866684490136173410e2, -6.485021904942025371773e1});
  const double below = Polynomial(
      square, {1, 2.485846490142306297962e1, 1.650270098316988542046e2, 4.328810604912902668951e2,
               4.853903996359136964868e2, 1.945506571482613964425e2});
  return x * (square * above / below) + x;
}

// The value of an odd function at `x`, given that at its absolute value.
double Odd(double x, double value) { return std::signbit(x) ? -value : value; }

}  // namespace

double Sin(double x) { return std::isfinite(x) ? Odd(x, SineOf(Reduce(std::fabs(x)))) : NAN; }

double Cos(double x) {
  if (!std::isfinite(x)) return NAN;
  const Angle angle = Reduce(std::fabs(x));
  return SineOf({angle.quarters + 1, angle.rest});
}

double Tan(double x) {
  if (!std::isfinite(x)) return NAN;
  const auto [quarters, z] = Reduce(std::fabs(x));
  const double square = z * z;
  const double above = Polynomial(
      square, {-1.30936939181383777646e4, 1.15351664838587416140e6, -1.79565251976484877988e7});
  const double below = Polynomial(square, {1, 1.36812963470692954678e4, -1.32089234440210967447e6,
                                           2.50083801823357915839e7, -5.38695755929454629881e7});
  const double tangent = square > 1e-14 ? z + z * (square * above / below) : z;
  return Odd(x, quarters % 2 == 0 ? tangent : -1 / tangent);
}

double Atan(double x) {
  // What the double lacks of pi/2.
  constexpr double kLowBits = 6.123233995736765886130e-17;
  constexpr double kTanOfThreeEighthsPi = 2.41421356237309504880;
  const double size = std::fabs(x);
  if (size <= 0.66) return Odd(x, SmallAtan(size));
  if (size > kTanOfThreeEighthsPi) return Odd(x, pi / 2 - SmallAtan(1 / size) + kLowBits);
  return Odd(x, pi / 4 + SmallAtan((size - 1) / (size + 1)) + kLowBits / 2);
}

double Asin(double x) {
  const double size = std::fabs(x);
  const double cosine = std::sqrt(1 - x * x);
  return Odd(x, size > 0.7 ? pi / 2 - Atan(cosine / size) : Atan(size / cosine));
}

double Atan2(double y, double x) {
  if (x == 0 || y == 0 || !std::isfinite(x) || !std::isfinite(y)) return std::atan2(y, x);
  const double angle = Atan(y / x);
  return x > 0 ? angle : angle + (angle > 0 ? -pi : pi);
}

double Log(double x) {
  if (x <= 0 || !std::isfinite(x)) return std::log(x);
  // TiDB takes a subnormal number as if it had a leading 1.
  int exponent = -1022;
  double mantissa = std::isnormal(x) ? std::frexp(x, &exponent) : 0.5 + x * 0x1p1021;
  if (mantissa <= std::numbers::sqrt2 / 2) {
    mantissa *= 2;
    --exponent;
  }
  const double f = mantissa - 1;
  const double s = f / (2 + f);
  const double fourth = (s * s) * (s * s);
  const double series =
      s * s *
          Polynomial(fourth, {1.479819860511658591e-1, 1.818357216161805012e-1,
                              2.857142874366239149e-1, 6.666666666666735130e-1}) +
      fourth * Polynomial(fourth, {1.531383769920937332e-1, 2.222219843214978396e-1,
                                   3.999999999940941908e-1});
  const double half_square = f / 2 * f;
  const double low = s * (half_square + series) + exponent * 1.90821492927058770002e-10;
  return exponent * 0x1.62e42feep-1 - (half_square - low - f);
}

// It fuses the operations that TiDB fuses on processors with FMA.
double Exp(double x) {
  if (!(std::fabs(x) < 800)) return std::exp(x);
  const double twos = std::nearbyint(x * std::numbers::log2e);
  // The parts of ln 2.
  for (const double part : {0x1.62e42fefa3p-1, 2.8235290563031577123e-13}) {
    x = std::fma(-twos, part, x);
  }
  x /= 16;
  double series = 0;
  for (const double factorial : {40320, 5040, 720, 120, 24, 6, 2, 1}) {
    series = std::fma(series, x, 1 / factorial);
  }
  // Squaring four times undoes the division by 16. The leading 1 is left out until the end.
  double excess = x * series;
  for (int i = 0; i < 3; ++i) excess *= excess + 2;
  if (twos > 1023) return INFINITY;
  return std::ldexp(std::fma(excess, excess + 2, 1), static_cast<int>(twos));
}

double Pow(double base, double exponent) {
  double whole = 0;
  double fraction = std::modf(std::fabs(exponent), &whole);
  if (base == 0 || !std::isfinite(base) || !(whole < 0x1p63) || (base < 0 && fraction != 0)) {
    return std::pow(base, exponent);
  }
  if (std::fabs(exponent) == 0.5) return exponent > 0 ? std::sqrt(base) : 1 / std::sqrt(base);
  if (fraction > 0.5) {
    --fraction;
    ++whole;
  }
  // The powers of two are counted apart, so that no intermediate product overflows.
  constexpr int kBeyondAnyDouble = 1 << 12;
  double product = fraction == 0 ? 1 : Exp(fraction * Log(base));
  int twos = 0;
  int twos_of_square = 0;
  double square = std::frexp(base, &twos_of_square);
  for (auto bits = static_cast<uint64_t>(whole); bits != 0; bits >>= 1) {
    if (std::abs(twos_of_square) > kBeyondAnyDouble) {
      twos += twos_of_square;
      break;
    }
    if ((bits & 1) != 0) {
      product *= square;
      twos += twos_of_square;
    }
    int shift = 0;
    square = std::frexp(square * square, &shift);
    twos_of_square = 2 * twos_of_square + shift;
  }
  return exponent < 0 ? std::ldexp(1 / product, -twos) : std::ldexp(product, twos);
}

}  // namespace flotilla::store::tidb::elementary
