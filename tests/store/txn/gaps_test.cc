// Scans skip runs of deleted keys that earlier ones have found, and still give the same answers.
#include "store/txn/gaps.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/coding.h"
#include "common/env/random.h"
#include "tests/store/txn/command_runner.h"
#include "tests/store/txn/whole_scan.h"

namespace flotilla::store::txn {
namespace {

class GapsTest : public ::testing::Test {
 protected:
  // A snapshot with its gaps, and the last entry in it.
  struct Taken {
    GapIndex::View view;
    uint64_t applied = 0;
    uint64_t generation = 0;
  };

  static std::string Job(uint64_t number) { return fmt::format("job{:07}", number); }

  // Like an apply worker, this calls OnWrite before the write is visible in the engine.
  void Announce(uint64_t number, Kind kind, bool is_lock = false) {
    const std::string key = EncodeMemcomparable(Job(number));
    index_.OnWrite(key, ++announced_);
    now_ += 2;
    if (is_lock) {
      batch_->Put(engine::ColumnFamily::kLock, key,
                  EncodeLock({.kind = kind, .start_ts = now_ - 1, .primary = "p"}));
      return;
    }
    batch_->Delete(engine::ColumnFamily::kLock, key);
    CommitRecord record{.kind = kind, .start_ts = now_ - 1, .commit_ts = now_};
    const auto before = newest_.find(number);
    if (before != newest_.end()) {
      batch_->Put(engine::ColumnFamily::kDefault,
                  TaggedKey(key, Tag::kHistory, before->second.commit_ts),
                  EncodeRecord(before->second));
      record.older_ts = before->second.commit_ts;
    }
    newest_[number] = record;
    batch_->Put(engine::ColumnFamily::kWrite, key, EncodeRecord(record));
  }
  void WriteOut() {
    ASSERT_TRUE(db_.engine.Write(*batch_).ok());
    batch_->Clear();
    applied_ = announced_;
  }
  void Write(uint64_t first, uint64_t end, Kind kind) {
    for (uint64_t number = first; number < end; ++number) Announce(number, kind);
    WriteOut();
  }
  Taken Take() { return {index_.TakeView(db_.engine, generation_), applied_, generation_}; }

  Cursor::Options OptionsOf(const Taken& taken, Gaps* found) const {
    Cursor::Options options{.snapshot = taken.view.snapshot.get(), .found_gaps = found};
    if (taken.view.gaps != nullptr) options.gaps = *taken.view.gaps;
    return options;
  }
  // The first key that exists or is locked. `records_` is what that has read.
  std::string Head(const Taken& taken, const ReadRules& rules, bool reverse = false) {
    Gaps found;
    Cursor::Options options = OptionsOf(taken, &found);
    options.reverse = reverse;
    options.expected_rows = 1;
    Cursor cursor(db_.engine, {{}}, rules, options);
    engine::Budget budget;
    const Row* const row = cursor.Next(budget).value();
    records_ = budget.records();
    if (!found.empty()) index_.Add(std::move(found), taken.generation, taken.applied);
    return row == nullptr ? "" : std::string(row->key);
  }
  std::string Head(bool reverse = false) { return Head(Take(), {.version = now_}, reverse); }

  CommandRunner db_;
  GapIndex index_;
  const std::unique_ptr<engine::WriteBatch> batch_ = db_.engine.NewBatch();
  std::map<uint64_t, CommitRecord> newest_;
  Timestamp now_ = 10;
  uint64_t announced_ = 0;
  uint64_t applied_ = 0;
  uint64_t generation_ = 1;
  uint64_t records_ = 0;
};

TEST_F(GapsTest, DeletedKeysAreReadOnceInEitherDirection) {
  Write(0, 2000, Kind::kDelete);
  Write(1000, 1001, Kind::kPut);
  for (const bool reverse : {false, true}) {
    EXPECT_EQ(Head(reverse), Job(1000));
    EXPECT_GE(records_, 1000u);
    EXPECT_EQ(Head(reverse), Job(1000));
    EXPECT_EQ(records_, 1u);
  }
}

TEST_F(GapsTest, AQueueStaysCheapAlsoForTransactionsThatBeganALittleEarlier) {
  Write(0, 3000, Kind::kPut);
  for (uint64_t done = 0; done < 2900; ++done) {
    ASSERT_EQ(Head(), Job(done));
    ASSERT_LT(records_, 100u) << done;
    Write(done, done + 1, Kind::kDelete);
    if (done < 100 || done % 50 != 0) continue;
    // Twenty jobs ago.
    ASSERT_EQ(Head(Take(), {.version = now_ - 40}), Job(done - 19));
    ASSERT_LT(records_, 100u) << done;
  }
  EXPECT_LE(Take().view.gaps->size(), GapIndex::kMaxNeighbours);
}

TEST_F(GapsTest, AWriteOrALockCutsAGapThatHealsAfterTheDeletion) {
  Write(0, 1000, Kind::kDelete);
  EXPECT_EQ(Head(), "");
  Announce(700, Kind::kPut, /*is_lock=*/true);
  Write(300, 301, Kind::kPut);
  EXPECT_EQ(Head(), Job(300));
  EXPECT_EQ(Head(/*reverse=*/true), Job(700));
  Write(300, 301, Kind::kDelete);
  Write(700, 701, Kind::kDelete);
  EXPECT_EQ(Head(), "");
  EXPECT_EQ(records_, 2u);
  EXPECT_EQ(Head(), "");
  EXPECT_EQ(records_, 0u);
}

TEST_F(GapsTest, AWriteThatTheSnapshotLacksIsNotHidden) {
  Write(0, 100, Kind::kDelete);
  // The first time, the index does not know which key was written. The second time it does.
  for (const uint64_t number : {60, 50}) {
    Announce(number, Kind::kPut);
    const Taken before = Take();
    WriteOut();
    Head(before, {.version = now_});
    EXPECT_EQ(Head(), Job(number));
    ++generation_;
  }
}

TEST_F(GapsTest, OlderVersionsAndOtherDataAreRead) {
  Write(0, 100, Kind::kPut);
  const Timestamp before = now_;
  Write(0, 100, Kind::kDelete);
  EXPECT_EQ(Head(), "");
  EXPECT_EQ(Head(Take(), {.version = before}), Job(0));
  const Taken stale = Take();
  ++generation_;
  EXPECT_EQ(Take().view.gaps, nullptr);
  index_.Add(*stale.view.gaps, stale.generation, stale.applied);
  EXPECT_EQ(Take().view.gaps, nullptr);
}

TEST_F(GapsTest, AReadThatIgnoresLocksFindsNoGaps) {
  Write(0, 100, Kind::kDelete);
  Announce(50, Kind::kPut, /*is_lock=*/true);
  WriteOut();
  EXPECT_EQ(Head(Take(), {.version = now_, .checks_locks = false}), "");
  EXPECT_EQ(Head(), Job(50));
}

TEST_F(GapsTest, TheLightestGapsGiveWay) {
  Gaps gaps;
  for (uint64_t i = 0; i < 2000; ++i) {
    gaps.push_back({{Job(2 * i), Job(2 * i + 1)}, 5, i == 7 ? 1000u : 40u});
  }
  const Gap heavy = gaps[7];
  const Taken taken = Take();
  index_.Add(std::move(gaps), taken.generation, taken.applied);
  const Gaps kept = *Take().view.gaps;
  EXPECT_LT(kept.size() * sizeof(Gap), GapIndex::kMaxBytes);
  EXPECT_EQ(std::ranges::count(kept, heavy), 1);
}

TEST_F(GapsTest, ScansWithAndWithoutGapsAgree) {
  constexpr uint64_t kKeys = 300;
  env::Random random(34);
  Write(0, kKeys, Kind::kDelete);
  std::deque<Taken> open;
  int with_gaps = 0;
  for (int step = 0; step < 4000; ++step) {
    const uint64_t number = random.Uniform(kKeys);
    if (step % 40 == 0) {
      for (uint64_t i = number / 2; i < number; ++i) Announce(i, Kind::kDelete);
    } else if (random.Uniform(4) == 0) {
      Announce(number, random.Uniform(2) == 0 ? Kind::kPut : Kind::kDelete, random.Uniform(4) == 0);
    }
    if (random.Uniform(2) == 0) WriteOut();
    if (random.Uniform(3) == 0) open.push_back(Take());
    if (open.size() <= random.Uniform(3)) continue;
    const Taken taken = std::move(open.front());
    open.pop_front();

    const Timestamp version =
        now_ - random.Uniform(std::min<uint64_t>(now_, 1 << random.Uniform(10)));
    kvrpcpb::ScanRequest request =
        ScanOf(step % 10 == 0 ? kMaxTimestamp : version, 1 + random.Uniform(8));
    request.set_reverse(random.Uniform(2) == 0);
    request.mutable_context()->set_isolation_level(
        static_cast<kvrpcpb::IsolationLevel>(random.Uniform(3)));
    const std::string bound = EncodeMemcomparable(Job(number));
    const KeyRange choices[] = {{"", bound}, {bound, ""}};
    const std::span<const KeyRange> ranges =
        std::span<const KeyRange>(choices).subspan(random.Uniform(2)).first(1);
    Gaps found;
    kvrpcpb::ScanResponse expected;
    kvrpcpb::ScanResponse got;
    ASSERT_TRUE(WholeScan(db_.engine, request, ranges, {}, &expected,
                          {.snapshot = taken.view.snapshot.get()})
                    .ok());
    ASSERT_TRUE(WholeScan(db_.engine, request, ranges, {}, &got, OptionsOf(taken, &found)).ok());
    ASSERT_EQ(got.SerializeAsString(), expected.SerializeAsString()) << "seed 34, step " << step;
    if (!found.empty()) index_.Add(std::move(found), taken.generation, taken.applied);
    if (taken.view.gaps != nullptr && !taken.view.gaps->empty()) ++with_gaps;
  }
  EXPECT_GT(with_gaps, 500);
}

}  // namespace
}  // namespace flotilla::store::txn
