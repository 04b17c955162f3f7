// Requests at the edges of what is allowed: keys of odd bytes, ranges that are empty or the wrong
// way round, limits of nothing and of everything, entries at their limit and one byte beyond.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "common/errors/region_error.h"
#include "store/kv/kv_api.h"
#include "store/request/api_reply.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

using namespace std::string_literals;  // NOLINT: keys with zero bytes.
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint64_t kMaxEntryBytes = 1 << 20;

class KvApiLimitsTest : public ::testing::TestWithParam<ApiVersion> {
 protected:
  // A key of the region in the spelling of its API version.
  std::string Key(const std::string& key) const {
    return GetParam() == ApiVersion::kV2 ? "r\0\0\1"s + key : "c" + key;
  }
  template <typename Request>
  Request Make() const {
    Request request;
    region_.FillContext(request.mutable_context());
    return request;
  }
  template <typename Request, typename Response, typename Finish>
  Response Call(const Request& request, void (KvApi::*method)(const Request&, Response*, Finish)) {
    Response response;
    int answers = 0;
    (region_.api->*method)(request, &response, Finish{[&](absl::Status status) {
                             EXPECT_TRUE(status.ok()) << status;
                             ++answers;
                           }});
    EXPECT_EQ(answers, 1);
    return response;
  }
  template <typename Request, typename Response, typename Finish>
  Response CallWithKey(const std::string& key,
                       void (KvApi::*method)(const Request&, Response*, Finish)) {
    auto request = Make<Request>();
    request.set_key(key);
    return Call(request, method);
  }
  kvrpcpb::RawPutResponse Put(const std::string& key, const std::string& value) {
    auto request = Make<kvrpcpb::RawPutRequest>();
    request.set_key(key);
    request.set_value(value);
    return Call(request, &KvApi::RawPut);
  }
  kvrpcpb::RawScanResponse Scan(const std::string& start, const std::string& end, uint32_t limit) {
    auto request = Make<kvrpcpb::RawScanRequest>();
    request.set_start_key(start);
    request.set_end_key(end);
    request.set_limit(limit);
    return Call(request, &KvApi::RawScan);
  }
  std::string DeleteRange(const std::string& start, const std::string& end) {
    auto request = Make<kvrpcpb::RawDeleteRangeRequest>();
    request.set_start_key(start);
    request.set_end_key(end);
    const auto response = Call(request, &KvApi::RawDeleteRange);
    EXPECT_FALSE(response.has_region_error()) << response.ShortDebugString();
    return response.error();
  }
  // Where clients of the public protocol look at no other field: an arm that they return to their
  // caller instead of asking again.
  static void ExpectFault(const errorpb::Error& error, const std::string& name) {
    EXPECT_TRUE(error.has_raft_entry_too_large()) << error.ShortDebugString();
    EXPECT_THAT(error.message(), HasSubstr(name));
  }
  std::vector<std::string> KeysOf(const kvrpcpb::RawScanResponse& response) {
    std::vector<std::string> keys;
    for (const auto& pair : response.kvs()) keys.push_back(pair.key());
    return keys;
  }

  void AllowLargeAnswers() {
    region_.max_scan_bytes = 1 << 20;
    region_.UseApi(GetParam());
  }
  // The longest key there can be, between "l" and "m".
  std::string Longest() const {
    const std::string start = Key("l");
    return start + std::string(kMaxKeyBytes - start.size(), 'k');
  }

  DirectRegion region_{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(ApiVersions, KvApiLimitsTest,
                         ::testing::Values(ApiVersion::kV1, ApiVersion::kV2),
                         [](const auto& version) {
                           return version.param == ApiVersion::kV1 ? "V1" : "V2";
                         });

TEST_P(KvApiLimitsTest, KeysAreAnyBytesAndInTheirOrder) {
  const std::vector<std::string> keys = {Key("\0"s),
                                         Key(std::string(9, '\0')),
                                         Key("\0\xff"s),
                                         Key("a"),
                                         Key("a\0"s),
                                         Key("\xff"s),
                                         Key("\xff\0\xff"s),
                                         Key(std::string(8, '\xff')),
                                         Key(std::string(9, '\xff'))};
  for (auto key = keys.rbegin(); key != keys.rend(); ++key) {
    EXPECT_EQ(Put(*key, "value of " + *key).ByteSizeLong(), 0u);
  }
  EXPECT_EQ(KeysOf(Scan(Key("\0"s), Key(std::string(10, '\xff')), UINT32_MAX)), keys);
  for (const std::string& key : keys) {
    EXPECT_EQ(CallWithKey(key, &KvApi::RawGet).value(), "value of " + key);
    EXPECT_EQ(CallWithKey(key, &KvApi::RawDelete).ByteSizeLong(), 0u);
    EXPECT_TRUE(CallWithKey(key, &KvApi::RawGet).not_found());
  }
}

TEST_P(KvApiLimitsTest, NoCommandTakesAnEmptyKey) {
  const std::string empty = GetParam() == ApiVersion::kV2 ? Key("") : "";
  EXPECT_THAT(Put(empty, "v").error(), HasSubstr("KeyIsEmpty"));
  EXPECT_THAT(CallWithKey(empty, &KvApi::RawGet).error(), HasSubstr("KeyIsEmpty"));
  EXPECT_THAT(CallWithKey(empty, &KvApi::RawDelete).error(), HasSubstr("KeyIsEmpty"));
  EXPECT_THAT(CallWithKey(empty, &KvApi::RawGetKeyTTL).error(), HasSubstr("KeyIsEmpty"));
  EXPECT_THAT(CallWithKey(empty, &KvApi::RawCompareAndSwap).error(), HasSubstr("KeyIsEmpty"));
  auto put = Make<kvrpcpb::RawBatchPutRequest>();
  put.add_pairs()->set_key(Key("a"));
  put.add_pairs()->set_key(empty);
  EXPECT_THAT(Call(put, &KvApi::RawBatchPut).error(), HasSubstr("KeyIsEmpty"));
  auto remove = Make<kvrpcpb::RawBatchDeleteRequest>();
  remove.add_keys(empty);
  EXPECT_THAT(Call(remove, &KvApi::RawBatchDelete).error(), HasSubstr("KeyIsEmpty"));
  auto get = Make<kvrpcpb::RawBatchGetRequest>();
  get.add_keys(empty);
  const auto got = Call(get, &KvApi::RawBatchGet);
  ASSERT_EQ(got.pairs_size(), 1);
  EXPECT_THAT(got.pairs(0).error().abort(), HasSubstr("KeyIsEmpty"));
  ExpectFault(got.region_error(), "KeyIsEmpty");
  EXPECT_THAT(KeysOf(Scan(Key("\0"s), Key("\xff"s), 10)), IsEmpty()) << "nothing was written";
}

TEST_P(KvApiLimitsTest, RangesOfNothingAndTheWrongWayRound) {
  Put(Key("a"), "v");
  Put(Key("b"), "v");
  EXPECT_THAT(KeysOf(Scan(Key("a"), Key("a"), 10)), IsEmpty());
  EXPECT_EQ(DeleteRange(Key("a"), Key("a")), "");
  for (const auto& [start, end] :
       {std::pair(Key("b"), Key("a")), std::pair(Key("b\0"s), Key("b"))}) {
    const auto scan = Scan(start, end, 10);
    ASSERT_EQ(scan.kvs_size(), 1);
    EXPECT_THAT(scan.kvs(0).error().abort(), HasSubstr("InvalidRange"));
    ExpectFault(scan.region_error(), "InvalidRange");
    EXPECT_THAT(DeleteRange(start, end), HasSubstr("InvalidRange"));
    auto checksum = Make<kvrpcpb::RawChecksumRequest>();
    checksum.add_ranges()->set_start_key(start);
    checksum.mutable_ranges(0)->set_end_key(end);
    EXPECT_THAT(Call(checksum, &KvApi::RawChecksum).error(), HasSubstr("InvalidRange"));
    ExpectFault(Call(checksum, &KvApi::RawChecksum).region_error(), "InvalidRange");
    auto batch = Make<kvrpcpb::RawBatchScanRequest>();
    *batch.add_ranges() = checksum.ranges(0);
    ExpectFault(Call(batch, &KvApi::RawBatchScan).region_error(), "InvalidRange");
  }
  EXPECT_THAT(KeysOf(Scan(Key("a"), Key("c"), 10)), ElementsAre(Key("a"), Key("b")));
}

TEST_P(KvApiLimitsTest, LimitsOfNothingAndOfEverything) {
  for (const char* key : {"a", "b", "c"}) Put(Key(key), "v");
  EXPECT_EQ(Scan(Key("a"), Key("d"), 0).kvs_size(), 0);
  EXPECT_EQ(Scan(Key("a"), Key("d"), 3).kvs_size(), 3);
  EXPECT_EQ(Scan(Key("a"), Key("d"), UINT32_MAX).kvs_size(), 3);
  auto batch = Make<kvrpcpb::RawBatchScanRequest>();
  for (int i = 0; i < 2; ++i) {
    batch.add_ranges()->set_start_key(Key("a"));
    batch.mutable_ranges(i)->set_end_key(Key("d"));
  }
  EXPECT_EQ(Call(batch, &KvApi::RawBatchScan).kvs_size(), 0);
  batch.set_each_limit(UINT32_MAX);
  EXPECT_EQ(Call(batch, &KvApi::RawBatchScan).kvs_size(), 6);
  EXPECT_EQ(Call(Make<kvrpcpb::RawBatchGetRequest>(), &KvApi::RawBatchGet).pairs_size(), 0);
  EXPECT_EQ(Call(Make<kvrpcpb::RawBatchPutRequest>(), &KvApi::RawBatchPut).error(), "");
}

TEST_P(KvApiLimitsTest, EntriesAreLimitedToTheByte) {
  // The refusal tells the size, and so what a value costs besides its bytes.
  const auto refused = Put(Key("a"), std::string(kMaxEntryBytes, 'v')).region_error();
  const uint64_t besides = refused.raft_entry_too_large().entry_size() - kMaxEntryBytes;
  ASSERT_GT(besides, 0u);
  ASSERT_LT(besides, 100u);
  const uint64_t max = kMaxEntryBytes - besides;
  for (const uint64_t bytes : {max - 1, max}) {
    EXPECT_EQ(Put(Key("a"), std::string(bytes, 'v')).ByteSizeLong(), 0u);
    EXPECT_EQ(CallWithKey(Key("a"), &KvApi::RawGet).value().size(), bytes);
  }
  const auto beyond = Put(Key("a"), std::string(max + 1, 'v')).region_error();
  EXPECT_EQ(beyond.raft_entry_too_large().entry_size(), kMaxEntryBytes + 1);
  EXPECT_THAT(beyond.message(), HasSubstr(std::to_string(kMaxEntryBytes)));
  EXPECT_EQ(CallWithKey(Key("a"), &KvApi::RawGet).value().size(), max) << "nothing was changed";
}

TEST_P(KvApiLimitsTest, AnEntryOfAnySizeIsRefusedByItsSize) {
  for (const uint64_t bytes : {3 * kMaxEntryBytes, 100 * kMaxEntryBytes}) {
    const auto error = Put(Key("a"), std::string(bytes, 'v')).region_error();
    EXPECT_GE(error.raft_entry_too_large().entry_size(), bytes);
    EXPECT_THAT(error.message(), HasSubstr(std::to_string(kMaxEntryBytes)));
  }
}

TEST_P(KvApiLimitsTest, AKeyThatCannotExistHidesNoOther) {
  AllowLargeAnswers();
  const std::string longest = Longest();
  EXPECT_EQ(Put(longest, "v").ByteSizeLong(), 0u);
  EXPECT_THAT(Put(longest + 'k', "v").error(), HasSubstr("KeyTooLarge"));
  auto get = Make<kvrpcpb::RawBatchGetRequest>();
  get.add_keys(longest + 'k');
  get.add_keys(longest);
  get.add_keys(longest + std::string(kMaxKeyBytes, 'k'));
  const auto got = Call(get, &KvApi::RawBatchGet);
  EXPECT_FALSE(got.has_region_error()) << got.region_error().ShortDebugString();
  ASSERT_EQ(got.pairs_size(), 1);
  EXPECT_EQ(got.pairs(0).value(), "v");
}

TEST_P(KvApiLimitsTest, BoundsMayBeLongerThanKeys) {
  AllowLargeAnswers();
  const std::string longest = Longest();
  Put(longest, "1");
  Put(Key("m"), "2");
  for (const std::string& behind :
       {longest + '\0', longest + "\0\0"s, longest + std::string(kMaxKeyBytes, '\xff')}) {
    EXPECT_THAT(KeysOf(Scan(behind, Key("n"), 10)), ElementsAre(Key("m")));
    EXPECT_THAT(KeysOf(Scan(Key("l"), behind, 10)), ElementsAre(longest));
    auto checksum = Make<kvrpcpb::RawChecksumRequest>();
    checksum.add_ranges()->set_start_key(behind);
    checksum.mutable_ranges(0)->set_end_key(Key("n"));
    EXPECT_EQ(Call(checksum, &KvApi::RawChecksum).total_kvs(), 1u);
  }
  EXPECT_EQ(DeleteRange(Key("l"), longest + '\0'), "");
  EXPECT_THAT(KeysOf(Scan(Key("l"), Key("n"), 10)), ElementsAre(Key("m")));
}

TEST_P(KvApiLimitsTest, AReadThatIsTooLargeIsAFaultForEveryClient) {
  for (const char* key : {"a", "b", "c"}) Put(Key(key), std::string(2000, 'v'));
  const auto scan = Scan(Key("a"), Key("d"), 10);
  ExpectFault(scan.region_error(), "ScanTooLarge");
  ASSERT_EQ(scan.kvs_size(), 1);
  EXPECT_THAT(scan.kvs(0).error().abort(), HasSubstr("ScanTooLarge"));
  auto get = Make<kvrpcpb::RawBatchGetRequest>();
  for (const char* key : {"a", "b", "c"}) get.add_keys(Key(key));
  ExpectFault(Call(get, &KvApi::RawBatchGet).region_error(), "AnswerTooLarge");
}

// The server reuses responses that are small, and would not see what a cleared one still holds.
TEST(ReplyTest, AnErrorFreesThePartialAnswer) {
  kvrpcpb::RawScanResponse response;
  response.add_kvs()->set_value(std::string(kMiB, 'v'));
  Reply(absl::DeadlineExceededError("late"), &response, [](const absl::Status&) {});
  EXPECT_LT(response.SpaceUsedLong(), 4 * kKiB);
}

TEST_P(KvApiLimitsTest, FaultsOfASplitAreRegionErrors) {
  auto split = Make<kvrpcpb::SplitRegionRequest>();
  region_.splitter.error = absl::InvalidArgumentError("a fault");
  split.add_split_keys(Key("m"));
  ExpectFault(Call(split, &KvApi::SplitRegion).region_error(), "a fault");
  split.mutable_context()->set_api_version(kvrpcpb::V1TTL);
  ExpectFault(Call(split, &KvApi::SplitRegion).region_error(), "ApiVersionNotMatched");
}

TEST_P(KvApiLimitsTest, HealthFeedbackNeedsNoContext) {
  const auto answer = Call(kvrpcpb::GetHealthFeedbackRequest(), &KvApi::GetHealthFeedback);
  EXPECT_FALSE(answer.has_region_error());
  EXPECT_EQ(answer.health_feedback().store_id(), DirectRegion::kStore);
  EXPECT_EQ(answer.health_feedback().slow_score(), 1);
}

}  // namespace
}  // namespace flotilla::store
