// Scans count as traffic of their region.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/env/clock.h"
#include "store/format/value_format.h"
#include "store/kv/scan.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"

namespace flotilla::store {
namespace {

TEST(ScanMeterTest, CountsScansWithTheirKeysBytesAndCpuTime) {
  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine{&files};
  const KeyCodec codec{ApiVersion::kV1};
  const auto batch = engine.NewBatch();
  for (int i = 100; i < 600; ++i) {
    std::string stored;
    AppendStoredValue(std::string(100, 'v'), kNeverExpires, stored);
    batch->Put(engine::ColumnFamily::kDefault, "k" + std::to_string(i), stored);
  }
  ASSERT_TRUE(engine.Write(*batch).ok());

  PeerTraffic traffic;
  traffic.samples.SetRate(1);
  const RangeReader reader(&engine, &codec, {&traffic, &env::ThreadCpuTime});
  KvPairs pairs;
  ScanOptions options{.limit = 300, .reverse = true, .max_bytes = 1 << 20};
  ASSERT_TRUE(reader.Scan({"k", "l"}, options, &pairs).ok());
  EXPECT_EQ(traffic.scans, 1u);
  EXPECT_EQ(traffic.keys_scanned, 300u);
  EXPECT_EQ(traffic.bytes_read, 300u * 104);
  EXPECT_GT(traffic.scan_cpu_ns, 0u);
  const std::vector<LoadSample> samples = traffic.samples.Take();
  ASSERT_EQ(samples.size(), 1u);
  EXPECT_EQ(samples[0].key, "k300");
  EXPECT_EQ(samples[0].last_key, "k599");

  // It begins anew on a thread that others do not wait for.
  options.max_steps = 10;
  EXPECT_TRUE(absl::IsAborted(reader.Scan({"k", "l"}, options, &pairs)));
  EXPECT_EQ(traffic.scans, 1u);
}

}  // namespace
}  // namespace flotilla::store
