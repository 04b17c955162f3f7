// Which writes become tables, and what a replica makes of them.
#include "store/request/table_maker.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "common/base/proto_text.h"
#include "common/base/request_sources.h"
#include "store/operation/ingest.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

using engine::ColumnFamily;

class TableMakerTest : public ::testing::Test {
 protected:
  TableMakerTest() {
    region_.min_table_bytes = 1000;
    region_.UseApi(ApiVersion::kV1);
    region_.engine.SetFlushListener([this] { ++flushes_; });
  }

  static std::string KeyOf(int number) { return fmt::format("k{:04}", number); }
  // Of keys in descending order.
  kvrpcpb::RawBatchPutRequest Load(int first, int end) const {
    kvrpcpb::RawBatchPutRequest request;
    region_.FillContext(request.mutable_context());
    request.mutable_context()->set_request_source(kLoadSource);
    for (int number = end - 1; number >= first; --number) {
      kvrpcpb::KvPair& pair = *request.add_pairs();
      pair.set_key(KeyOf(number));
      pair.set_value("value");
    }
    return request;
  }
  bool BecomesTables(const kvrpcpb::RawBatchPutRequest& request) {
    const int before = region_.replicator.ingestions;
    kvrpcpb::RawBatchPutResponse response;
    region_.api->RawBatchPut(request, &response,
                             region_.Examined(request, &response, [](const absl::Status&) {}));
    EXPECT_EQ(OneLineText(response), "");
    for (const kvrpcpb::KvPair& pair : request.pairs()) EXPECT_TRUE(Has(pair.key())) << pair.key();
    return region_.replicator.ingestions > before;
  }
  bool Has(const std::string& key) const {
    return region_.engine.Get(ColumnFamily::kDefault, region_.codec->Encode(key))->has_value();
  }

  DirectRegion region_{ApiVersion::kV1};
  int flushes_ = 0;
};

TEST_F(TableMakerTest, OnlyLargeLoadsOfEmptyRangesBecomeTables) {
  EXPECT_TRUE(BecomesTables(Load(100, 200)));
  EXPECT_TRUE(BecomesTables(Load(0, 100)));
  EXPECT_FALSE(BecomesTables(Load(199, 300)));
  EXPECT_FALSE(BecomesTables(Load(300, 310)));
  auto of_an_application = Load(400, 500);
  of_an_application.mutable_context()->clear_request_source();
  EXPECT_FALSE(BecomesTables(of_an_application));
  auto with_a_key_twice = Load(500, 600);
  *with_a_key_twice.add_pairs() = with_a_key_twice.pairs(0);
  EXPECT_FALSE(BecomesTables(with_a_key_twice));
  EXPECT_EQ(region_.published->traffic.keys_ingested, 200U);
}

TEST_F(TableMakerTest, TheSweeperLearnsOfValuesThatExpire) {
  auto request = Load(0, 100);
  for (int i = 0; i < 100; ++i) request.add_ttls(i < 98 ? 0 : 200 - i);
  ASSERT_TRUE(BecomesTables(request));
  EXPECT_EQ(region_.published->expiry.written, 2U);
  EXPECT_EQ(region_.published->expiry.first_ms, region_.clock.WallMillis() + 101'000);
}

TEST_F(TableMakerTest, ACrashLeavesNoTableWithoutTheCommandsBeforeIt) {
  ASSERT_TRUE(BecomesTables(Load(0, 100)));
  ASSERT_TRUE(BecomesTables(Load(100, 200)));
  EXPECT_EQ(flushes_, 1) << "only for what came before the first";
  ASSERT_FALSE(BecomesTables(Load(900, 901)));
  ASSERT_TRUE(BecomesTables(Load(200, 300)));
  region_.engine.Crash();
  EXPECT_TRUE(Has(KeyOf(200)));
  EXPECT_TRUE(Has(KeyOf(900)));
}

TEST_F(TableMakerTest, TablesForAnotherVersionOfTheRegionAreRefused) {
  WriteCommand write(/*version=*/2, 0);
  write.Put(*region_.codec, "key", "value", 0);
  const std::string ingestion = region_.parts->tables.ConvertNow(std::move(write).Take());
  ASSERT_EQ(ingestion.front(), static_cast<char>(CommandKind::kIngest));
  EXPECT_FALSE(region_.machine->NeedsIngestion(ingestion));
  DirectContext context(&region_.engine);
  EXPECT_FALSE(region_.machine->Apply(context, ingestion).status.ok());
}

TEST_F(TableMakerTest, ScansAndFeedsForgetWhatTheyKnewOfTheKeys) {
  PublishedPeer& peer = *region_.published;
  const uint64_t generation = peer.generation;
  const txn::Gaps gaps = {{{"c", "x"}, 1, 100}};
  peer.gaps.TakeView(region_.engine, generation);
  peer.gaps.Add(gaps, generation, 9);
  ASSERT_NE(peer.gaps.TakeView(region_.engine, generation).gaps, nullptr);
  peer.recent.Keep(generation, 9, std::make_shared<RecentWrites::StoreBytes>(0));
  bool is_woken = false;
  ASSERT_TRUE(peer.recent.KeysAfter(generation, 9, {}, [&] { is_woken = true; }).has_value());
  ASSERT_TRUE(BecomesTables(Load(0, 100)));
  peer.gaps.Add(gaps, generation, 9);
  EXPECT_EQ(peer.gaps.TakeView(region_.engine, generation).gaps, nullptr);
  EXPECT_TRUE(is_woken);
  EXPECT_EQ(peer.recent.KeysAfter(generation, 9, {}), std::nullopt);
}

TEST(IngestCommandTest, TheBytesArePermanentAndMalformedOnesAreRefused) {
  const std::string bytes =
      EncodeIngest(3, {4, 5, 1, 6, {{ColumnFamily::kDefault, "d"}, {ColumnFamily::kWrite, "w"}}});
  EXPECT_EQ(bytes, std::string("\13\3\4\5\1\6\0\1d\2\1w", 12));
  EXPECT_EQ(DecodeIngest(std::string_view(bytes).substr(2))->tables.at(1).bytes, "w");
  for (const char* body : {"\4\5\1", "\4\5\1\6\2\2w", "\4\5\1\6\3\1m", "\4\5\1\6\2\1w\2\1w"}) {
    EXPECT_TRUE(absl::IsDataLoss(DecodeIngest(body).status()));
  }
}

}  // namespace
}  // namespace flotilla::store
