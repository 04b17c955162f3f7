// Continuous logs and their replay. "FailureN" is a line of docs/internals/backup_internals.md.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "client/backup/choice.h"
#include "client/backup/log_scrubber.h"
#include "tests/client/backup/log_fixture.h"

namespace flotilla::backup {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST_F(LogTest, EveryFlippedBitAndEveryTruncationIsNamed) {
  for (const char key : {'\0', 'k'}) {
    Reset(key);
    WriteSample();
    ASSERT_EQ(At(30), "a=secret b=1 c=2 ");
    for (const std::string& path : SegmentPaths()) {
      std::string& data = files_[path];
      const std::string whole = data;
      for (size_t i = 0; i < whole.size(); ++i) {
        data[i] = static_cast<char>(data[i] ^ (1 << i % 8));
        ASSERT_THAT(At(30), HasSubstr("DATA_LOSS: there/" + path)) << i;
        data.resize(i);
        ASSERT_THAT(At(30), HasSubstr("DATA_LOSS: there/" + path)) << i;
        data = whole;
      }
    }
  }
}

TEST_F(LogTest, AMissingSegmentIsNamedAndEarlierTimesStay) {
  WriteSample();
  const std::vector<std::string> paths = SegmentPaths();
  const Files whole = files_;
  files_.erase(paths[0]);
  EXPECT_THAT(At(30), HasSubstr("the segment that reaches timestamp 10 is missing"));
  files_ = whole;
  files_.erase(paths[1]);
  EXPECT_THAT(At(30), HasSubstr("the segment that reaches timestamp 20 is missing"));
  EXPECT_THAT(At(15), HasSubstr("the segment that reaches timestamp 15 is missing"));
  EXPECT_EQ(At(10), "a=secret b=0 ");
  files_[paths[1]] = whole.at(paths[0]);
  EXPECT_THAT(At(30), HasSubstr(paths[1] + " is damaged: it is not the segment of this name"));
}

TEST_F(LogTest, ASegmentThatReachesNoFurtherIsMissedToo) {
  Backup(2, 3, {});
  Append(10);
  Append(10, {PutAt(12, "early", "1")});
  Append(20);
  EXPECT_EQ(At(20), "early=1 ");
  files_.erase(SegmentPaths()[1]);
  EXPECT_THAT(At(20), HasSubstr("is missing"));
}

TEST_F(LogTest, AnEncryptedLogIsListedWithoutItsKeyAndShowsNothingElse) {
  Reset('k');
  WriteSample();
  for (const auto& [path, data] : files_) {
    for (const char* word : {"secret", "shop"}) EXPECT_EQ(data.find(word), data.npos) << path;
  }
  Open('w');
  EXPECT_THAT(At(30), HasSubstr("is encrypted with another key"));
  Open(0);
  EXPECT_THAT(At(kLatest), HasSubstr("give its key with --key-file"));
  EXPECT_EQ(ListLogs(*archive_).value().at(0).last.resolved(), 30u);
}

TEST_F(LogTest, WhatALaterReleaseWritesIsRefused) {
  WriteSample();
  Append(40, {Change(static_cast<Event::Kind>(9), 35, "a")});
  EXPECT_THAT(At(40), HasSubstr("needs a later release"));
  next_.set_format(kFormat + 1);
  Append(50);
  EXPECT_THAT(At(50), HasSubstr("has the format 2"));
}

TEST_F(LogTest, Failure19ALogReachesOnlyAsFarAsItsSegmentsAreComplete) {
  EXPECT_THAT(At(kLatest), HasSubstr("has no continuous log"));
  WriteSample();
  Append(32, {PutAt(31, "c", "3"), PutAt(35, "c", "ahead of the other keys")});
  files_[next_.log() + "/0000000004-32.changes.1f.part"] = "an interrupted upload";
  EXPECT_EQ(At(kLatest), "a=secret b=1 c=3 ");
  for (const uint64_t outside : {2, 33, 35}) {
    EXPECT_THAT(At(outside), HasSubstr("OUT_OF_RANGE: no log of these keys reaches")) << outside;
  }
}

TEST_F(LogTest, ASegmentThatASecondProcessHasOverwrittenIsDamage) {
  WriteSample();
  next_.set_writer(7);
  next_.set_writer_since(next_.number());
  Append(40);
  EXPECT_EQ(KeysAt(40).status(), absl::OkStatus());
  next_.set_writer(0);
  next_.set_writer_since(0);
  Append(50);
  EXPECT_TRUE(absl::IsDataLoss(KeysAt(50).status())) << At(50);
}

TEST_F(LogTest, Failure20ASegmentIsNeverOverwritten) {
  WriteSample();
  const Segment rival = Next(45, {});
  Append(40, {PutAt(35, "c", "3")});
  EXPECT_TRUE(absl::IsAlreadyExists(Write(rival)));
  EXPECT_EQ(At(kLatest), "a=secret b=1 c=3 ");
}

TEST_F(LogTest, Failure21ARestoreIsAChangeAndTheTimesThatItErasedAreRefused) {
  WriteSample();
  Append(40, {Change(Event::GAP, 31, "b", "c", 45)});
  Append(50, {Change(Event::DELETE_RANGE, 45, "b", "c"), PutAt(47, "bb", "restored")});
  EXPECT_EQ(At(30), "a=secret b=1 c=2 ");
  for (const uint64_t lost : {31, 44}) {
    EXPECT_THAT(At(lost), HasSubstr("the last time before that is --at 30")) << lost;
  }
  EXPECT_EQ(At(45), "a=secret c=2 ");
  EXPECT_EQ(At(47), "a=secret bb=restored c=2 ");
  options_.prefix = "a";
  EXPECT_EQ(Plan(44).status(), absl::OkStatus());
}

TEST_F(LogTest, ADeletedKeyspaceIsRestoredUpToItsLastChangeAndNamedAfterIt) {
  WriteSample();
  AppendWithoutSet(40);
  EXPECT_EQ(At(30), "a=secret b=1 c=2 ");
  EXPECT_THAT(At(40), HasSubstr("keyspace shop were deleted; the log has them until"));
  set_.set_keyspace_id(kHistoryBit | 2);
  Append(50, {PutAt(45, "new", "1")});
  EXPECT_EQ(At(50), "new=1 ");
  EXPECT_EQ(CheckComplete(Plan(50).value(), options_), absl::OkStatus());
}

TEST_F(LogTest, AKeyspaceThatMayHaveExistedAtTheTimeMakesARestorePartial) {
  const auto check = [this](uint64_t timestamp) {
    return CheckComplete(Plan(timestamp).value(), options_).ToString();
  };
  for (const std::string log : {"running", "interrupted", "old"}) {
    SCOPED_TRACE(log);
    Reset();
    set_.set_keyspace("shop");
    set_.set_keyspace_id(kHistoryBit | 1);
    WriteSample();
    set_.set_keyspace("other");
    set_.set_keyspace_id(kHistoryBit | 2);
    Segment without_shop = Next(40, {});
    if (log == "interrupted") without_shop.body.mutable_unlisted()->set_last(45);
    if (log == "old") without_shop.header.clear_gaps_since();
    ASSERT_EQ(Write(without_shop), absl::OkStatus());
    Append(50);
    EXPECT_EQ(check(30), "OK");
    EXPECT_THAT(check(39), HasSubstr("keyspace shop were deleted or disabled"));
    EXPECT_EQ(check(44) == "OK", log == "running");
    EXPECT_EQ(check(50) == "OK", log != "old");
  }
  options_.allows_partial = true;
  EXPECT_EQ(check(50), "OK");
}

TEST_F(LogTest, ABackupThatLacksUsableKeysMakesARestorePartial) {
  const auto check = [this](const std::string& left_out) {
    Manifest manifest;
    manifest.contents.add_left_out(left_out);
    return CheckComplete(Original::Of(*archive_, manifest, options_), options_).ToString();
  };
  EXPECT_EQ(check("keyspace a, which is archived"), "OK");
  EXPECT_THAT(check("keyspace a, which is not enabled"), HasSubstr("lacks keyspace a"));
  options_.keyspace = "b";
  EXPECT_EQ(check("keyspace a, which is not enabled"), "OK");
  EXPECT_THAT(check(kDeletedRanges), HasSubstr("--partial"));
}

TEST_F(LogTest, AKeyspaceThatWasDisabledNeedsALaterBackup) {
  WriteSample();
  AppendWithoutSet(40);
  Append(50);
  Append(60);
  EXPECT_THAT(At(55), HasSubstr("keyspace shop were disabled"));
  Backup(52, 53, {{"unlogged", "1"}});
  EXPECT_EQ(At(55), "unlogged=1 ");
}

TEST_F(LogTest, RawKeysWithoutHistoryAreThoseOfTheBackupAndReplaceNothing) {
  set_.set_keyspace_id(1);
  Backup(2, 3, {{"a", "1"}});
  AppendWithoutSet(10);
  EXPECT_EQ(At(10), "a=1 ");
  EXPECT_THAT(Plan(10).value().manifest.contents.left_out(), ElementsAre(HasSubstr("no history")));
  EXPECT_THAT(Plan(10).value().defects, ElementsAre(HasSubstr("no history")));
  options_.replaces = true;
  EXPECT_THAT(At(10), HasSubstr("they stay as they are"));
}

TEST_F(LogTest, TheFirstPlainKeysDoNotLookLikeThoseOfApiV1) {
  set_.Clear();
  set_.set_transactional(true);
  Backup(2, 3, {});
  Append(10, {PutAt(5, "m", "1"), PutAt(5, "t", "2"), PutAt(5, "z", "3")});
  EXPECT_EQ(At(10), "m=1 t=2 z=3 ");
  const Original original = Plan(10).value();
  for (const v1::Part& part : original.manifest.contents.sets(0).parts()) {
    const KeyRange range{part.start(), part.end()};
    EXPECT_TRUE(part.sums().rows() == 0 || !(range.Contains("r") || range.Contains("x")));
  }
}

TEST_F(LogTest, ManyChangesAreCutIntoParts) {
  Backup(2, 3, {{"k1", "old"}, {"k3", "old"}});
  const std::string large(5 << 20, 'v');
  Append(10, {PutAt(5, "k0", large), PutAt(5, "k1", large), PutAt(5, "k2", "new")});
  EXPECT_EQ(Plan(10).value().manifest.contents.sets(0).parts_size(), 3);
  EXPECT_TRUE(KeysAt(10).value() ==
              Keys({{"k0", large}, {"k1", large}, {"k2", "new"}, {"k3", "old"}}));
}

TEST_F(LogTest, PruningKeepsWhatTheOldestBackupNeeds) {
  const std::string first = Backup(2, 3, {});
  Append(10);
  Append(20);
  Append(30, {PutAt(45, "early", "1")});
  Append(40);
  const std::string second = Backup(42, 43, {});
  Append(50);
  ASSERT_EQ(PruneLogs(*archive_), absl::OkStatus());
  EXPECT_EQ(SegmentPaths().size(), 5u);
  files_[first + "/manifest.jsonl"] = "unreadable";
  ASSERT_EQ(PruneLogs(*archive_), absl::OkStatus());
  EXPECT_EQ(SegmentPaths().size(), 5u);
  files_.erase(first + "/manifest.jsonl");
  ASSERT_EQ(PruneLogs(*archive_), absl::OkStatus());
  EXPECT_EQ(SegmentPaths().size(), 4u);
  EXPECT_EQ(At(50), "early=1 ");
}

class ScrubTest : public LogTest {
 protected:
  ScrubTest() {
    WriteSample();
    Append(40);
    Append(50);
    names_ = ListLogs(*archive_).value().at(0).segments;
  }

  std::string Scrub() const {
    LogScrubber scrubber(archive_.get(), std::nullopt);
    for (const SegmentName& name : names_) scrubber.Add(name);
    return scrubber.Step().ToString();
  }

  std::vector<SegmentName> names_;
};

TEST_F(ScrubTest, ItFindsWhatARestoreOfTheEndWouldFailAt) {
  EXPECT_EQ(Scrub(), "OK");
  const std::string path = SegmentPaths()[1];
  Segment rival = ReadSegment(*archive_, names_[1]).value();
  rival.header.set_writer(7);
  rival.header.set_writer_since(1);
  files_[path] = EncodeSegment(rival, std::nullopt);
  EXPECT_THAT(Scrub(), HasSubstr("segment 1 was overwritten"));
  files_[path].pop_back();
  EXPECT_THAT(Scrub(), HasSubstr("DATA_LOSS: there/" + path));
  files_.erase(path);
  EXPECT_THAT(Scrub(), HasSubstr("segment 1 is missing"));
  names_.erase(names_.begin() + 1);
  EXPECT_THAT(Scrub(), HasSubstr("segment 1 is missing"));
  files_.clear();
  EXPECT_THAT(Scrub(), HasSubstr("DATA_LOSS"));
}

TEST_F(ScrubTest, ItIgnoresWhatTheNewestBackupDoesNotNeed) {
  files_.erase(SegmentPaths()[1]);
  Backup(29, 29, {});
  EXPECT_THAT(Scrub(), HasSubstr("is missing"));
  EXPECT_THAT(At(50), HasSubstr("is missing"));
  Backup(30, 31, {{"a", "1"}});
  EXPECT_EQ(Scrub(), "OK");
  EXPECT_EQ(At(50), "a=1 ");
}

// Random changes, one for each timestamp, and the keys after each.
struct History {
  static constexpr uint64_t kEnd = 60;

  explicit History(env::Random& random) {
    const auto any_key = [&] { return "k" + std::to_string(random.Uniform(8)); };
    for (uint64_t timestamp = 2; timestamp <= kEnd; ++timestamp) {
      Keys& keys = states.emplace_back(Keys(states.back()));
      const std::string key = random.Chance(0.05) ? "" : any_key();
      const std::string end = random.Chance(0.2) ? "" : any_key();
      if (random.Chance(0.3) && !KeyRange{key, end}.IsEmpty()) {
        events.push_back(Change(Event::DELETE_RANGE, timestamp, key, end));
        keys.erase(keys.lower_bound(key), end.empty() ? keys.end() : keys.lower_bound(end));
      } else if (random.Chance(0.2)) {
        events.push_back(Change(Event::DELETE, timestamp, key));
        keys.erase(key);
      } else {
        keys[key] = random.Chance(0.1) ? "" : std::to_string(timestamp);
        events.push_back(PutAt(timestamp, key, keys[key]));
      }
    }
  }

  // Raw keys are read at different times.
  Keys ReadBetween(uint64_t first, uint64_t last, env::Random& random) const {
    Keys keys = states[random.Between(first, last)];
    keys.erase(keys.lower_bound("k4"), keys.end());
    const Keys& other = states[random.Between(first, last)];
    keys.insert(other.lower_bound("k4"), other.end());
    return keys;
  }

  std::vector<Event> events;
  std::vector<Keys> states{2};
};

TEST_F(LogTest, EveryTimeEqualsTheModelAlsoAfterPruning) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(::testing::Message() << "seed " << seed);
    env::Random random(seed);
    const History history(random);
    Reset();
    // Changes come early, and again after a restart of the log.
    for (std::set<uint64_t> written; next_.after() < History::kEnd;) {
      const uint64_t resolved = std::min(next_.after() + random.Uniform(8), History::kEnd);
      std::vector<Event> events;
      for (const Event& event : history.events) {
        const uint64_t timestamp = event.timestamp();
        const bool is_due = timestamp <= resolved && !written.contains(timestamp);
        const bool is_near = timestamp > next_.after() && timestamp < resolved + 10;
        if (!is_due && !(is_near && random.Chance(0.2))) continue;
        written.insert(timestamp);
        events.insert(events.begin() + random.Uniform(events.size() + 1), event);
      }
      Append(resolved, events);
    }
    const std::string first = Backup(5, 10, history.ReadBetween(5, 10, random));
    Backup(35, 40, history.ReadBetween(35, 40, random));
    for (uint64_t timestamp = 10; timestamp <= History::kEnd; ++timestamp) {
      if (timestamp == 40) {
        ASSERT_EQ(archive_->Delete(first), absl::OkStatus());
      }
      ASSERT_EQ(PruneLogs(*archive_), absl::OkStatus());
      const absl::StatusOr<Keys> keys = KeysAt(timestamp);
      ASSERT_EQ(keys.status(), absl::OkStatus()) << timestamp;
      ASSERT_EQ(*keys, history.states[timestamp]) << timestamp;
    }
    EXPECT_LT(SegmentPaths().size(), next_.number());
  }
}

}  // namespace
}  // namespace flotilla::backup
