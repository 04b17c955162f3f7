// The functions of dates and durations.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "tests/store/tidb/cast_cases.h"

namespace flotilla::store::tidb {
namespace {

struct Case {
  std::string_view signature;
  std::vector<Argument> arguments;
  std::string outcome;
};

void ExpectCases(const std::vector<Case>& cases) {
  for (const auto& [signature, arguments, outcome] : cases) {
    EXPECT_EQ(Evaluate(signature, arguments), outcome) << Apply(signature, arguments)()->Describe();
  }
}

TEST(DateFunctions, Fields) {
  const Argument time = Datetime({2024, 3, 1, 13, 4, 5});
  const Argument span = Span({true, 100, 2, 3, 4}, 6);
  ExpectCases({{"Year", {time}, "2024"},
               {"Month", {time}, "3"},
               {"MonthName", {time}, "March"},
               {"DayOfMonth", {time}, "1"},
               {"DayOfWeek", {time}, "6"},
               {"DayOfYear", {time}, "61"},
               {"Date", {time}, "2024-03-01"},
               {"CastTimeAsTime", {Apply("Date", {time})}, "2024-03-01 00:00:00"},
               {"Hour", {span}, "100"},
               {"Minute", {span}, "2"},
               {"Second", {span}, "3"},
               {"MicroSecond", {span}, "4"},
               {"TimeToSec", {span}, "-360123"}});
}

TEST(DateFunctions, ZeroAndInvalidDates) {
  const Argument zero = Day(0, 0, 0);
  const Argument no_day = Day(2024, 2, 0);
  const std::string invalid = Invalid("datetime", "2024-02-00");
  ExpectCases({{"Year", {zero}, "0"},
               {"Date", {zero}, "0000-00-00"},
               {"MonthName", {zero}, "NULL"},
               {"MonthName", {no_day}, "February"},
               {"DateFormatSig", {zero, Text("%Y")}, "NULL"},
               {"DateFormatSig", {zero, Text("0")}, "0"},
               {"DateFormatSig", {no_day, Text("%Y")}, invalid},
               {"DayOfWeek", {no_day}, invalid},
               {"DayOfYear", {no_day}, invalid},
               {"WeekOfYear", {no_day}, invalid},
               {"WeekWithMode", {no_day, Null(Kind::kInt)}, invalid},
               {"DateDiff", {Day(2024, 1, 1), no_day}, invalid},
               {"DayOfMonth", {Day(2023, 2, 31)}, "31"},
               {"DateDiff", {Day(2023, 2, 31), Day(2023, 3, 1)}, "2"}});
  EXPECT_EQ(Evaluate("DayOfWeek", {zero}, std::nullopt, Strict()),
            "error 1292: Incorrect datetime value: '0000-00-00'");
}

TEST(DateFunctions, PartsOfDurationsAreNullAfterAnErrorInTheirArgument) {
  const Argument flawed = Apply("CastStringAsDuration", {Text("x")});
  EXPECT_EQ(Evaluate("Hour", {flawed}, std::nullopt, Strict()), "NULL");
  EXPECT_EQ(Evaluate("TimeToSec", {flawed}, std::nullopt, Strict()),
            "error 1292: Truncated incorrect time value: 'x'");
}

TEST(DateFunctions, WeeksInAllModes) {
  const auto weeks = [](const Argument& date) {
    std::string all;
    for (int mode = 0; mode < 8; ++mode) {
      absl::StrAppend(&all, mode == 0 ? "" : " ", Evaluate("WeekWithMode", {date, Int(mode)}));
    }
    return all;
  };
  EXPECT_EQ(weeks(Day(2000, 1, 1)), "0 0 52 52 0 0 52 52");
  EXPECT_EQ(weeks(Day(2008, 2, 20)), "7 8 7 8 8 7 8 7");
  EXPECT_EQ(weeks(Day(2024, 12, 31)), "52 53 52 1 53 53 1 53");
  ExpectCases({{"WeekWithoutMode", {Day(2024, 1, 1)}, "0"},
               {"WeekOfYear", {Day(2021, 1, 3)}, "53"},
               {"WeekWithMode", {Day(2024, 12, 31), Int(-5)}, "1"}});
}

TEST(DateFunctions, DayNumbers) {
  ExpectCases({{"FromDays", {Int(365)}, "0000-00-00"},
               {"FromDays", {Int(366)}, "0001-01-01"},
               {"FromDays", {Int(730669)}, "2000-07-03"},
               {"FromDays", {Int(3652424)}, "9999-12-31"},
               {"FromDays", {Int(3652425)}, "NULL"},
               {"FromDays", {Int(INT64_MAX)}, "0000-00-00"},
               {"DateDiff", {Day(1, 1, 1), Day(0, 1, 1)}, "365"},
               {"DateDiff", {Datetime({2024, 2, 28, 23}), Day(2024, 3, 1)}, "-2"},
               {"MakeDate", {Int(24), Int(60)}, "2024-02-29"},
               {"MakeDate", {Int(70), Int(366)}, "1971-01-01"},
               {"MakeDate", {Int(2024), Int(0)}, "NULL"},
               {"MakeDate", {Int(9999), Int(366)}, "NULL"},
               {"MakeDate", {Int(1), Int(INT64_MAX)}, "NULL"}});
}

TEST(DateFunctions, MakeTime) {
  const auto make = [](const Argument& hour, int minute, double second) {
    return Evaluate("MakeTime", {hour, Int(minute), Real(second)},
                    Type{.code = TypeCode::kDuration, .scale = 2});
  };
  EXPECT_EQ(make(Int(-1), 2, 3.005), "-01:02:03.01");
  EXPECT_EQ(make(Int(0), 59, 59.999), "01:00:00.00");
  EXPECT_EQ(make(Int(838), 59, 59.5), "838:59:59.00");
  EXPECT_EQ(make(Int(INT64_MIN), 0, 0), "-838:59:59.00");
  EXPECT_EQ(make(Uint(UINT64_MAX), 0, 0), "838:59:59.00");
  EXPECT_EQ(make(Int(1), 60, 0), "NULL");
  EXPECT_EQ(make(Int(1), 0, -0.5), "NULL");
}

TEST(DateFunctions, SysDateIsTheRoundedTimeOfTheRequestInItsZone) {
  Context::Settings settings = InZone("Asia/Shanghai");
  settings.now = absl::FromUnixMicros(86'399'996'000);
  EXPECT_EQ(Evaluate("SysDateWithoutFsp", {}, std::nullopt, settings), "1970-01-02 08:00:00");
  EXPECT_EQ(Evaluate("SysDateWithFsp", {Int(3)}, std::nullopt, settings),
            "1970-01-02 07:59:59.996");
}

TEST(DateFunctions, DateFormat) {
  const auto format = [](const Time::Fields& fields, std::string_view text) {
    return Evaluate("DateFormatSig", {Datetime(fields, 6), Text(text)});
  };
  const Time::Fields time = {2021, 1, 2, 13, 4, 5, 60};
  EXPECT_EQ(format(time, "%Y %y %m %c %M %b %d %e %D %j"), "2021 21 01 1 January Jan 02 2 2nd 002");
  EXPECT_EQ(format(time, "%H %k %h %I %l %i %s %S %f %p"), "13 13 01 01 1 04 05 05 000060 PM");
  EXPECT_EQ(format(time, "%r|%T|%W %a %w"), "01:04:05 PM|13:04:05|Saturday Sat 6");
  EXPECT_EQ(format(time, "%U %u %V %v %X %x"), "00 00 52 53 2020 2020");
  EXPECT_EQ(format(time, "%% %q %ä \xff%"), "% q ä \ufffd");
  EXPECT_EQ(format({2021, 1, 11}, "%D %r"), "11th 12:00:00 AM");
  EXPECT_EQ(format({0, 1, 1}, "%x"), "4294967295");
  EXPECT_EQ(Evaluate("DateFormatSig", {Datetime(time), Text("%M%M")}, std::nullopt,
                     {.flags = kSelectFlags, .max_string_bytes = 10}),
            "NULL, warning 1301: Result of date_format() was larger than max_allowed_packet (10) - "
            "truncated");
}

}  // namespace
}  // namespace flotilla::store::tidb
