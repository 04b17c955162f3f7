// Calls that transactional clients share with raw ones.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class TxnCallersTest : public ::testing::Test {
 protected:
  // The region error's message, as a V1 client gets it.
  std::string Split(const std::string& key, bool is_raw = false) {
    kvrpcpb::SplitRegionRequest request;
    region_.FillContext(request.mutable_context());
    request.mutable_context()->set_api_version(kvrpcpb::V1);
    request.add_split_keys(key);
    request.set_is_raw_kv(is_raw);
    kvrpcpb::SplitRegionResponse response;
    region_.api->SplitRegion(request, &response, [](const absl::Status&) {});
    return response.region_error().DebugString();
  }

  DirectRegion region_{ApiVersion::kV2};
};

TEST_F(TxnCallersTest, V1ClientsSplitAtTheirOwnKeys) {
  EXPECT_THAT(Split("meta", /*is_raw=*/true), HasSubstr("ApiVersionNotMatched"));
  EXPECT_THAT(Split("reports"), HasSubstr("InvalidKeyMode"));
  Split("meta");
  EXPECT_THAT(region_.splitter.keys, ElementsAre(region_.codec->Encode("meta")));
  region_.UseApi(ApiVersion::kV1Transactional);
  Split("reports");
  EXPECT_THAT(region_.splitter.keys, ElementsAre(region_.codec->Encode("reports")));
}

TEST_F(TxnCallersTest, AV1ClientDestroysNoKeyspace) {
  const std::string keys[] = {"meta", "r001raw", "table", "x001txn", "zoo"};
  const auto batch = region_.engine.NewBatch();
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    for (const std::string& key : keys) batch->Put(cf, region_.codec->Encode(key) + "ts", "v");
  }
  ASSERT_TRUE(region_.engine.Write(*batch).ok());
  const kvrpcpb::UnsafeDestroyRangeRequest everything;
  kvrpcpb::UnsafeDestroyRangeResponse response;
  region_.api->UnsafeDestroyRange(everything, &response, [](const absl::Status&) {});
  EXPECT_EQ(response.error(), "");
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    for (const std::string& key : keys) {
      EXPECT_EQ(region_.engine.Get(cf, region_.codec->Encode(key) + "ts")->has_value(),
                key[0] == 'r' || key[0] == 'x')
          << key;
    }
  }
}

}  // namespace
}  // namespace flotilla::store
