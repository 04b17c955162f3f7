#include "store/tidb/value/time.h"

#include <fmt/format.h>

#include <algorithm>

namespace flotilla::store::tidb {
namespace {

// The low four bits of a DATE. Those of the others are twice the precision, plus 1 for TIMESTAMP.
constexpr uint64_t kDateMark = 14;

uint64_t MarkOf(TypeCode code, int precision) {
  if (code == TypeCode::kDate) return kDateMark;
  return std::clamp(precision, 0, kMaxPrecision) * 2 + (code == TypeCode::kTimestamp ? 1 : 0);
}

uint64_t Field(int value, int bits, int shift) {
  return (static_cast<uint64_t>(value) & ((uint64_t{1} << bits) - 1)) << shift;
}

int FieldAt(uint64_t word, int bits, int shift) {
  return static_cast<int>(word >> shift & ((uint64_t{1} << bits) - 1));
}

void AppendFraction(uint64_t microseconds, int precision, std::string& text) {
  if (precision > 0) text += fmt::format(".{:06}", microseconds).substr(0, 1 + precision);
}

}  // namespace

Time::Time(const Fields& fields, TypeCode code, int precision)
    : bits_(Field(fields.year, 14, 50) | Field(fields.month, 4, 46) | Field(fields.day, 5, 41) |
            Field(fields.hour, 5, 36) | Field(fields.minute, 6, 30) | Field(fields.second, 6, 24) |
            Field(fields.microsecond, 20, 4) | MarkOf(code, precision)) {}

Time Time::FromPacked(uint64_t packed, TypeCode code, int precision) {
  const int months = FieldAt(packed, 18, 46);
  return Time({months / 13, months % 13, FieldAt(packed, 5, 41), FieldAt(packed, 5, 36),
               FieldAt(packed, 6, 30), FieldAt(packed, 6, 24), FieldAt(packed, 20, 0)},
              code, precision);
}

uint64_t Time::ToPacked() const {
  const Fields f = fields();
  return Field(f.year * 13 + f.month, 18, 46) | Field(f.day, 5, 41) | Field(f.hour, 5, 36) |
         Field(f.minute, 6, 30) | Field(f.second, 6, 24) | Field(f.microsecond, 20, 0);
}

Time::Fields Time::fields() const {
  return {FieldAt(bits_, 14, 50), FieldAt(bits_, 4, 46), FieldAt(bits_, 5, 41),
          FieldAt(bits_, 5, 36),  FieldAt(bits_, 6, 30), FieldAt(bits_, 6, 24),
          FieldAt(bits_, 20, 4)};
}

TypeCode Time::code() const {
  if ((bits_ & 15) == kDateMark) return TypeCode::kDate;
  return (bits_ & 1) != 0 ? TypeCode::kTimestamp : TypeCode::kDatetime;
}

Time Time::Convert(absl::TimeZone from, absl::TimeZone to) const {
  if (from == to) return *this;
  const Fields f = fields();
  const absl::CivilSecond civil(f.year, f.month, f.day, f.hour, f.minute, f.second);
  if (civil.month() != f.month || civil.day() != f.day) return *this;
  // Of an hour that occurs twice, TiDB takes the offset that holds when UTC shows that time.
  const absl::TimeZone::TimeInfo info = from.At(civil);
  const bool is_later = info.kind == absl::TimeZone::TimeInfo::REPEATED &&
                        absl::FromCivil(civil, absl::UTCTimeZone()) >= info.trans;
  const absl::CivilSecond there = to.At(is_later ? info.post : info.pre).cs;
  return Time({static_cast<int>(there.year()), there.month(), there.day(), there.hour(),
               there.minute(), there.second(), f.microsecond},
              code(), precision());
}

std::string ToString(Time time) {
  const Time::Fields f = time.fields();
  std::string text = fmt::format("{:04}-{:02}-{:02}", f.year, f.month, f.day);
  if (time.code() == TypeCode::kDate) return text;
  text += fmt::format(" {:02}:{:02}:{:02}", f.hour, f.minute, f.second);
  AppendFraction(f.microsecond, time.precision(), text);
  return text;
}

std::string ToString(Duration duration) {
  const bool is_negative = duration.nanoseconds < 0;
  const auto bits = static_cast<uint64_t>(duration.nanoseconds);
  const uint64_t microseconds = (is_negative ? 0 - bits : bits) / 1000;
  const uint64_t seconds = microseconds / 1'000'000;
  std::string text = fmt::format("{}{:02}:{:02}:{:02}", is_negative ? "-" : "", seconds / 3600,
                                 seconds / 60 % 60, seconds % 60);
  AppendFraction(microseconds % 1'000'000, duration.precision, text);
  return text;
}

}  // namespace flotilla::store::tidb
