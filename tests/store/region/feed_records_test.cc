#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/region/erasures.h"
#include "store/region/recent_writes.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"

namespace flotilla::store {
namespace {

using WrittenKeys = std::vector<std::string>;

TEST(RecentWritesTest, KnowsOnlyWhatWasWrittenWhileItWasKept) {
  const auto bytes = std::make_shared<RecentWrites::StoreBytes>(0);
  RecentWrites recent;
  // This entry is not visible yet, so the reader has seen only the one before.
  recent.OnWrite("early", 5);
  recent.Keep(1, 4, bytes);
  recent.OnWrite("b", 6);
  recent.OnWrite("a", 7);
  recent.OnWrite("b", 7);
  EXPECT_EQ(recent.KeysAfter(1, 4, {}), std::nullopt);
  EXPECT_EQ(recent.KeysAfter(1, 5, {}), (WrittenKeys{"a", "b"}));
  EXPECT_EQ(recent.KeysAfter(1, 5, {"b", ""}), WrittenKeys{"b"});
  EXPECT_EQ(recent.KeysAfter(1, 7, {}), WrittenKeys());
  EXPECT_EQ(recent.KeysAfter(2, 7, {}), std::nullopt);
}

TEST(RecentWritesTest, StaysWithinTheStoresLimitAndAdmitsWhatItHasDropped) {
  const auto bytes = std::make_shared<RecentWrites::StoreBytes>(0);
  RecentWrites recent;
  recent.Keep(1, 0, bytes);
  const std::string key(1 << 20, 'k');
  for (uint64_t index = 1; index <= 40; ++index) recent.OnWrite(key, index);
  EXPECT_LE(bytes->load(), RecentWrites::kMaxStoreBytes);
  EXPECT_EQ(recent.KeysAfter(1, 5, {}), std::nullopt);
  EXPECT_TRUE(recent.KeysAfter(1, 39, {}).has_value());
  for (int age = 0; age <= RecentWrites::kMaxUnreadAges; ++age) recent.Age();
  EXPECT_EQ(bytes->load(), 0u);
}

TEST(ErasuresTest, AreClippedJoinedOrderedAndForgotten) {
  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine(&files);
  const auto batch = engine.NewBatch();
  PutErasure(*batch, {Erasure::Kind::kValues, 300, {"a", "d"}});
  PutErasure(*batch, {Erasure::Kind::kAllVersions, 200, {"c", ""}});
  // Snapshots have brought these parts of them.
  PutErasure(*batch, {Erasure::Kind::kValues, 300, {"bb", "c"}});
  PutErasure(*batch, {Erasure::Kind::kAllVersions, 200, {"d", ""}});
  ASSERT_TRUE(engine.Write(*batch).ok());
  const Erasures both{{Erasure::Kind::kAllVersions, 200, {"c", "e"}},
                      {Erasure::Kind::kValues, 300, {"b", "d"}}};
  EXPECT_EQ(LoadErasures(engine, {"b", "e"}, 199).value(), both);
  EXPECT_EQ(LoadErasures(engine, {"b", "e"}, 200).value(), Erasures{both[1]});
  const auto forgetting = engine.NewBatch();
  ASSERT_TRUE(ForgetErasures(*forgetting, engine, 299).ok());
  ASSERT_TRUE(engine.Write(*forgetting).ok());
  EXPECT_EQ(LoadErasures(engine, {"b", "e"}, 0).value(), Erasures{both[1]});
}

TEST(ErasuresTest, ASnapshotAdmitsThatItLeavesOutTheOldest) {
  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine(&files);
  const auto batch = engine.NewBatch();
  for (uint64_t timestamp = 1; timestamp <= 1000; ++timestamp) {
    PutErasure(*batch, {Erasure::Kind::kAllVersions, timestamp, {std::string(4000, 'a'), "b"}});
  }
  ASSERT_TRUE(engine.Write(*batch).ok());
  const Erasures sent = ErasuresForSnapshot(engine, {}, *engine.NewSnapshot()).value();
  EXPECT_EQ(sent.front(), (Erasure{Erasure::Kind::kUnknown, 1001 - sent.size(), {}}));
  EXPECT_EQ(sent.back().timestamp, 1000u);
}

}  // namespace
}  // namespace flotilla::store
