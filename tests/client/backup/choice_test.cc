// Which backup and which log a restore takes, and what it and a listing say about them.
#include "client/backup/choice.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "client/backup/log_writer.h"
#include "client/toolkit/time_text.h"
#include "common/base/proto_text.h"
#include "tests/client/backup/log_fixture.h"

namespace flotilla::backup {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST_F(LogTest, TheLogOfTheChosenKeysIsTaken) {
  is_partial_ = true;
  WriteSample();
  set_.set_keyspace("other");
  BeginLog(1);
  Backup(2, 3, {{"other", "1"}});
  Append(40);
  EXPECT_THAT(At(kLatest), HasSubstr("choose one with --keyspace"));
  options_.keyspace = "shop";
  EXPECT_EQ(At(kLatest), "a=secret b=1 c=2 ");
  options_.keyspace.reset();
  is_partial_ = false;
  BeginLog(1);
  Backup(2, 3, {{"all", "1"}});
  Append(20);
  for (const uint64_t timestamp : {kLatest, uint64_t{15}}) EXPECT_EQ(At(timestamp), "all=1 ");
}

TEST_F(LogTest, ALaterLogCountsOnceItHasABackupAndTwoClustersAreNeverMixed) {
  WriteSample();
  BeginLog(40, /*cluster_id=*/2);
  Append(50);
  EXPECT_EQ(At(kLatest), "a=secret b=1 c=2 ");
  Backup(42, 43, {{"restored", "1"}});
  for (const uint64_t timestamp : {kLatest, uint64_t{45}}) {
    EXPECT_THAT(At(timestamp), HasSubstr("has backups of 2 clusters; choose --cluster 0"));
  }
  options_.cluster_id = 0;
  EXPECT_EQ(At(kLatest), "a=secret b=1 c=2 ");
  options_.cluster_id = 2;
  EXPECT_EQ(At(kLatest), "restored=1 ");
  BeginLog(44, /*cluster_id=*/3);
  Backup(45, 46, {});
  Append(60);
  EXPECT_EQ(At(kLatest), "restored=1 ");
}

TEST_F(LogTest, ARestoreWithoutAnIdGuessesNeitherTheKeysNorTheCluster) {
  const auto chosen = [this](std::optional<uint64_t> cluster,
                             const std::optional<std::string>& keyspace) {
    std::vector<std::string> incomplete;
    const auto manifest = BackupToRestore(*archive_, cluster, keyspace, incomplete);
    return manifest.ok() ? manifest->summary.id() : manifest.status().ToString();
  };
  is_partial_ = true;
  Backup(1, 2, {});
  const std::string shop = Backup(2, 3, {});
  EXPECT_EQ(chosen({}, {}), shop);
  set_.set_keyspace("other");
  Backup(4, 5, {});
  EXPECT_THAT(chosen({}, {}),
              HasSubstr("has only keyspace other, but " + shop + " has keyspace shop"));
  EXPECT_EQ(chosen({}, "shop"), shop);
  is_partial_ = false;
  const std::string all = Backup(6, 7, {});
  EXPECT_EQ(chosen({}, {}), all);
  BeginLog(8, /*cluster_id=*/2);
  const std::string foreign = Backup(8, 9, {});
  EXPECT_THAT(chosen({}, "other"), HasSubstr("--cluster 2, whose newest backup is " + foreign));
  EXPECT_EQ(chosen(0, "other"), all);
  EXPECT_THAT(chosen(3, {}), HasSubstr("no complete backup of cluster 3"));
  files_[all + "/manifest.jsonl"] = "rotten";
  EXPECT_THAT(chosen(0, {}), HasSubstr("give the id of another backup"));
  EXPECT_EQ(chosen(2, {}), foreign);
}

TEST_F(LogTest, ADamagedEndOfTheLogLeavesTheEarlierTimes) {
  WriteSample();
  files_[SegmentPaths().back()] = "rotten";
  EXPECT_EQ(At(20), "a=secret b=1 ");
  for (const uint64_t timestamp : {kLatest, uint64_t{21}}) {
    EXPECT_THAT(At(timestamp),
                HasSubstr("its checksum is wrong; the last time before that is --at 20"));
  }
  BeginLog(40);
  Backup(42, 43, {{"new", "1"}});
  Append(50);
  EXPECT_EQ(At(kLatest), "new=1 ");
}

TEST_F(LogTest, OnlyTimesThatCanBeRestoredArePromised) {
  const auto first_time = [this] {
    const Log log = ListLogs(*archive_).value().at(0);
    return ReachOf(*archive_, log, archive_->List().value())
        .value()
        .value_or(std::pair(0, 0))
        .first;
  };
  WriteSample();
  const std::string second = Backup(32, 33, {{"a", "1"}});
  is_partial_ = true;
  Backup(34, 35, {});
  is_partial_ = false;
  Append(40);
  EXPECT_EQ(first_time(), 3u);
  files_.erase(SegmentPaths()[1]);
  EXPECT_EQ(first_time(), 33u) << "a segment after the first backup is missing";
  std::erase_if(files_, [&](const auto& file) {
    return file.first.starts_with(second) && file.first.ends_with(".rows");
  });
  EXPECT_EQ(first_time(), 0u) << "the second lacks a file, and the third has only one keyspace";
}

TEST_F(LogTest, TheLastTimeThatIsPrintedLiesWithinTheLog) {
  const uint64_t next = client::TimestampAt(std::chrono::milliseconds(1'800'000'000'001));
  const auto parsed = [](uint64_t end) {
    return toolkit::ParseTime(LastTimeText(end), 0, absl::UTCTimeZone()).value();
  };
  for (const uint64_t end : {next - 1, next, next + 7}) EXPECT_EQ(parsed(end), next - 1);
}

TEST_F(LogTest, RawKeysThatNeitherTheLogNorTheBackupHasAreNamed) {
  set_.set_keyspace_id(1);
  set_.set_transactional(true);
  WriteSample();
  EXPECT_THAT(Plan(30).value().manifest.contents.left_out(),
              ElementsAre(HasSubstr("has none of them: shop")));
}

TEST_F(LogTest, TheDamageOfAnotherKeyspacesLogBlocksNothing) {
  WriteSample();
  is_partial_ = true;
  set_.set_keyspace("other");
  schedule_ = ScheduleOfLog({"other"});
  BeginLog(40);
  Backup(42, 43, {});
  for (const uint64_t resolved : {50, 60, 70}) Append(resolved);
  for (const size_t segment : {4, 5, 3}) {
    files_[SegmentPaths()[segment]] = "rotten";
    EXPECT_EQ(PruneLogs(*archive_), absl::OkStatus());
    options_.keyspace.reset();
    EXPECT_EQ(At(kLatest), "a=secret b=1 c=2 ");
    options_.keyspace = "other";
    EXPECT_THAT(At(kLatest), HasSubstr("DATA_LOSS")) << segment;
  }
}

TEST_F(LogTest, AnOlderLogDoesNotStandInForItsUnreadableSuccessor) {
  WriteSample();
  schedule_ = ScheduleOfLog({});
  BeginLog(40);
  Backup(42, 43, {});
  Append(50);
  files_[SegmentPaths().back()] = "rotten";
  EXPECT_THAT(At(kLatest), HasSubstr("the last time before that is --at 30"));
  EXPECT_THAT(At(45), HasSubstr("DATA_LOSS"));
  EXPECT_EQ(At(30), "a=secret b=1 c=2 ");
}

TEST_F(LogTest, TheListedGapsAreTheTimesThatARestoreRefuses) {
  WriteSample();
  Append(40, {Change(Event::GAP, 31, "b", "c", 35), Change(Event::GAP, 33, "c", "d", 42)});
  Append(50, {Change(Event::GAP, 41, "c", "d", 42)});
  Append(60);
  Append(70, {Change(Event::GAP, 65, "a", "b", 67)});
  Append(80);
  const auto list = [this] { return ListGaps(*archive_, ListLogs(*archive_)->at(0)).value(); };
  const Gaps gaps = list();
  EXPECT_EQ(gaps.erased.size(), 2u);
  EXPECT_EQ(gaps.unknown_until, 10u) << "the first segment has no `gaps_since`";
  for (uint64_t time = 3; time <= 80; ++time) {
    const auto has_it = [time](const v1::Gap& gap) {
      return gap.first() <= time && time <= gap.last();
    };
    EXPECT_NE(Plan(time).ok(), std::ranges::any_of(gaps.erased, has_it)) << time;
  }
  files_.erase(SegmentPaths()[4]);
  EXPECT_EQ(OneLineText(list().missing.at(0)), "first: 41 last: 50");
}

}  // namespace
}  // namespace flotilla::backup
