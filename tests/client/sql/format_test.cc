#include "client/sql/format.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/sql/page_cache.h"
#include "common/env/random.h"

namespace flotilla::sql {
namespace {

TEST(SqlFormatTest, APatchTurnsOnePageIntoTheOtherAndIsSmall) {
  env::Random random(1);
  std::string before(kPageBytes, '\0');
  for (int round = 0; round < 200; ++round) {
    std::string after = before;
    const uint64_t changes = random.Uniform(20);
    for (uint64_t i = 0; i < changes; ++i) {
      after[random.Chance(0.2) ? kPageBytes - 1 : random.Uniform(kPageBytes)] ^= 0x55;
    }
    const std::string patch = MakePatch(before, after);
    EXPECT_LE(patch.size(), changes * 12);
    ApplyPatch(patch, before);
    ASSERT_EQ(before, after) << round;
  }
}

// Data outlives the program that wrote it.
TEST(SqlFormatTest, TheEncodingsAreStable) {
  const Head head{9, 8, 7, 4096, 6, 5, 1};
  EXPECT_EQ(EncodeHead(head), "\x01\x09\x08\x07\x80\x20\x06\x05\x01");
  EXPECT_EQ(DecodeHead(EncodeHead(head)).value(), head);
  const Record record{1, 2, {{3, "\x08\x01z"}, {5, ""}}};
  EXPECT_EQ(EncodeRecord(record),
            std::string("\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\2\3\3\x08\1z\1\0", 23));
  EXPECT_EQ(DecodeRecord(EncodeRecord(record)).value(), record);
  EXPECT_EQ(Keys("a").Page(1, 255), "_sql/a/page/0000000000000001/000000ff");
  EXPECT_EQ(Keys("a").Record(16), "_sql/a/log/ffffffffffffffef");
}

TEST(SqlFormatTest, ASplitWithinTheLogLeavesLaterRecordsInTheRegionOfTheHead) {
  const Keys keys("a");
  EXPECT_LT(keys.head(), keys.Record(17));
  EXPECT_LT(keys.Record(17), keys.Record(16));
}

TEST(SqlFormatTest, DamageIsRefused) {
  const std::string head = EncodeHead({9, 8, 7, 4096, 6, 5, 1});
  for (size_t size = 0; size < head.size(); ++size) {
    EXPECT_TRUE(absl::IsDataLoss(DecodeHead(head.substr(0, size)).status())) << size;
  }
  EXPECT_TRUE(absl::IsDataLoss(DecodeHead(EncodeHead({9, 8, 7, 4096, 10, 5, 1})).status()));
  EXPECT_TRUE(absl::IsDataLoss(DecodeHead(EncodeHead({1 << 20, 8, 7, 0, 1, 5, 0})).status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(DecodeHead("\2" + head.substr(1)).status()));
  const Record beyond_the_page{1, 2, {{0, "\xff\x1f\2zz"}}};
  EXPECT_TRUE(absl::IsDataLoss(DecodeRecord(EncodeRecord(beyond_the_page)).status()));
}

TEST(SqlFormatTest, NamesCannotReachOtherKeys) {
  EXPECT_TRUE(CheckDatabaseName("Shop-2.db").ok());
  for (const std::string& name : {std::string(), std::string("a/head"), std::string(65, 'a')}) {
    EXPECT_TRUE(absl::IsInvalidArgument(CheckDatabaseName(name))) << name;
  }
}

TEST(SqlPageCacheTest, TheLeastRecentlyUsedPageLeavesAndOlderVersionsDoNotEnter) {
  PageCache cache(2 * kPageBytes);
  cache.Put({1, 0}, {5, Bytes("a")});
  cache.Put({1, 1}, {5, Bytes("b")});
  cache.Put({1, 0}, {4, Bytes("old")});
  EXPECT_EQ(cache.Find({1, 0}).value().bytes.view(), "a");
  cache.Put({2, 1}, {5, Bytes("c")});
  EXPECT_FALSE(cache.Find({1, 1}).has_value());
  EXPECT_TRUE(cache.Find({1, 0}).has_value());
  EXPECT_EQ(cache.figures().bytes, 2 * kPageBytes);
}

}  // namespace
}  // namespace flotilla::sql
