#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <string>

#include "common/base/check.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/metrics/registry.h"

namespace flotilla::engine {
namespace {

TEST(RocksMetricsTest, TheBlockCacheIncludesThatOfTheMetadataAndCountsEachOnce) {
  const std::string root = ::testing::TempDir() + "rocks_metrics_" + std::to_string(getpid());
  metrics::Registry registry;
  RocksKvOptions options;
  options.meta_cache_bytes = 16 * kMiB;
  options.metrics = &registry;
  auto engine = RocksKvEngine::Open(root, options).value();
  for (const ColumnFamily family : {ColumnFamily::kMeta, ColumnFamily::kDefault}) {
    const auto batch = engine->NewBatch();
    for (int key = 0; key < 10'000; ++key)
      batch->Put(family, std::to_string(key), std::string(100, 'v'));
    CHECK_OK(engine->Write(*batch));
    CHECK_OK(engine->Flush());
    for (int key = 0; key < 10'000; ++key)
      CHECK_OK(engine->Get(family, std::to_string(key)).status());
  }
  const std::string text = registry.ToText();
  const size_t sample = text.find("\nflotilla_engine_block_cache_bytes");
  const double bytes = std::stod(text.substr(text.find(' ', sample), 32));
  EXPECT_GT(bytes, 2e6);
  EXPECT_LT(bytes, 4e6);
  engine.reset();
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace flotilla::engine
