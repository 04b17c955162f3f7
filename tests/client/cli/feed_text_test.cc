#include "client/toolkit/feed_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace flotilla::toolkit {
namespace {

TEST(FeedTextTest, AnEventHasTheFieldsOfItsKind) {
  using feed::v1::Event;
  Event event;
  const auto shown = [&](ByteForm form = ByteForm::kEscaped) { return EventToJson(event, form); };
  event.set_key("k");
  event.set_kind(Event::CURRENT);
  event.set_expire_at_ms(5);
  EXPECT_EQ(shown(), R"({"type":"current","key":"k","value":"","expires_at_ms":5})");
  event.clear_expire_at_ms();
  event.set_timestamp(471352118345138179);
  event.set_kind(Event::PUT);
  event.set_value("\xff");
  EXPECT_EQ(shown(),
            R"({"type":"put","key":"k","value_hex":"ff","revision":"471352118345138179"})");
  event.set_timestamp(7);
  event.set_kind(Event::DELETE);
  event.set_old_value("");
  EXPECT_EQ(shown(), R"({"type":"delete","key":"k","old_value":"","revision":"7"})");
  EXPECT_EQ(shown(ByteForm::kHex),
            R"({"type":"delete","key_hex":"6b","old_value_hex":"","revision":"7"})");
  event.clear_old_value();
  event.set_kind(Event::DELETE_RANGE);
  EXPECT_EQ(shown(), R"({"type":"delete_range","start":"k","revision":"7"})");
  event.set_kind(Event::GAP);
  event.set_end_key("l\n");
  event.set_until(9);
  EXPECT_EQ(shown(), R"({"type":"gap","start":"k","end":"l\n","revision":"7","until":"9"})");
  event.set_kind(static_cast<Event::Kind>(99));
  EXPECT_STREQ(EventType(event), "unknown");
  EXPECT_EQ(ResolvedToJson(7), R"({"type":"resolved","revision":"7"})");
}

TEST(FeedTextTest, ABackupOfAPartIsNotShownAsOneOfEverything) {
  backup::v1::GetJobsResponse status;
  status.set_now_ms(600'000);
  backup::v1::LastBackup& last = *status.mutable_jobs()->mutable_last_backup();
  last.set_location("/a\nb");
  last.set_time_ms(300'000);
  EXPECT_EQ(LastBackupText(status), "last backup 5 min ago, of a part of the keys, to /a\\nb");
  EXPECT_EQ(JobsToJson(status)["last_backup"]["everything"], false);
  last.set_time_ms(630'000);
  EXPECT_THAT(LastBackupText(status), ::testing::HasSubstr(" 0 s ago"));
  EXPECT_EQ(JobsToJson(status)["last_backup"]["age_ms"], 0);
}

TEST(FeedTextTest, AFullListOfLeftKeyspacesMayBeIncomplete) {
  backup::v1::Mirror mirror;
  for (int i = 1; i < kMaxLeftKeyspaces; ++i) mirror.add_left()->set_set("shop");
  EXPECT_THAT(LeftKeyspacesOf(mirror).back(), ::testing::StartsWith("keyspace shop"));
  mirror.add_left()->set_set("shop");
  EXPECT_THAT(LeftKeyspacesOf(mirror).back(), ::testing::StartsWith("more keyspaces may have"));
}

TEST(FeedTextTest, OnlySchedulesAndFeedsInTroubleHaveNotes) {
  backup::v1::GetJobsResponse status;
  for (const std::string_view name : {"well", "late", "failed"}) {
    backup::v1::ScheduleState& state = *status.mutable_jobs()->add_schedules();
    state.mutable_schedule()->set_name(std::string(name));
    status.add_plans()->set_is_late(name != "well");
    if (name != "failed") continue;
    state.mutable_last_run()->set_member("pd-2");
    state.mutable_last_run()->set_error("no space");
  }
  for (const int64_t lag_ms : {599'999, 600'000}) {
    backup::v1::GetJobsResponse::Feed& feed = *status.add_feeds();
    feed.set_name("f");
    feed.set_lag_ms(lag_ms);
  }
  EXPECT_THAT(
      BackupNotes(status),
      ::testing::ElementsAre("the backup of schedule late is late",
                             "the backup of schedule failed has failed on PD member pd-2: no space",
                             ::testing::StartsWith("feed f is 10 min behind")));
  const Json schedules = JobsToJson(status)["schedules"];
  EXPECT_TRUE(schedules.at(0).at("last_run").is_null());
  EXPECT_TRUE(schedules.at(0).at("succeeded_ms").is_null());
  EXPECT_EQ(schedules.at(1).at("late"), true);
  EXPECT_EQ(schedules.at(2).at("last_run").at("error"), "no space");
  status.clear_plans();
  EXPECT_TRUE(JobsToJson(status)["schedules"].empty()) << "a malformed response";
}

}  // namespace
}  // namespace flotilla::toolkit
