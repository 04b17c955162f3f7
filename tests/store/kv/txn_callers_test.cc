// Calls that transactional clients share with raw ones.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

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
  kvrpcpb::UnsafeDestroyRangeRequest everything;
  everything.set_start_key("a");
  everything.set_end_key("zz");
  kvrpcpb::UnsafeDestroyRangeResponse response;
  region_.api->UnsafeDestroyRange(everything, &response, [](const absl::Status&) {});
  EXPECT_EQ(response.error(), "");
  for (const std::string& key : keys) {
    const auto has_key = [&](const KeyRange& range) {
      return range.Contains(region_.codec->Encode(key));
    };
    EXPECT_EQ(std::ranges::none_of(region_.destroyed, has_key), key[0] == 'r' || key[0] == 'x')
        << key;
  }
}

TEST_F(TxnCallersTest, UnsafeDestroyRangeNeedsBothBoundsInItsKeyspace) {
  const auto destroy = [this](kvrpcpb::APIVersion version, uint32_t keyspace,
                              const std::string& start, const std::string& end) {
    kvrpcpb::UnsafeDestroyRangeRequest request;
    request.mutable_context()->set_api_version(version);
    if (keyspace != 0) request.mutable_context()->set_keyspace_id(keyspace);
    request.set_start_key(start);
    request.set_end_key(end);
    kvrpcpb::UnsafeDestroyRangeResponse response;
    region_.api->UnsafeDestroyRange(request, &response, [](const absl::Status&) {});
    return response.error();
  };
  constexpr uint32_t kOwn = 0x303031;  // "001"
  for (const std::string mode : {"r", "x"}) {
    region_.destroyed.clear();
    const std::pair<std::string, std::string> refused[] = {{"", ""},
                                                           {"", mode + "001z"},
                                                           {mode + "001a", ""},
                                                           {mode + "001z", mode + "001a"},
                                                           {mode + "001a", mode + "002a"},
                                                           {mode + "000a", mode + "001z"},
                                                           {mode, "y"},
                                                           {"a", "z"}};
    for (const auto& [start, end] : refused) {
      EXPECT_NE(destroy(kvrpcpb::V2, 0, start, end), "") << start << " to " << end;
      EXPECT_NE(destroy(kvrpcpb::V2, kOwn, start, end), "") << start << " to " << end;
    }
    EXPECT_NE(destroy(kvrpcpb::V2, 7, mode + "001", mode + "002"), "");
    EXPECT_NE(destroy(kvrpcpb::V1, 0, mode + "001", mode + "002"), "");
    EXPECT_TRUE(region_.destroyed.empty());
    EXPECT_EQ(destroy(kvrpcpb::V2, kOwn, mode + "001", mode + "002"), "");
    EXPECT_THAT(region_.destroyed,
                ElementsAre(region_.codec->EncodeRange(mode + "001", mode + "002")));
  }
  for (const ApiVersion version :
       {ApiVersion::kV2, ApiVersion::kV1, ApiVersion::kV1Transactional}) {
    region_.UseApi(version);
    EXPECT_THAT(destroy(kvrpcpb::V1, 0, "", "z"), HasSubstr("InvalidRange"));
    EXPECT_THAT(destroy(kvrpcpb::V1, 0, "a", ""), HasSubstr("InvalidRange"));
  }
}

TEST_F(TxnCallersTest, AnUnsafeDestroyRangeThatWasNotExecutedHasAnError) {
  kvrpcpb::UnsafeDestroyRangeResponse response;
  Reply(errors::ServerIsBusy("the queue is full", 0), &response, [](const absl::Status&) {});
  EXPECT_THAT(response.error(), HasSubstr("the queue is full"));
}

TEST_F(TxnCallersTest, BothFieldsForSplitKeysCount) {
  kvrpcpb::SplitRegionRequest request;
  region_.FillContext(request.mutable_context());
  request.set_split_key("x001a");
  request.add_split_keys("x001b");
  kvrpcpb::SplitRegionResponse response;
  region_.api->SplitRegion(request, &response, [](const absl::Status&) {});
  EXPECT_THAT(region_.splitter.keys,
              ElementsAre(region_.codec->Encode("x001a"), region_.codec->Encode("x001b")));
}

}  // namespace
}  // namespace flotilla::store
