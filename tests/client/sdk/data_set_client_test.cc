// What tools for whole data sets do beyond RawClient.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include "client/sdk/data_set.h"
#include "common/base/checksum.h"
#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using testing::ClientHarness;

class DataSetClientTest : public ::testing::TestWithParam<int> {
 protected:
  DataSetClientTest()
      : harness_(KeyCodec::V2(KeyspaceId(7), static_cast<uint32_t>(GetParam()))),
        client_(dynamic_cast<DataSetClient&>(harness_.client())) {}

  absl::StatusOr<TimedPairs> Scan(ScanOptions options = {}) {
    return harness_.Await<absl::StatusOr<TimedPairs>>(
        [&](auto done) { client_.ScanTimedAsync({}, options, done); });
  }
  absl::StatusOr<RangeSums> Sum() {
    return harness_.Await<absl::StatusOr<RangeSums>>(
        [&](auto done) { client_.SumAsync({}, {}, done); });
  }

  ClientHarness harness_;
  DataSetClient& client_;
};

TEST_P(DataSetClientTest, TtlsAreWrittenAndReadBack) {
  TimedPairs pairs;
  for (uint64_t i = 0; i < 1000; ++i) {
    pairs.push_back({fmt::format("{:04}", i), std::to_string(i), i % 3});
  }
  const absl::Status written =
      harness_.Await<absl::Status>([&](auto done) { client_.BatchPutTimedAsync(pairs, {}, done); });
  ASSERT_TRUE(written.ok()) << written;
  EXPECT_EQ(*Scan(), pairs);
  EXPECT_EQ(Scan({.limit = 5, .reverse = true})->back(), pairs[995]);
}

TEST_P(DataSetClientTest, SumsDoNotDependOnTheKeyspaceOrItsRegions) {
  ASSERT_TRUE(harness_.BatchPut({{"a", "1"}, {"b", "2"}, {"m", "3"}}).ok());
  const RangeSums sums = *Sum();
  EXPECT_EQ(sums.checksum, *harness_.ComputeChecksum({}));
  EXPECT_EQ(sums.hash_sum, PairHash("a", "1") + PairHash("b", "2") + PairHash("m", "3"));
  RangeSums one_by_one;
  const std::vector<KeyValue> pairs = *harness_.Scan({});
  for (const KeyValue& pair : pairs) {
    one_by_one += client_.SumOf(pair.key, pair.value);
  }
  EXPECT_EQ(one_by_one, sums);
  harness_.cluster().Split("c");
  EXPECT_EQ(*Sum(), sums);
}

INSTANTIATE_TEST_SUITE_P(Partitionings, DataSetClientTest, ::testing::Values(1, 16));

}  // namespace
}  // namespace flotilla::client
