#include "store/peer/region_peer.h"

#include <gtest/gtest.h>

#include <memory>

#include "common/env/clock.h"
#include "store/format/command.h"
#include "store/operation/merge.h"
#include "store/operation/split.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"

namespace flotilla::store {
namespace {

// Raft takes the members from a snapshot once it is in the log, and may campaign from then on.
TEST(RegionPeerTest, IsElectedBeforeItsFirstSnapshotIsInstalled) {
  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine(&files);
  const auto batch = engine.NewBatch();
  batch->Put(engine::ColumnFamily::kDefault, "of another region", "value");
  ASSERT_TRUE(engine.Write(*batch).ok());
  env::ManualClock clock;
  RegionIndex index;
  RegionPeerEnvironment environment;
  environment.index = &index;
  environment.engine = &engine;
  environment.clock = &clock;
  const auto published = std::make_shared<PublishedPeer>();
  RegionPeer peer({RegionId(1), PeerId(2), StoreId(3)}, /*view=*/nullptr, published, environment);

  peer.OnRoleChange({PeerId(2), raft::Role::kLeader}, Term(7));

  EXPECT_EQ(published->term.load(), 7u);
  EXPECT_EQ(published->approximate_bytes.load(), 0u);
  EXPECT_FALSE(peer.CheckProposal({}).ok());
}

// Their checks need the region, and the commit of a split is synced.
TEST(RegionPeerTest, SplitsAndMergesDoNotTakeTheFastPath) {
  env::ManualClock clock;
  env::MemoryFileSystem files;
  metrics::Registry metrics;
  const disk::DiskReserve reserve(&files, ".", 1000, &clock, &metrics);
  DiskRoom room(StoreId(1), &reserve, &metrics);
  EXPECT_TRUE(RegionPeer::IsRoutine(WriteCommand(3, 0).Take(), room));
  EXPECT_FALSE(RegionPeer::IsRoutine(EncodeSplit({}), room));
  EXPECT_FALSE(RegionPeer::IsRoutine(EncodeMerge({}), room));
}

}  // namespace
}  // namespace flotilla::store
