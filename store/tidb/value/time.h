// Dates, times of day and durations. A date is its fields and not a count of days, because MySQL
// allows zero months and days, and with some modes any day up to 31.
#ifndef FLOTILLA_STORE_TIDB_VALUE_TIME_H_
#define FLOTILLA_STORE_TIDB_VALUE_TIME_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "store/tidb/value/type.h"

namespace flotilla::store::tidb {

inline constexpr int kMaxPrecision = 6;

// DATE, DATETIME or TIMESTAMP. A TIMESTAMP is in the request's zone, and in UTC only when stored.
class Time {
 public:
  struct Fields {
    int year = 0;
    int month = 0;
    int day = 0;
    int hour = 0;
    int minute = 0;
    int second = 0;
    int microsecond = 0;
  };

  Time() = default;
  // `precision` is the number of digits shown after the second; a negative one means 0.
  Time(const Fields& fields, TypeCode code, int precision);
  // The integer in keys and rows.
  static Time FromPacked(uint64_t packed, TypeCode code, int precision);
  uint64_t ToPacked() const;
  // The integer in chunks.
  uint64_t bits() const { return bits_; }

  Fields fields() const;
  TypeCode code() const;
  int precision() const { return code() == TypeCode::kDate ? 0 : static_cast<int>(bits_ >> 1 & 7); }
  bool is_zero() const { return bits_ >> 4 == 0; }
  // The same instant in another zone. Zero and invalid dates stay as they are.
  Time Convert(absl::TimeZone from, absl::TimeZone to) const;

  friend int Compare(Time a, Time b) {
    return static_cast<int>(a.bits_ >> 4 > b.bits_ >> 4) -
           static_cast<int>(a.bits_ >> 4 < b.bits_ >> 4);
  }

 private:
  uint64_t bits_ = 0;
};

// SQL's TIME.
struct Duration {
  int64_t nanoseconds = 0;
  int precision = 0;
};

std::string ToString(Time time);
std::string ToString(Duration duration);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_TIME_H_
