#include "store/resolve/replay_watch.h"

#include <gtest/gtest.h>

#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"
#include "tests/memory/memory_log_engine.h"

namespace flotilla::store {
namespace {

// Found by flotilla-sim: after a restart and a merge, the store refused every erasure of a range.
TEST(ReplayWatchTest, AReplicaThatIsRemovedWithItsLogHasNothingToReplay) {
  env::MemoryFileSystem files;
  const engine::MemoryKvEngine engine(&files);
  raftlog::MemoryLogEngine log;
  raftlog::LogBatch batch;
  raftlog::LogChange& change = batch.changes.emplace_back();
  change.region_id = RegionId(7);
  change.reset_to = raft::EntryId{Term(5), Index(5)};
  ASSERT_TRUE(log.Write(batch).ok());
  ReplayWatch watch;
  ASSERT_TRUE(watch.Begin(&log).ok());
  EXPECT_EQ(watch.IsDone(engine), absl::StatusOr<bool>(false));
  change.reset_to.reset();
  change.clear = true;
  ASSERT_TRUE(log.Write(batch).ok());
  EXPECT_EQ(watch.IsDone(engine), absl::StatusOr<bool>(true));
}

}  // namespace
}  // namespace flotilla::store
