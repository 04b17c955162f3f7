// Schedules of backups over one leading member of PD, in virtual time: the API, the scheduler and
// the metrics.
#include "pd/meta/backup_jobs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <string>

#include "pd/api/audit.h"
#include "pd/api/backup_jobs_api.h"
#include "pd/leader/backup_scheduler.h"
#include "pd/meta/takeovers.h"
#include "pd/tso/timestamp.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

using backup::v1::JobsChange;
using ::testing::HasSubstr;
using ::testing::Not;

class BackupJobsTest : public LeaderFixture {
 protected:
  static constexpr int64_t kMinute = 60'000;
  static constexpr int64_t kHour = 60 * kMinute;
  static constexpr int64_t kMidnight = 20'000 * 24 * kHour;

  struct Started {
    std::string name;
    std::optional<absl::Status> outcome;
    bool is_alive = true;
  };
  class FakeRun final : public BackupRun {
   public:
    explicit FakeRun(Started* started) : started_(started) {}
    ~FakeRun() override { started_->is_alive = false; }
    std::optional<absl::Status> Outcome() override { return started_->outcome; }

   private:
    Started* const started_;
  };

  BackupJobsTest() {
    Bootstrap();
    clock_.SetWallMillis(kMidnight);
  }

  static JobsChange Hourly(const std::string& name, int64_t offset_ms = 0) {
    JobsChange change;
    backup::v1::Schedule& schedule = *change.mutable_set_schedule();
    schedule.set_name(name);
    schedule.set_location("/backups");
    schedule.set_every_ms(kHour);
    schedule.set_offset_ms(offset_ms);
    schedule.set_keep(3);
    schedule.set_full_every(2);
    schedule.set_token("abc");
    return change;
  }
  static JobsChange Deletion(const std::string& name) {
    JobsChange change;
    change.set_delete_schedule(name);
    return change;
  }
  static JobsChange BackupAt(int64_t time_ms) {
    JobsChange change;
    change.mutable_record_backup()->set_time_ms(time_ms);
    return change;
  }
  // The error, if any.
  std::string Change(const JobsChange& change,
                     decltype(&BackupJobsApi::ChangeJobs) method = &BackupJobsApi::ChangeJobs) {
    backup::v1::ChangeJobsRequest request;
    *request.mutable_change() = change;
    const std::string error = Call(api_, method, request).header().error().message();
    return status_.ok() ? error : std::string(status_.message());
  }
  std::string Record(const JobsChange& change) {
    return Change(change, &BackupJobsApi::RecordBackup);
  }
  backup::v1::GetJobsResponse Jobs() {
    return Call(api_, &BackupJobsApi::GetJobs, backup::v1::GetJobsRequest());
  }
  void Poll() {
    for (int i = 0; i < 3; ++i) scheduler_.RunOnce();
  }
  // Returns the number of runs that were started so far.
  size_t RunsAt(int64_t since_midnight_ms) {
    clock_.SetWallMillis(kMidnight + since_midnight_ms);
    Poll();
    return runs_.size();
  }
  void End(absl::Status outcome = absl::OkStatus()) {
    runs_.back().outcome = std::move(outcome);
    Poll();
  }

  std::deque<Started> runs_;
  BackupJobsApi api_{&guard_, &store_, &clock_, &metrics_};
  BackupScheduler scheduler_{
      {&clock_, &store_, "pd-1", [this] { return leadership_.Current(); },
       [this](const backup::v1::Schedule& schedule, bool is_log) {
         runs_.push_back({schedule.name() + (is_log ? " log" : ""), std::nullopt});
         return std::make_unique<FakeRun>(&runs_.back());
       }}};
};

TEST_F(BackupJobsTest, AScheduleRunsAtOnceAndThenAtItsTimes) {
  EXPECT_EQ(RunsAt(kMinute), 0u);
  ASSERT_EQ(Change(Hourly("a", 30 * kMinute)), "");
  ASSERT_EQ(RunsAt(kMinute), 1u);
  EXPECT_EQ(RunsAt(3 * kMinute), 1u) << "it is still running";
  End();
  const backup::v1::ScheduleState state = Jobs().jobs().schedules(0);
  EXPECT_EQ(state.succeeded_ms(), kMidnight + kMinute);
  EXPECT_EQ(state.last_run().ended_ms(), kMidnight + 3 * kMinute);
  EXPECT_EQ(state.last_run().member(), "pd-1");
  EXPECT_EQ(Jobs().plans(0).due_ms(), kMidnight + 30 * kMinute);
  EXPECT_EQ(RunsAt(30 * kMinute - 1), 1u);
  EXPECT_EQ(RunsAt(30 * kMinute), 2u);
  End();
  EXPECT_EQ(RunsAt(90 * kMinute - 1), 2u);
  EXPECT_EQ(RunsAt(10 * kHour), 3u);
  End();
  EXPECT_EQ(RunsAt(10 * kHour + kMinute), 3u) << "one run makes up for all missed times";
  EXPECT_EQ(scheduler_.next_deadline(), clock_.Now() + BackupScheduler::kInterval);
}

TEST_F(BackupJobsTest, AFailedRunIsReportedAndRetriedAfterFiveMinutes) {
  ASSERT_EQ(Change(Hourly("a")), "");
  ASSERT_EQ(RunsAt(0), 1u);
  RunsAt(kMinute);
  End(absl::UnknownError("no space"));
  EXPECT_EQ(Jobs().jobs().schedules(0).last_run().error(), "no space");
  EXPECT_EQ(Jobs().jobs().schedules(0).succeeded_ms(), 0);
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_backup_failed{schedule=\"a\"} 1"));
  EXPECT_EQ(RunsAt(6 * kMinute - 1), 1u);
  EXPECT_EQ(RunsAt(6 * kMinute), 2u);
  End();
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_backup_failed{schedule=\"a\"} 0"));
  EXPECT_EQ(RunsAt(kHour - 1), 2u);
}

TEST_F(BackupJobsTest, AScheduleIsLateAfterTwoIntervalsWithoutSuccess) {
  ASSERT_EQ(Change(Hourly("a")), "");
  RunsAt(0);
  RunsAt(2 * kHour);
  EXPECT_FALSE(Jobs().plans(0).is_late());
  RunsAt(2 * kHour + 1);
  EXPECT_TRUE(Jobs().plans(0).is_late()) << "a run that hangs does not count";
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_backup_late{schedule=\"a\"} 1"));
  End(absl::UnknownError("stalled"));
  EXPECT_TRUE(Jobs().plans(0).is_late());
  End();
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_backup_late{schedule=\"a\"} 0"));
}

TEST_F(BackupJobsTest, SchedulesThatAreAlwaysDueTakeTurns) {
  for (const char* name : {"a", "b", "c"}) ASSERT_EQ(Change(Hourly(name)), "");
  std::string order;
  RunsAt(0);
  for (size_t i = 1; i <= 6; ++i) {
    ASSERT_EQ(RunsAt(static_cast<int64_t>(i) * 2 * kHour), i);
    order += runs_.back().name;
    End();
  }
  EXPECT_EQ(order, "abcabc");
}

TEST_F(BackupJobsTest, TheNextLeaderRepeatsARunThatWasInterruptedButNoneThatHasEnded) {
  ASSERT_EQ(Change(Hourly("a")), "");
  RunsAt(0);
  StepDown();
  EXPECT_EQ(RunsAt(kMinute), 1u);
  EXPECT_FALSE(runs_[0].is_alive);
  EXPECT_THAT(Change(Hourly("b")), HasSubstr("not leader"));
  EXPECT_THAT(metrics_.ToText(), Not(HasSubstr("flotilla_pd_backup"))) << "only the leader reports";
  BecomeLeader(Term(6));
  EXPECT_EQ(RunsAt(kMinute), 2u);
  // Another member may have led in between.
  StepDown();
  BecomeLeader(Term(8));
  ASSERT_EQ(RunsAt(kMinute), 3u);
  EXPECT_FALSE(runs_[1].is_alive);
  End();
  StepDown();
  BecomeLeader(Term(9));
  EXPECT_EQ(RunsAt(2 * kMinute), 3u);
}

TEST_F(BackupJobsTest, ARunIsNotRepeatedBecauseItsRecordIsSlowOrRefused) {
  ASSERT_EQ(Change(Hourly("a")), "");
  RunsAt(0);
  store_.Hold();
  End();
  EXPECT_EQ(store_.waiting(), 1u);
  store_.Release();
  ASSERT_EQ(RunsAt(kHour), 2u);
  store_.Lead(Term());
  End();
  EXPECT_EQ(RunsAt(kHour + kMinute), 2u);
  store_.Lead(Term(5));
  EXPECT_EQ(RunsAt(kHour + kMinute), 2u);
  EXPECT_EQ(Jobs().jobs().schedules(0).succeeded_ms(), kMidnight + kHour);
}

TEST_F(BackupJobsTest, DeletingOrReplacingAScheduleEndsItsRun) {
  ASSERT_EQ(Change(Hourly("a")), "");
  RunsAt(0);
  RunsAt(1);
  ASSERT_EQ(Change(Hourly("a", kMinute)), "");
  ASSERT_EQ(RunsAt(1), 2u);
  EXPECT_FALSE(runs_[0].is_alive);
  ASSERT_EQ(Change(Deletion("a")), "");
  EXPECT_EQ(RunsAt(9 * kHour), 2u);
  EXPECT_FALSE(runs_[1].is_alive);
  EXPECT_EQ(Change(Deletion("a")), "there is no schedule a");
  EXPECT_THAT(metrics_.ToText(), Not(HasSubstr("schedule=")));
  AuditApi audit(&guard_, &store_);
  const auto log = Call(audit, &AuditApi::GetEntries, audit::v1::GetEntriesRequest());
  ASSERT_EQ(log.entries_size(), 3);
  EXPECT_THAT(AuditText(log.entries(0)), HasSubstr("delete backup schedule a"));
}

TEST_F(BackupJobsTest, TheRecordOfAReplacedScheduleDoesNotCountForItsSuccessor) {
  ASSERT_EQ(Change(Hourly("a")), "");
  RunsAt(0);
  RunsAt(kMinute);
  store_.Hold();
  End();
  meta::v1::Command replacement;
  replacement.set_now_ms(clock_.WallMillis());
  *replacement.mutable_change_backup_jobs() = Hourly("a");
  ASSERT_TRUE(store_.Apply(replacement).ok());
  store_.Release();
  EXPECT_FALSE(Jobs().jobs().schedules(0).has_last_run());
  EXPECT_EQ(RunsAt(kMinute), 2u);
}

TEST_F(BackupJobsTest, AClockThatWasAheadDoesNotStopBackups) {
  RunsAt(1000 * kHour);
  ASSERT_EQ(Change(Hourly("a")), "");
  RunsAt(1000 * kHour);
  End();
  ASSERT_EQ(Record(BackupAt(clock_.WallMillis())), "");
  EXPECT_EQ(RunsAt(1000 * kHour - 1000), 1u) << "the next leader's clock may be a little behind";
  ASSERT_EQ(RunsAt(kMinute), 2u);
  End();
  ASSERT_EQ(Record(BackupAt(clock_.WallMillis())), "");
  EXPECT_EQ(Jobs().jobs().last_backup().time_ms(), clock_.WallMillis());
  EXPECT_EQ(RunsAt(kHour - 1), 2u);
  EXPECT_EQ(RunsAt(kHour), 3u);
  RunsAt(3 * kHour);
  EXPECT_TRUE(Jobs().plans(0).is_late());
}

TEST_F(BackupJobsTest, InvalidSchedulesAreRefused) {
  using Schedule = backup::v1::Schedule;
  const std::pair<std::function<void(Schedule&)>, const char*> cases[] = {
      {[](Schedule& s) { s.set_name(""); }, "name has 1 to 64"},
      {[](Schedule& s) { s.set_name("--help"); }, "name has 1 to 64"},
      {[](Schedule& s) { s.set_name("a b"); }, "name has 1 to 64"},
      {[](Schedule& s) { s.set_name(std::string(65, 'a')); }, "name has 1 to 64"},
      {[](Schedule& s) { s.set_every_ms(0); }, "1 s to 366 days"},
      {[](Schedule& s) { s.set_every_ms(366 * 24 * kHour + 1); }, "1 s to 366 days"},
      {[](Schedule& s) { s.set_offset_ms(-1); }, "offset"},
      {[](Schedule& s) { s.set_offset_ms(kHour); }, "offset"},
      {[](Schedule& s) { s.set_keep(0); }, "at least one backup"},
      {[](Schedule& s) { s.set_full_every(0); }, "at least one backup"},
      {[](Schedule& s) { s.clear_location(); }, "needs a location"},
      {[](Schedule& s) { s.set_token("../x"); }, "a token"},
      {[](Schedule& s) { s.set_location(std::string(140'000, 'a')); }, "the limit is 131072"}};
  for (const auto& [spoil, error] : cases) {
    JobsChange change = Hourly("a");
    spoil(*change.mutable_set_schedule());
    EXPECT_THAT(Change(change), HasSubstr(error));
  }
  JobsChange change;
  EXPECT_THAT(Change(change), HasSubstr("no change that a client may make"));
  change.mutable_record_run()->set_schedule("a");
  EXPECT_THAT(Change(change), HasSubstr("no change that a client may make"));
  EXPECT_EQ(Jobs().jobs().ByteSizeLong(), 0u);
}

TEST_F(BackupJobsTest, SchedulesAndMirrorsAreBounded) {
  for (int i = 0; i < kMaxSchedules; ++i) ASSERT_EQ(Change(Hourly(std::to_string(i))), "");
  EXPECT_EQ(Change(Hourly("more")), "there are 16 schedules, which is the limit");
  EXPECT_EQ(Change(Hourly("0")), "");
  JobsChange change;
  for (int i = 0; i <= kMaxMirrors; ++i) {
    change.mutable_set_mirror()->set_name(std::to_string(i));
    EXPECT_EQ(Change(change), i < kMaxMirrors ? "" : "there are 16 mirrors, which is the limit");
  }
  change.mutable_set_mirror()->set_name("0");
  change.mutable_set_mirror()->set_position(7);
  EXPECT_EQ(Change(change), "");
  EXPECT_EQ(Jobs().jobs().mirrors(0).position(), 7u);
  change.set_delete_mirror("0");
  EXPECT_EQ(Change(change), "");
  EXPECT_EQ(Change(change), "there is no mirror 0");
}

TEST_F(BackupJobsTest, OneProcessAtATimeSavesAMirrorAndNoneAfterItsPromotion) {
  const auto save = [this](uint64_t writer, uint64_t revision) {
    JobsChange change;
    change.mutable_set_mirror()->set_name("7");
    change.mutable_set_mirror()->set_writer(writer);
    change.mutable_set_mirror()->set_revision(revision);
    return Change(change);
  };
  for (const uint64_t revision : {1, 3, 2}) EXPECT_EQ(save(10, revision), "");
  EXPECT_THAT(save(20, 3), HasSubstr("has just saved"));
  EXPECT_EQ(save(20, 4), "");
  EXPECT_THAT(save(10, 5), HasSubstr("has taken the mirror over"));
  EXPECT_THAT(metrics_.ToText(), Not(HasSubstr("flotilla_pd_standby_lag_seconds 0\n")));
  JobsChange change;
  change.set_promote_mirror("7");
  ASSERT_EQ(Change(change), "");
  for (const uint64_t writer : {20, 30}) EXPECT_THAT(save(writer, 5), HasSubstr("was promoted"));
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_standby_lag_seconds 0\n"));
  change.set_delete_mirror("7");
  ASSERT_EQ(Change(change), "");
  EXPECT_THAT(save(20, 5), HasSubstr("--forget"));
}

TEST_F(BackupJobsTest, ARunEndsAtItsTimeLimit) {
  JobsChange change = Hourly("a");
  change.mutable_set_schedule()->set_time_limit_ms(kMinute);
  ASSERT_EQ(Change(change), "");
  ASSERT_EQ(RunsAt(0), 1u);
  clock_.Advance(std::chrono::seconds(61));
  Poll();
  EXPECT_FALSE(runs_[0].is_alive);
  EXPECT_THAT(Jobs().jobs().schedules(0).last_run().error(), HasSubstr("time limit of 60 s"));
}

TEST_F(BackupJobsTest, ALogRunsBesideTheBackupsAndBeginsAgainAfterAFailure) {
  JobsChange change = Hourly("a");
  change.mutable_set_schedule()->set_has_log(true);
  ASSERT_EQ(Change(change), "");
  ASSERT_EQ(RunsAt(0), 2u);
  EXPECT_EQ(runs_[0].name, "a log");
  End();
  runs_[0].outcome = absl::UnknownError("no space");
  EXPECT_EQ(RunsAt(1), 2u);
  EXPECT_TRUE(Jobs().plans(0).has_failing_log());
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_backup_failed{schedule=\"a\"} 1"));
  clock_.Advance(std::chrono::milliseconds(kLogRetryMs));
  ASSERT_EQ(RunsAt(2 * kMinute), 3u);
  EXPECT_FALSE(Jobs().plans(0).has_failing_log());
  ASSERT_EQ(Change(Deletion("a")), "");
  Poll();
  EXPECT_FALSE(runs_[2].is_alive);
}

TEST_F(BackupJobsTest, ClientsRecordOnlyBackupsOfThePastAndTheNewestCounts) {
  EXPECT_THAT(metrics_.ToText(), Not(HasSubstr("flotilla_pd_backup_age_seconds")));
  for (const JobsChange& change : {Hourly("a"), Deletion("a"), BackupAt(kMidnight + kHour),
                                   BackupAt(0), BackupAt(INT64_MIN)}) {
    EXPECT_EQ(Record(change), "the request has no backup of the past");
  }
  EXPECT_EQ(Record(BackupAt(kMidnight - kMinute)), "");
  EXPECT_EQ(Record(BackupAt(kMidnight - kHour)), "");
  EXPECT_THAT(metrics_.ToText(), HasSubstr("\nflotilla_pd_backup_age_seconds 60"));
}

TEST_F(BackupJobsTest, FeedsAreTheBarriersWithTheirPrefixUntilTheyExpire) {
  for (const char* id : {"feed-indexer", "backup-1"}) {
    meta::v1::Command command;
    meta::v1::GcBarrier& barrier = *command.mutable_set_gc_barrier()->mutable_barrier();
    barrier.set_barrier_id(id);
    barrier.set_barrier_ts(static_cast<uint64_t>(kMidnight) << kLogicalBits);
    barrier.set_expires_at_ms(kMidnight + kHour);
    ASSERT_TRUE(store_.Apply(command).ok());
  }
  RunsAt(kMinute);
  ASSERT_EQ(Jobs().feeds_size(), 1);
  EXPECT_EQ(Jobs().feeds(0).expires_in_ms(), 59 * kMinute);
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_feed_lag_seconds{feed=\"indexer\"} 60"));
  RunsAt(kHour + 1);
  EXPECT_EQ(Jobs().feeds_size(), 0);
}

TEST_F(BackupJobsTest, OnlyPdDatesATakeover) {
  JobsChange change;
  change.mutable_record_takeover();
  EXPECT_EQ(Change(change), "");
  keyspace::v1::GetSuccessionResponse succession;
  DescribeTakeovers(MustRead(store_.reader().BackupJobs()), "", succession);
  EXPECT_NE(succession.taken_over_at(), 0u);
  change.set_timestamp(1);
  EXPECT_THAT(Change(change), HasSubstr("no change that a client may make"));
}

TEST(TakeoversTest, BeyondTheLimitTheOldestCountForAllKeys) {
  backup::v1::Jobs jobs;
  const auto time_of = [&jobs](const std::optional<std::string>& name) {
    keyspace::v1::GetSuccessionResponse response;
    DescribeTakeovers(jobs, name, response);
    return response.taken_over_at();
  };
  constexpr uint64_t kLimit = kMaxTakeovers;
  for (uint64_t i = 1; i <= kLimit + 9; ++i) {
    JobsChange change;
    change.mutable_record_takeover()->set_keyspace(std::to_string(i));
    change.set_timestamp(i);
    RecordTakeover(jobs, change);
    EXPECT_EQ(time_of("") != 0, i > kLimit);
  }
  EXPECT_EQ(jobs.takeovers_size(), kMaxTakeovers);
  EXPECT_EQ(time_of("1"), 10u);
  EXPECT_EQ(time_of("11"), 11u);
  EXPECT_EQ(time_of(std::nullopt), kLimit + 9);
}

}  // namespace
}  // namespace flotilla::pd
