// Tables of cases for casts and date functions, and the dates and durations that they take.
#ifndef FLOTILLA_TESTS_STORE_TIDB_CAST_CASES_H_
#define FLOTILLA_TESTS_STORE_TIDB_CAST_CASES_H_

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "store/tidb/value/calendar.h"
#include "tests/store/tidb/evaluation.h"

namespace flotilla::store::tidb {

// Any fields, valid or not.
inline Argument Datetime(const Time::Fields& fields, int precision = 0,
                         TypeCode code = TypeCode::kDatetime) {
  return Constant(Time(fields, code, precision), {.code = code, .scale = precision});
}

inline Argument Day(int year, int month, int day) {
  return Datetime({year, month, day}, 0, TypeCode::kDate);
}

inline Argument Span(const DurationParts& parts, int precision = 0) {
  return Constant(DurationOf(parts, precision));
}

inline Context::Settings InZone(const std::string& name) {
  Context::Settings settings = {.flags = kSelectFlags};
  EXPECT_TRUE(absl::LoadTimeZone(name, &settings.zone)) << name;
  return settings;
}

// What TiDB sends for INSERT ... SELECT in strict mode.
inline Context::Settings Strict() { return {.flags = Context::kInInsert}; }

struct CastCase {
  Argument argument;
  std::string outcome;
};

// Casts each argument with the signature for its kind and that of `type`.
inline void ExpectCasts(const Type& type, const std::vector<CastCase>& cases,
                        const Context::Settings& settings = {.flags = kSelectFlags}) {
  for (const auto& [argument, outcome] : cases) {
    const std::unique_ptr<Expression> source = argument();
    const std::string signature = "Cast" + NameOf(source->kind()) + "As" + NameOf(type.kind());
    EXPECT_EQ(Evaluate(signature, {argument}, type, settings), outcome)
        << signature << " of " << source->Describe().substr(0, 100);
  }
}

inline Argument JsonText(std::string_view text) {
  return Apply("CastStringAsJson", {Text(text)},
               Type{.code = TypeCode::kJson, .flags = Type::kParseToJson});
}

// The ends of outcomes with a warning.
inline std::string Truncation(std::string_view type, std::string_view value) {
  return ", warning 1292: Truncated incorrect " + std::string(type) + " value: '" +
         std::string(value) + "'";
}

inline std::string Invalid(std::string_view type, std::string_view value) {
  return "NULL, warning 1292: Incorrect " + std::string(type) + " value: '" + std::string(value) +
         "'";
}

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_TESTS_STORE_TIDB_CAST_CASES_H_
