// Scans with TTLs and sums of hashes, on one region that this store leads.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "common/base/checksum.h"
#include "store/kv/kv_api.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class DataSetApiTest : public ::testing::Test {
 protected:
  void Put(const std::string& key, const std::string& value, uint64_t ttl_seconds = 0) {
    kvrpcpb::RawPutRequest request;
    region_.FillContext(request.mutable_context());
    request.set_key(key);
    request.set_value(value);
    request.set_ttl(ttl_seconds);
    kvrpcpb::RawPutResponse response;
    region_.api->RawPut(request, &response,
                        {[](absl::Status status) { ASSERT_TRUE(status.ok()); }});
    ASSERT_EQ(response.ByteSizeLong(), 0u) << response.ShortDebugString();
  }
  dataset::v1::ScanResponse Scan(uint32_t limit, bool reverse = false) {
    kvrpcpb::RawScanRequest request;
    region_.FillContext(request.mutable_context());
    request.set_start_key(reverse ? "y" : "b");
    request.set_end_key(reverse ? "b" : "y");
    request.set_reverse(reverse);
    request.set_limit(limit);
    dataset::v1::ScanResponse response;
    region_.api->ScanWithTtls(request, &response,
                              [this](absl::Status status) { rpc_status_ = std::move(status); });
    return response;
  }
  dataset::v1::ChecksumResponse Checksum(uint32_t key_prefix_bytes) {
    dataset::v1::ChecksumRequest request;
    region_.FillContext(request.mutable_context());
    request.set_key_prefix_bytes(key_prefix_bytes);
    dataset::v1::ChecksumResponse response;
    region_.api->ChecksumWithHash(request, &response,
                                  [this](absl::Status status) { rpc_status_ = std::move(status); });
    return response;
  }

  DirectRegion region_{ApiVersion::kV1};
  absl::Status rpc_status_;
};

TEST_F(DataSetApiTest, AScanTellsHowLongPairsHaveToLive) {
  Put("c", "1");
  Put("d", "2", 60);
  Put("e", "3", 5);
  region_.clock.Advance(std::chrono::milliseconds(500));
  EXPECT_THAT(Scan(10).ttls(), ElementsAre(0, 60, 5)) << "rounded up";
  EXPECT_THAT(Scan(2, /*reverse=*/true).ttls(), ElementsAre(5, 60));
  EXPECT_EQ(Scan(2).kvs(1).value(), "2");
}

TEST_F(DataSetApiTest, OnlyLongScansQueueBehindOtherLongReads) {
  for (int i = 0; i < 3000; ++i) Put("c" + std::to_string(10'000 + i), "", 1);
  Put("d", "last", 60);
  EXPECT_EQ(Scan(1).kvs_size(), 1);
  EXPECT_EQ(region_.executor.runs, 0);
  region_.clock.Advance(std::chrono::seconds(2));
  EXPECT_THAT(Scan(1).ttls(), ElementsAre(58)) << "it skips many expired values";
  EXPECT_EQ(region_.executor.runs, 1);
  Scan(100'000);
  EXPECT_EQ(region_.executor.runs, 2);
}

TEST_F(DataSetApiTest, TooLargeAScanIsRefusedAsRawScanDoes) {
  Put("c", std::string(5000, 'x'));
  EXPECT_THAT(Scan(10).kvs(0).error().abort(), HasSubstr("ScanTooLarge"));
}

TEST_F(DataSetApiTest, LimitsAreThoseOfWrites) {
  dataset::v1::GetLimitsResponse limits;
  region_.api->GetLimits({}, &limits, [](absl::Status status) { ASSERT_TRUE(status.ok()); });
  EXPECT_EQ(limits.max_write_bytes(), 1u << 20);
}

TEST_F(DataSetApiTest, AChecksumSeesSwappedValuesAndLeavesThePrefixOut) {
  Put("kc", "1");
  Put("kd", "2");
  const auto sums = Checksum(1);
  EXPECT_EQ(sums.keys(), 2u);
  EXPECT_EQ(sums.bytes(), 6u);
  EXPECT_EQ(sums.crc64_xor(), Crc64(0, "kc1") ^ Crc64(0, "kd2"));
  EXPECT_EQ(sums.hash_sum(), PairHash("c", "1") + PairHash("d", "2"));
  Put("kc", "2");
  Put("kd", "1");
  EXPECT_EQ(Checksum(1).crc64_xor(), sums.crc64_xor()) << "the protocol's own does not";
  EXPECT_NE(Checksum(1).hash_sum(), sums.hash_sum());
}

TEST_F(DataSetApiTest, AnotherClustersRequestAndAnotherRegionsAreRefused) {
  dataset::v1::ChecksumRequest request;
  region_.FillContext(request.mutable_context());
  request.mutable_context()->set_cluster_id(DirectRegion::kCluster + 1);
  dataset::v1::ChecksumResponse response;
  const auto done = [this](absl::Status status) { rpc_status_ = std::move(status); };
  region_.api->ChecksumWithHash(request, &response, done);
  EXPECT_TRUE(absl::IsInvalidArgument(rpc_status_)) << rpc_status_;
  request.mutable_context()->set_cluster_id(0);
  request.mutable_context()->set_region_id(4711);
  region_.api->ChecksumWithHash(request, &response, done);
  EXPECT_TRUE(response.region_error().has_region_not_found());
}

}  // namespace
}  // namespace flotilla::store
