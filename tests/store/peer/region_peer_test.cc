#include "store/peer/region_peer.h"

#include <gtest/gtest.h>

#include <memory>

#include "common/env/clock.h"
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

}  // namespace
}  // namespace flotilla::store
