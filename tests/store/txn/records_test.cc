#include "store/txn/records.h"

#include <gtest/gtest.h>

#include "common/base/coding.h"

namespace flotilla::store::txn {
namespace {

using namespace std::string_view_literals;

// Stored data depends on these bytes.
constexpr Lock kAsyncLock{.kind = Kind::kDelete,
                          .start_ts = 10,
                          .primary = "p",
                          .ttl_ms = 3,
                          .txn_size = 2,
                          .for_update_ts = 11,
                          .min_commit_ts = 12,
                          .is_async = true,
                          .secondaries = "\1s"};
constexpr std::string_view kAsyncLockBytes = "D\2\0\0\0\0\0\0\0\12\3\2\13\14\1p\2\1s"sv;
constexpr CommitRecord kLockRecord{.kind = Kind::kLock,
                                   .start_ts = 19,
                                   .commit_ts = 20,
                                   .older_ts = 18,
                                   .data_ts = 17,
                                   .data_is_put = true};
constexpr std::string_view kLockRecordBytes = "L\16\0\0\0\0\0\0\0\24\1\2\3"sv;

TEST(TxnRecordsTest, FormatIsStable) {
  EXPECT_EQ(EncodeLock(kAsyncLock), kAsyncLockBytes);
  EXPECT_EQ(EncodeRecord(kLockRecord), kLockRecordBytes);
  EXPECT_EQ(TaggedKey("E", Tag::kHistory, 1), "Eh\xff\xff\xff\xff\xff\xff\xff\xfe");
}

TEST(TxnRecordsTest, RoundTrip) {
  constexpr Timestamp kLast = kMaxTimestamp - 1;
  for (const Lock& lock :
       {kAsyncLock, Lock{.start_ts = 1, .short_value = "v"},
        Lock{.start_ts = kLast, .ttl_ms = UINT64_MAX, .has_long_value = true},
        Lock{.kind = Kind::kPessimistic, .start_ts = 1, .for_update_ts = kLast}}) {
    EXPECT_TRUE(ParseLock("k", EncodeLock(lock)).value() == lock);
  }
  for (const CommitRecord& record :
       {kLockRecord, CommitRecord{.start_ts = 1, .commit_ts = 2, .short_value = "v"},
        CommitRecord{.start_ts = 1, .commit_ts = kLast, .has_long_value = true, .older_ts = 1}}) {
    EXPECT_TRUE(ParseRecord("k", EncodeRecord(record)).value() == record);
  }
}

TEST(TxnRecordsTest, DamageIsDataLoss) {
  const auto damaged = [](std::string_view bytes) {
    std::vector<std::string> all(4, std::string(bytes));
    all[0][0] = '?';
    all[1][1] |= 0x40;
    all[2] += "a value, although it is no Put";
    all[3][9] = 0;
    for (size_t size = 0; size < bytes.size(); ++size) all.emplace_back(bytes.substr(0, size));
    return all;
  };
  for (const std::string& bytes : damaged(kAsyncLockBytes)) {
    EXPECT_TRUE(absl::IsDataLoss(ParseLock("k", bytes).status())) << QuotedKey(bytes);
  }
  for (const std::string& bytes : damaged(kLockRecordBytes)) {
    EXPECT_TRUE(absl::IsDataLoss(ParseRecord("k", bytes).status())) << QuotedKey(bytes);
  }
  EXPECT_TRUE(absl::IsDataLoss(CheckMark("k", "")));
}

TEST(TxnRecordsTest, TaggedKeysBeginWithTheirEngineKey) {
  for (const std::string_view key :
       {""sv, "k"sv, "12345678"sv, "\xff\xff\xff\xff\xff\xff\xff\xff\xff"sv}) {
    const std::string engine_key = EncodeMemcomparable(key);
    const std::string tagged = TaggedKey(engine_key, Tag::kMark, 7);
    const TaggedKeyParts parts = ParseTaggedKey(tagged).value();
    EXPECT_EQ(parts.engine_key, engine_key);
    EXPECT_EQ(parts.tag, Tag::kMark);
    EXPECT_EQ(parts.timestamp, 7);
    EXPECT_LT(tagged, EncodeMemcomparable(std::string(key) + '\0'));
    EXPECT_TRUE(absl::IsDataLoss(ParseTaggedKey(engine_key).status()));
    EXPECT_TRUE(absl::IsDataLoss(ParseTaggedKey(engine_key + "?12345678").status()));
  }
}

}  // namespace
}  // namespace flotilla::store::txn
