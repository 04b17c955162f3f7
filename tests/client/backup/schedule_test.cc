#include "client/backup/schedule.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "client/backup/log_writer.h"
#include "common/env/random.h"

namespace flotilla::backup {
namespace {

class RetentionTest : public ::testing::Test {
 protected:
  static constexpr int64_t kEveryMs = 1000;

  RetentionTest() {
    schedule_.set_name("nightly");
    schedule_.set_every_ms(kEveryMs);
    schedule_.set_keep(2);
    schedule_.set_full_every(7);
  }

  v1::Summary& Add(const std::vector<std::string>& needs = {}) {
    now_ms_ += kEveryMs;
    v1::Summary summary;
    summary.set_id(NewBackupId(now_ms_, 0));
    summary.set_timestamp(client::TimestampAt(std::chrono::milliseconds(now_ms_)));
    summary.set_schedule(schedule_.name());
    *summary.mutable_needs() = {needs.begin(), needs.end()};
    return *backups_.emplace_back(Listed{summary.id(), true, summary}).summary;
  }

  // Deletes them in their order, as Archive::Delete would allow it.
  void Expire() {
    for (const std::string& id : ExpiredBackups(backups_, schedule_, /*cluster_id=*/0, now_ms_)) {
      ASSERT_EQ(std::erase_if(backups_, [&](const Listed& one) { return one.id == id; }), 1u);
      for (const Listed& other : backups_) {
        ASSERT_THAT(other.summary->needs(), ::testing::Not(::testing::Contains(id)));
      }
    }
  }

  v1::Schedule schedule_;
  std::vector<Listed> backups_;
  int64_t now_ms_ = 1'800'000'000'000;
};

TEST_F(RetentionTest, ASpanKeepsTheBackupThatItsFirstMomentNeedsAndDropsThoseOfTheLog) {
  schedule_.set_keep(1);
  schedule_.set_keep_for_ms(3 * kEveryMs);
  Add().set_schedule("");
  Add().set_schedule(ScheduleOfLog({"another keyspace"}));
  Add().set_schedule(ScheduleOfLog({}));
  std::vector<std::string> kept = {backups_[0].id, backups_[1].id};
  for (int run = 0; run < 8; ++run) {
    Add();
    for (Listed& one : backups_) one.summary->set_finished(one.summary->timestamp() + (1 << 18));
    // The fourth newest had not ended at the start of the span.
    if (run >= 3) kept.push_back(backups_.back().id);
    Expire();
  }
  std::vector<std::string> left;
  for (const Listed& one : backups_) left.push_back(one.id);
  EXPECT_EQ(left, kept);
}

TEST_F(RetentionTest, ExtraRunsDoNotPushEarlierIntervalsOut) {
  Add();
  const std::string yesterday = Add().id();
  Add();
  for (int run = 0; run < 5; ++run) {
    now_ms_ -= kEveryMs - 1;
    Add();
    Expire();
  }
  ASSERT_EQ(backups_.size(), 3u);
  EXPECT_EQ(backups_.front().id, yesterday);
}

TEST_F(RetentionTest, OnlyOldBackupsOfTheScheduleThatNoOtherNeedsAreDeleted) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    SCOPED_TRACE(::testing::Message() << "seed " << seed);
    env::Random random(seed);
    backups_.clear();
    schedule_.set_keep(random.Between(1, 3));
    std::vector<std::string> own;
    std::vector<std::string> foreign;
    for (int run = 0; run < 20; ++run) {
      std::vector<std::string> needs;
      for (const Listed& older : backups_) {
        if (older.is_complete && random.Chance(0.2)) needs.push_back(older.id);
      }
      v1::Summary& added = Add(needs);
      if (random.Chance(0.1)) added.clear_schedule();
      if (random.Chance(0.1)) added.set_cluster_id(2);
      backups_.back().is_complete = random.Chance(0.8);
      if (added.schedule().empty() || added.cluster_id() != 0) {
        foreign.push_back(added.id());
      } else if (backups_.back().is_complete) {
        own.push_back(added.id());
      }
      if (own.size() > schedule_.keep()) own.erase(own.begin());
      ASSERT_NO_FATAL_FAILURE(Expire());
      std::vector<std::string> left;
      std::vector<std::string> allowed = own;
      allowed.insert(allowed.end(), foreign.begin(), foreign.end());
      for (const Listed& one : backups_) left.push_back(one.id);
      ASSERT_THAT(left, ::testing::IsSupersetOf(allowed));
      for (const Listed& one : backups_) {
        allowed.insert(allowed.end(), one.summary->needs().begin(), one.summary->needs().end());
        // It can be resumed.
        if (!one.is_complete && (own.empty() || one.id > own.back())) allowed.push_back(one.id);
      }
      ASSERT_THAT(left, ::testing::IsSubsetOf(allowed));
    }
  }
}

TEST_F(RetentionTest, NothingBeforeAnUnreadableBackupIsDeleted) {
  for (int i = 0; i < 5; ++i) Add();
  backups_[1].summary = absl::DataLossError("damaged");
  EXPECT_THAT(ExpiredBackups(backups_, schedule_, 0, now_ms_),
              ::testing::ElementsAre(backups_[2].id));
}

TEST_F(RetentionTest, FullBackupsRecurAlsoIfTheIncrementsBetweenThemHaveExpired) {
  std::string kinds;
  std::string full;
  for (int run = 0; run < 15; ++run) {
    const std::string parent = ParentFor(backups_, schedule_, "", now_ms_ + kEveryMs - 10);
    if (parent.empty()) {
      full = Add().id();
    } else {
      Add({full}).set_parent(parent);
    }
    kinds += parent.empty() ? 'F' : 'i';
    Expire();
  }
  EXPECT_EQ(kinds, "FiiiiiiFiiiiiiF");
  EXPECT_EQ(ParentFor(backups_, schedule_, "another key", now_ms_), "");
}

}  // namespace
}  // namespace flotilla::backup
