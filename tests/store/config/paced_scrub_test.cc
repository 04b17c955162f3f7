#include "store/config/paced_scrub.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "common/base/check.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/env/posix_file_system.h"
#include "common/env/thread_scheduler.h"
#include "tests/support/await.h"

namespace flotilla::store {
namespace {

// The clock stands still, so the pause after the first piece ends only by Stop.
TEST(PacedScrubTest, PausesAfterEachPieceAndStopsInAPause) {
  const std::string dir = ::testing::TempDir() + "paced_scrub_test";
  env::PosixFileSystem files;
  CHECK_OK(files.RemoveAll(dir));
  engine::RocksKvOptions uncompressed;
  uncompressed.compression = uncompressed.bottommost_compression = "none";
  uncompressed.min_blob_bytes = 0;
  auto engine = engine::RocksKvEngine::Open(dir, uncompressed).value();
  {
    const auto batch = engine->NewBatch();
    batch->Put(engine::ColumnFamily::kDefault, "key", std::string(4 * kMiB, 'v'));
    CHECK_OK(engine->Write(*batch));
    CHECK_OK(engine->Flush());
    env::ManualClock clock;
    metrics::Registry metrics;
    LiveOptions live({.scrub_bytes_per_second = 64 * kKiB});
    PacedScrub scrub(&live, {engine.get(), &files, &clock, &metrics});
    const metrics::Counter& read = metrics.AddCounter(
        "flotilla_scrub_read_bytes_total", "Bytes of tables and blob files read by the scrub");
    clock.Advance(engine::Scrubber::kPause);
    env::ThreadScheduler scheduler(&clock);
    scrub.AddTo(scheduler);
    scheduler.Start();
    EXPECT_TRUE(Await(std::chrono::minutes(1), [&] { return read.Value() > 0; }));
    scrub.Stop();
    scheduler.Stop();
    EXPECT_LE(read.Value(), 256 * 1024);
  }
  engine.reset();
  CHECK_OK(files.RemoveAll(dir));
}

}  // namespace
}  // namespace flotilla::store
