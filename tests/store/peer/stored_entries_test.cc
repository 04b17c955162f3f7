// Log entries that no store proposes any more. A stored log may have them, and they are replayed.
#include <gtest/gtest.h>

#include <string>

#include "store/operation/fence.h"
#include "store/region/erasures.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

class StoredEntriesTest : public ::testing::Test {
 protected:
  StoredEntriesTest() {
    const auto batch = region_.engine.NewBatch();
    for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
      for (const char* const key : {"b", "c", "d"}) batch->Put(cf, key, "record");
    }
    CHECK_OK(region_.engine.Write(*batch));
  }
  void Replay(const std::string& entry) {
    DirectContext context(&region_.engine);
    const absl::Status status = region_.machine->Apply(context, entry).status;
    EXPECT_TRUE(status.ok()) << status;
    context.WriteOut();
  }
  // Those of one column family after the other.
  std::string Keys() const {
    std::string keys;
    for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
      const auto it = region_.engine.NewIterator(cf);
      for (it->SeekToFirst(); it->Valid(); it->Next()) keys += it->key();
    }
    return keys;
  }
  Erasures Recorded() const { return LoadErasures(region_.engine, {}, 0).value(); }

  DirectRegion region_{ApiVersion::kV1Transactional};
};

TEST_F(StoredEntriesTest, AWriteDeletesARangeInEveryColumnFamily) {
  // The kind and the region's version; then for each column family an operation and two bounds.
  Replay({1, 3, 0x03, 1, 'c', 1, 'd', 0x13, 1, 'c', 1, 'd', 0x23, 1, 'c', 1, 'd'});
  EXPECT_EQ(Keys(), "bdbdbd");
  EXPECT_EQ(Recorded(), Erasures());
}

TEST_F(StoredEntriesTest, AnErasureDestroysARangeOfAnyKeys) {
  // The kind and the region's version; then a timestamp, the kind of erasure and two bounds.
  Replay({10, 3, 0, 0, 0, 0, 0, 0, 0, 77, 2, 1, 'c', 1, 'd'});
  EXPECT_EQ(Keys(), "bdbdbd");
  EXPECT_EQ(Recorded(), (Erasures{{Erasure::Kind::kDestroyed, 77, {"c", "d"}}}));
}

TEST_F(StoredEntriesTest, AFenceWithoutATimestampClearsItsRanges) {
  FenceCommand command{{}, {{"c", "d"}}};
  command.fence.set_phase(backup::v1::Fence::CLEARING);
  Replay(EncodeFence(3, command));
  EXPECT_EQ(Keys(), "bdbdbd");
  EXPECT_EQ(Recorded(), Erasures());
}

}  // namespace
}  // namespace flotilla::store
