// The casts to dates and durations, and through them the parsers of their texts.
#include <gtest/gtest.h>

#include <random>

#include "store/tidb/value/time_text.h"
#include "tests/store/tidb/cast_cases.h"

namespace flotilla::store::tidb {
namespace {

Type DatetimeType(int scale = 0) { return {.code = TypeCode::kDatetime, .scale = scale}; }
Type DurationType(int scale = 0) { return {.code = TypeCode::kDuration, .scale = scale}; }

TEST(TimeCasts, AllFormsOfOneDatetime) {
  for (const char* text :
       {"2024-02-09 01:02:03", " 2024-2-9T1:2:3 ", "24/02/09  01*02*03", "2024.02.09.01.02.03",
        "2024--02--09-01-02-03", "20240209010203", "240209010203", "24020901023", "20240209.010203",
        "2402090102.03", "2024-02-09 01:02:02.5", "20240209010203.49", "2024-02-09 01:02:03Z",
        "2024-02-09 02:32:03+01:30", "2024-02-08 23:02:03.1-02", "20240209020203+0100"}) {
    ExpectCasts(DatetimeType(), {{Text(text), "2024-02-09 01:02:03"}});
  }
}

TEST(TimeCasts, PartialAndFlawedTexts) {
  const auto ignoring_rest = [](const std::string& text, const std::string& value) {
    return CastCase{Text(text), value + Truncation("datetime", text)};
  };
  ExpectCasts(
      DatetimeType(),
      {{Text("69-1-2"), "2069-01-02 00:00:00"},
       {Text("70.1.2"), "1970-01-02 00:00:00"},
       {Text("070-1-2 3"), "0070-01-02 03:00:00"},
       {Text("2024-02-09 03:04"), "2024-02-09 03:04:00"},
       {Text("24029"), "2024-02-09 00:00:00"},
       {Text("2402093"), "2024-02-09 03:00:00"},
       {Text("00-00-00"), "0000-00-00 00:00:00"},
       {Text("2024-00-31"), "2024-00-31 00:00:00"},
       ignoring_rest("2024-02-09 01:02:03.4x", "2024-02-09 01:02:03"),
       ignoring_rest("2024-02-09 01:02:03 PM", "2024-02-09 01:02:03"),
       ignoring_rest("20240209.0102034", "2024-02-09 01:02:03"),
       {Text(""), Invalid("datetime", "")},
       {Text("2024-02"), Invalid("datetime", "2024-02")},
       {Text("2024"), Invalid("time", "2024")},
       {Text("2024 02 09"), Invalid("datetime", "2024 02 09")},
       {Text("2023-02-29"), Invalid("datetime", "2023-2-29")},
       {Text("2024-13-01"), Invalid("datetime", "2024-13-1")},
       {Text("2024-01-32"), Invalid("datetime", "2024-01-32")},
       {Text("2024-01-01 24:00:00"), Invalid("time", "24")},
       {Text("9999-12-31 23:59:59.5"), Invalid("time", "{10000 1 1 0 0 0 0}")},
       {Text("2024-01-01 00:00:00+14:01"), Invalid("datetime", "2024-01-01 00:00:00+14:01")},
       {Text("2024-01-1x"), "error 1105: strconv.Atoi: parsing \"1x\": invalid syntax"}});
  ExpectCasts(DatetimeType(),
              {{Text("2024-00-31"), "error 1292: Incorrect datetime value: '2024-00-31'"},
               {Text("0000-00-00"), "0000-00-00 00:00:00"}},
              Strict());
}

TEST(TimeCasts, FromNumbers) {
  ExpectCasts(DatetimeType(2),
              {{Int(0), "0000-00-00 00:00:00"},
               {Int(101), "2000-01-01 00:00:00.00"},
               {Int(691231), "2069-12-31 00:00:00.00"},
               {Int(700101), "1970-01-01 00:00:00.00"},
               {Int(99991231), "9999-12-31 00:00:00.00"},
               {Int(101000001), "2000-01-01 00:00:01.00"},
               {Int(991231235959), "1999-12-31 23:59:59.00"},
               {Int(100), Invalid("time", "100")},
               {Int(691232), Invalid("time", "691232")},
               {Int(INT64_MIN), Invalid("time", "-9223372036854775808")},
               {Int(INT64_MAX), Invalid("time", "9223372036854775807")},
               {Constant(int64_t{2024}, {.code = TypeCode::kYear}), "2024-00-00 00:00:00"},
               {Real(20240229.9), "2024-02-29 00:00:00.00"},
               {Real(-1), Invalid("datetime", "-1")},
               {Dec("0.01"), "0000-00-00 00:00:00"},
               {Dec("20240229235959.995"), "2024-03-01 00:00:00.00"},
               {Dec("20230229"), Invalid("datetime", "20230229")}});
}

TEST(TimeCasts, BetweenTypes) {
  Context::Settings settings = InZone("Asia/Shanghai");
  settings.now = absl::FromCivil(absl::CivilHour(2024, 2, 28, 17), absl::UTCTimeZone());
  const Argument late = Datetime({2024, 2, 29, 23, 59, 59, 960'000}, 2);
  ExpectCasts(DatetimeType(1),
              {{late, "2024-03-01 00:00:00.0"},
               {Day(2024, 2, 29), "2024-02-29 00:00:00.0"},
               {Span({false, 25, 0, 0, 250'000}, 2), "2024-03-01 01:00:00.3"},
               {Span({true, 0, 0, 1}), "2024-02-28 23:59:59.0"},
               {JsonText("\"2024-2-29\""), "2024-02-29 00:00:00.0"},
               {Apply("CastTimeAsJson", {late}), "2024-02-29 23:59:59"},
               {JsonText("20240229"), "NULL" + Truncation("datetime", "20240229")}},
              settings);
  const Type date = {.code = TypeCode::kDate};
  ExpectCasts(date, {{late, "2024-02-29"}, {Text("2024-02-29 23:59:59.9"), "2024-03-01"}});
  ExpectCasts(DatetimeType(), {{Apply("CastStringAsTime", {Text("2024-02-29 12:00:00")}, date),
                                "2024-02-29 00:00:00"}});
}

TEST(TimeCasts, StoredInvalidDatesAreCheckedOnlyWhenTheirTypeChanges) {
  const Argument stored = Datetime({2023, 2, 31, 1, 2, 3, 600'000}, 1);
  ExpectCasts(DatetimeType(), {{stored, "2023-02-31 01:02:04"}});
  ExpectCasts(Type::Of(Kind::kInt), {{stored, "20230231010204"}});
  ExpectCasts({.code = TypeCode::kDate}, {{stored, Invalid("datetime", "2023-2-31")}});
}

TEST(TimeCasts, ZonesApplyOnceAndWithTheirHistory) {
  const Type timestamp = {.code = TypeCode::kTimestamp};
  ExpectCasts(timestamp,
              {{Text("1970-01-01 08:00:01"), "1970-01-01 08:00:01"},
               {Text("1970-01-01 08:00:00"), Invalid("time", "{1970 1 1 8 0 0 0}")},
               {Datetime({2038, 1, 19, 11, 14, 7}), "2038-01-19 11:14:07"},
               {Datetime({2038, 1, 19, 11, 14, 8}), Invalid("time", "{2038 1 19 11 14 8 0}")},
               // China had daylight saving time from 1986 to 1991.
               {Text("1988-07-01 00:00:00Z"), "1988-07-01 09:00:00"},
               {Text("1992-07-01 00:00:00Z"), "1992-07-01 08:00:00"}},
              InZone("Asia/Shanghai"));
  const Context::Settings berlin = InZone("Europe/Berlin");
  ExpectCasts(timestamp, {{Text("2024-03-31 02:30:00"), Invalid("time", "{2024 3 31 2 30 0 0}")}},
              berlin);
  ExpectCasts(DatetimeType(),
              {{Text("2024-03-31 02:30:00"), "2024-03-31 02:30:00"},
               {Text("2024-03-31 01:59:59.5"), "2024-03-31 03:00:00"},
               {Datetime({2024, 3, 31, 1, 59, 59, 500'000}, 1), "2024-03-31 03:00:00"}},
              berlin);
}

TEST(TimeCasts, ToDuration) {
  ExpectCasts(DurationType(1),
              {{Text("1 2:3:4.56"), "26:03:04.6"},
               {Text("- 1 : 2"), "-01:02:00.0"},
               {Text("2 3"), "51:00:00.0"},
               {Text("10203"), "01:02:03.0"},
               {Text("0:59:59.95"), "01:00:00.0"},
               {Text("2024-02-29 01:02:03.44"), "01:02:03.4"},
               {Text("240229010203"), "01:02:03.0"},
               {Text("2024-02-29"), "00:20:24.0" + Truncation("time", "2024-02-29")},
               {Text("-839:00:00"), "-838:59:59.0" + Truncation("time", "-839:00:00")},
               {Text("838:59:59.1"), "838:59:59.0" + Truncation("time", "838:59:59.1")},
               {Text("1:60"), "NULL" + Truncation("time", "1:60")},
               {Text("01:02:03.456x"), "NULL" + Truncation("time", "01:02:03.456x")},
               {Text(""), "NULL" + Truncation("time", "")},
               {Int(-8385959), "-838:59:59.0"},
               {Int(-60), "NULL" + Truncation("time", "60")},
               {Int(8390000), "NULL, warning 1690: Duration value is out of range in '8390000'"},
               {Int(20240229010203), "01:02:03"},
               {Real(102.25), "00:01:02.3"},
               {Dec("8390000"), "NULL" + Truncation("time", "8390000")},
               {Datetime({2024, 2, 29, 23, 59, 59, 950'000}, 2), "24:00:00.0"},
               {Span({true, 0, 0, 0, 250'000}, 2), "-00:00:00.2"},
               {JsonText("\"1:2:3\""), "01:02:03.0"},
               {JsonText("\"x\""), "00:00:00" + Truncation("time", "x")},
               {JsonText("1"), "NULL" + Truncation("TIME", "1")}});
  ExpectCasts(DurationType(),
              {{Text("839:00:00"), "error 1292: Truncated incorrect time value: '839:00:00'"}},
              Strict());
}

TEST(TimeCasts, RandomTextsGiveValidValuesOrErrors) {
  const std::vector<std::string> pieces = {
      "2024", "12", "1", "00", "59", "-", "-",    ":",
      ".",    " ",  "T", "Z",  "+",  "x", "\xa1", std::string(20, '9')};
  std::mt19937 random(37);
  int times = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string text;
    for (size_t n = random() % 12; n > 0; --n) text += pieces[random() % pieces.size()];
    Context context({.flags = kSelectFlags});
    const TimeOrError result = ParseTime(context, text, TypeCode::kDatetime, i % 7);
    if (const Time* time = std::get_if<Time>(&result)) {
      ++times;
      const TimeOrError again = ParseTime(context, ToString(*time), TypeCode::kDatetime, i % 7);
      ASSERT_EQ(std::get<Time>(again).bits(), time->bits()) << text;
    }
    const Duration duration = ParseDuration(context, text, i % 7).value.value_or(Duration());
    ASSERT_LE(PartsOf(duration).hours, kMaxHours) << text;
  }
  EXPECT_GT(times, 100);
}

}  // namespace
}  // namespace flotilla::store::tidb
