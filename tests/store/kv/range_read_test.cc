// Raw and transactional reads of ranges: what they count, what they skip, and which data they see.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "common/base/checksum.h"
#include "store/region/region_storage.h"
#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {
namespace {

class RangeReadTest : public ::testing::Test {
 protected:
  static DirectRegion& Prepared(DirectRegion& region) {
    region.max_scan_bytes = 1 << 20;
    region.dependencies.thread_cpu = &env::ThreadCpuTime;
    region.UseApi(ApiVersion::kV2);
    const auto batch = region.engine.NewBatch();
    PutApplied(*batch, RegionId(DirectRegion::kRegion), DirectContext(&region.engine).at());
    CHECK_OK(region.engine.Write(*batch));
    return region;
  }
  void TearDown() override { txns_.scheduler.Stop(); }

  static std::string Key(char mode, int number) {
    return fmt::format("{}{}k{:05}", mode, std::string(3, '\0'), number);
  }
  txn::Timestamp Now() {
    region_.clock.Advance(std::chrono::milliseconds(1));
    return txns_.pd.Now();
  }
  template <typename Api, typename Request, typename Response, typename Done>
  Response Ask(Api& api, void (Api::*handler)(const Request&, Response*, Done), Request request) {
    region_.FillContext(request.mutable_context());
    Response response;
    bool is_answered = false;
    (api.*handler)(request, &response, {[&](const absl::Status&) { is_answered = true; }});
    for (int i = 0; i < 100 && !is_answered; ++i) {
      Now();
      txns_.scheduler.RunOnce();
    }
    CHECK(is_answered);
    return response;
  }
  void Write(int first, int end, kvrpcpb::Op op, bool commits = true) {
    kvrpcpb::PrewriteRequest request;
    request.set_start_version(Now());
    request.set_primary_lock(Key('x', first));
    request.set_try_one_pc(commits);
    for (int i = first; i < end; ++i) {
      kvrpcpb::Mutation& mutation = *request.add_mutations();
      mutation.set_op(op);
      mutation.set_key(Key('x', i));
      if (op == kvrpcpb::Put) mutation.set_value("value");
    }
    const auto response = Ask(txns_.api, &TxnApi::KvPrewrite, request);
    ASSERT_EQ(response.one_pc_commit_ts() != 0, commits) << response.ShortDebugString();
  }
  kvrpcpb::ScanResponse Scan(uint32_t limit) {
    kvrpcpb::ScanRequest request;
    request.set_version(Now());
    request.set_limit(limit);
    return Ask(txns_.api, &TxnApi::KvScan, request);
  }
  dataset::v1::ChecksumResponse Checksum(txn::Timestamp version) {
    dataset::v1::TxnChecksumRequest request;
    request.set_version(version);
    request.set_key_prefix_bytes(4);
    return Ask(txns_.api, &TxnApi::TxnChecksum, request);
  }
  // Expects one scan of the keys 200 to 499.
  void ExpectCounted(char mode) {
    PeerTraffic& traffic = region_.published->traffic;
    EXPECT_EQ(traffic.scans, 1u);
    EXPECT_EQ(traffic.keys_scanned, 300u);
    EXPECT_GE(traffic.bytes_read, 300u * 15);
    EXPECT_GT(traffic.scan_cpu_ns, 0u);
    const std::vector<LoadSample> samples = traffic.samples.Take();
    ASSERT_EQ(samples.size(), 1u);
    EXPECT_EQ(samples[0].key, region_.codec->Encode(Key(mode, 200)));
    EXPECT_EQ(samples[0].last_key, region_.codec->Encode(Key(mode, 499)));
  }

  DirectRegion region_{ApiVersion::kV2};
  DirectTxns txns_{&Prepared(region_)};
};

TEST_F(RangeReadTest, ARawScanCountsItsKeysBytesAndCpuTime) {
  kvrpcpb::RawBatchPutRequest put;
  for (int i = 0; i < 500; ++i) {
    put.add_pairs()->set_key(Key('r', i));
    put.mutable_pairs(i)->set_value("value");
  }
  Ask(*region_.api, &KvApi::RawBatchPut, put);
  region_.published->traffic.samples.SetRate(1);
  kvrpcpb::RawScanRequest request;
  request.set_start_key(Key('r', 500));
  request.set_end_key(Key('r', 0));
  request.set_reverse(true);
  request.set_limit(300);
  EXPECT_EQ(Ask(*region_.api, &KvApi::RawScan, request).kvs_size(), 300);
  ExpectCounted('r');
}

TEST_F(RangeReadTest, ATransactionalScanCountsThemToo) {
  Write(200, 600, kvrpcpb::Put);
  region_.published->traffic.samples.SetRate(1);
  EXPECT_EQ(Scan(300).pairs_size(), 300);
  ExpectCounted('x');
}

TEST_F(RangeReadTest, OnlyTheFirstSearchForTheHeadOfAQueueIsLong) {
  Write(0, 3000, kvrpcpb::Del);
  Write(3000, 3001, kvrpcpb::Put);
  const int runs = region_.executor.runs;
  for (int i = 0; i < 3; ++i) {
    const kvrpcpb::ScanResponse response = Scan(1);
    ASSERT_EQ(response.pairs_size(), 1);
    EXPECT_EQ(response.pairs(0).key(), Key('x', 3000));
    EXPECT_EQ(region_.executor.runs, runs + 1);
  }
  EXPECT_EQ(region_.published->traffic.scans, 3u);
  Write(2000, 2001, kvrpcpb::Put);
  EXPECT_EQ(Scan(1).pairs(0).key(), Key('x', 2000));
  Write(1000, 1001, kvrpcpb::Put, /*commits=*/false);
  EXPECT_TRUE(Scan(1).pairs(0).error().has_locked());
}

TEST_F(RangeReadTest, AChecksumIsOfTheKeysAtItsVersion) {
  Write(0, 100, kvrpcpb::Put);
  const txn::Timestamp before = Now();
  Write(1, 100, kvrpcpb::Del);
  EXPECT_EQ(Checksum(before).keys(), 100u);
  const dataset::v1::ChecksumResponse sums = Checksum(Now());
  EXPECT_EQ(sums.keys(), 1u);
  EXPECT_EQ(sums.bytes(), 15u);
  EXPECT_EQ(sums.hash_sum(), PairHash("k00000", "value"));
  EXPECT_EQ(sums.crc64_xor(), Crc64(Crc64(0, Key('x', 0)), "value"));

  Write(50, 51, kvrpcpb::Put, /*commits=*/false);
  const dataset::v1::ChecksumResponse blocked = Checksum(Now());
  EXPECT_EQ(blocked.key_error().locked().key(), Key('x', 50));
  EXPECT_EQ(blocked.keys(), 0u);
  txns_.safe_points.RaiseGc(before + 1);
  EXPECT_THAT(Checksum(before).error(), testing::HasSubstr("SnapshotTooOld"));
}

TEST_F(RangeReadTest, AChecksumOfAnotherKeyspaceIsRefused) {
  dataset::v1::TxnChecksumRequest request;
  request.set_version(Now());
  request.mutable_context()->set_keyspace_id(1);
  request.mutable_range()->set_start_key(std::string("x\0\0\7a", 5));
  request.mutable_range()->set_end_key(std::string("x\0\0\7b", 5));
  EXPECT_NE(Ask(txns_.api, &TxnApi::TxnChecksum, request).ByteSizeLong(), 0u)
      << "not an empty range";
}

TEST_F(RangeReadTest, ASnapshotNeedsAPermitThatHoldsAndThenOutlastsIt) {
  Write(0, 10, kvrpcpb::Put);
  const ReadPermit permit = ReadPermit::ForReplica(region_.index.All().front()).value();
  RegionSnapshot snapshot = RegionSnapshot::Take(&region_.engine, permit).value();
  region_.published->Unpublish();
  const auto batch = region_.engine.NewBatch();
  DeleteData(*batch, {});
  ASSERT_TRUE(region_.engine.Write(*batch).ok());
  EXPECT_FALSE(RegionSnapshot::Take(&region_.engine, permit).ok());
  EXPECT_FALSE(RegionSnapshot::OfReplica(&region_.engine, permit.view).ok());

  txn::Cursor cursor = snapshot.TxnRows({{}}, {.version = Now()});
  engine::Budget budget;
  int rows = 0;
  const auto count = [&rows](const txn::Row&) {
    ++rows;
    return absl::OkStatus();
  };
  EXPECT_TRUE(engine::ForEach(cursor, budget, count).ok());
  EXPECT_EQ(rows, 10);
}

}  // namespace
}  // namespace flotilla::store
