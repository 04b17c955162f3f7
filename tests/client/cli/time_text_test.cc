#include "client/toolkit/time_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace flotilla::toolkit {
namespace {

using ::testing::HasSubstr;

class TimeTextTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(absl::LoadTimeZone("Europe/Berlin", &zone_)); }

  // In UTC, or the error.
  std::string Read(std::string_view text,
                   absl::CivilSecond now = absl::CivilSecond(2027, 1, 5, 14, 30, 0)) {
    const auto timestamp = ParseTime(text, absl::ToUnixMillis(absl::FromCivil(now, zone_)), zone_);
    return timestamp.ok() ? TimestampText(*timestamp) : std::string(timestamp.status().message());
  }

  absl::TimeZone zone_;
};

TEST_F(TimeTextTest, TimesAsPeopleWriteThem) {
  constexpr std::pair<const char*, const char*> kTimes[] = {
      {"2027-01-05 14:03:20", "2027-01-05 13:03:20.000"},
      {"2026-07-05 14:03:20", "2026-07-05 12:03:20.000"},
      {" 2027-01-05 14:03 ", "2027-01-05 13:03:00.000"},
      {"2027-01-05", "2027-01-04 23:00:00.000"},
      {"2027-01-05 UTC", "2027-01-05 00:00:00.000"},
      {"2027-01-05 14:03:20.123456 UTC", "2027-01-05 14:03:20.123"},
      {"2027-01-05 14:03:20,5 gmt", "2027-01-05 14:03:20.500"},
      {"2027-01-05T14:03:20Z", "2027-01-05 14:03:20.000"},
      {"2027-01-05T14:03:20-05:00", "2027-01-05 19:03:20.000"},
      {"2027-01-05 14:03:20 +0530", "2027-01-05 08:33:20.000"},
      {"2027-01-05 14:03 +02", "2027-01-05 12:03:00.000"},
      {"14:03", "2027-01-05 13:03:00.000"},
      {"9:03:20", "2027-01-05 08:03:20.000"},
      {"14:30", "2027-01-05 13:30:00.000"},
      {"14:31", "2027-01-04 13:31:00.000"},
      {"14:03 UTC", "2027-01-04 14:03:00.000"},
      {"14:03 +01:00", "2027-01-05 13:03:00.000"},
      {"Now", "2027-01-05 13:30:00.000"},
      {"10m ago", "2027-01-05 13:20:00.000"},
      {"1 hour 30 minutes ago", "2027-01-05 12:00:00.000"},
      {"1.5h ago", "2027-01-05 12:00:00.000"},
      {"2 days ago", "2027-01-03 13:30:00.000"},
      {"20 secs ago", "2027-01-05 13:29:40.000"},
      {"@1800000000", "2027-01-15 08:00:00.000"}};
  for (const auto& [text, utc] : kTimes) EXPECT_EQ(Read(text), std::string(utc) + " UTC") << text;
}

TEST_F(TimeTextTest, ATimeOfDayIsTheLastSuchTimeAlsoWhereItIsAnotherDay) {
  EXPECT_EQ(Read("08:00 +10:00", absl::CivilSecond(2027, 1, 5, 23, 30, 0)),
            "2027-01-05 22:00:00.000 UTC");
  EXPECT_EQ(Read("23:00 -08:00", absl::CivilSecond(2027, 1, 5, 0, 30, 0)),
            "2027-01-04 07:00:00.000 UTC");
  EXPECT_EQ(Read("14:00", absl::CivilSecond(2027, 3, 28, 12, 0, 0)), "2027-03-27 13:00:00.000 UTC")
      << "the clocks were changed in between";
}

TEST_F(TimeTextTest, ATimeIncludesItsWholeMillisecondAndATimestampIsExact) {
  EXPECT_EQ(*ParseTime("@1800000000", 0, zone_), (uint64_t{1'800'000'000'001} << 18) - 1);
  EXPECT_EQ(*ParseTime("471352118345138178", 0, zone_), 471352118345138178u);
}

TEST_F(TimeTextTest, ATimeThatWasSkippedOrRepeatedNeedsAnOffset) {
  for (const char* text : {"2026-03-29 02:30", "2026-10-25 02:30"}) {
    EXPECT_THAT(Read(text), HasSubstr("the clocks were changed"));
  }
  EXPECT_EQ(Read("2026-10-25 02:30 +02:00"), "2026-10-25 00:30:00.000 UTC");
}

TEST_F(TimeTextTest, OtherTextsAreRefused) {
  for (const char* text : {"",
                           " ",
                           "ago",
                           "10m",
                           "-5m ago",
                           "1 month ago",
                           "99999999999999d ago",
                           "@",
                           "@-1",
                           "@10m ago",
                           "@9223372036854775807",
                           "1800000000",
                           "1800000000000",
                           "1800000000000000",
                           "000000000000000000",
                           "99999999999999999999",
                           "2027-02-30",
                           "2027-01-05 24:00",
                           "2027-01-05 14",
                           "2027-01-05 14:03 CET",
                           "2:03 pm",
                           "05.01.2027",
                           "01/05/2027",
                           "27-01-05",
                           "1969-12-31",
                           "9999-01-01",
                           "infinite-future",
                           "\xff"}) {
    EXPECT_THAT(Read(text), HasSubstr("is not a time; write '2027")) << text;
  }
}

}  // namespace
}  // namespace flotilla::toolkit
