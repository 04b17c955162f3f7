// A request whose keys are not in memory leaves the receiving thread, and stays right while it
// waits.
#include <gtest/gtest.h>

#include <deque>
#include <string>

#include "store/request/read_lane.h"
#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {
namespace {

template <typename Request, typename Response>
struct HeldCall {
  rpc::Done Done() {
    return [this](const absl::Status&) { is_answered = true; };
  }
  Request request;
  Response response;
  bool is_answered = false;
};

class DiskReadTest : public ::testing::Test, private env::Scheduler {
 protected:
  explicit DiskReadTest(ApiVersion version) : region_(version) {
    region_.max_scan_bytes = 64 << 20;
    region_.dependencies.key_executor = &lane_;
    region_.dependencies.in_flight = &in_flight_;
    region_.UseApi(version);
    lane_.AddStages(*this);
    region_.engine.SetCache([this] { return is_cold_; });
  }

  template <typename Request, typename Response>
  void Begin(HeldCall<Request, Response>& call) {
    region_.FillContext(call.request.mutable_context());
  }
  void ReadDisk() {
    while (worker_->RunOnce()) {
    }
  }

  DirectRegion region_;
  metrics::Registry metrics_;
  rpc::InFlight in_flight_{{.requests = 100, .bytes = 16 << 20}, &metrics_};
  ReadLane lane_{&region_.clock, &in_flight_, {.has_only_keys = true}};
  bool is_cold_ = false;

 private:
  env::Waker* Add(env::Stage* stage) override {
    worker_ = stage;
    return nullptr;
  }
  void Start() override {}
  void Stop() override {}

  env::Stage* worker_ = nullptr;
};

class RawDiskReadTest : public DiskReadTest {
 protected:
  using Get = HeldCall<kvrpcpb::RawGetRequest, kvrpcpb::RawGetResponse>;

  RawDiskReadTest() : DiskReadTest(ApiVersion::kV1) {}
  void TearDown() override { lane_.Stop(); }

  void Put(const std::string& key, const std::string& value) {
    HeldCall<kvrpcpb::RawPutRequest, kvrpcpb::RawPutResponse> put;
    Begin(put);
    put.request.set_key(key);
    put.request.set_value(value);
    region_.api->RawPut(put.request, &put.response, {put.Done()});
    ASSERT_EQ(put.response.ByteSizeLong(), 0u) << put.response.DebugString();
  }
  const Get& Ask(const std::string& key) {
    Get& get = gets_.emplace_back();
    Begin(get);
    get.request.set_key(key);
    region_.api->RawGet(get.request, &get.response, get.Done());
    return get;
  }

  std::deque<Get> gets_;
};

TEST_F(RawDiskReadTest, AKeyInMemoryPassesOneOnTheDisk) {
  Put("c", "cold");
  Put("h", "hot");
  is_cold_ = true;
  const Get& cold = Ask("c");
  is_cold_ = false;
  EXPECT_EQ(Ask("h").response.value(), "hot");
  EXPECT_FALSE(cold.is_answered);
  ReadDisk();
  EXPECT_EQ(cold.response.value(), "cold");
}

TEST_F(RawDiskReadTest, AReadFailsIfItsReplicaLosesTheDataMeanwhile) {
  is_cold_ = true;
  const Get& get = Ask("c");
  region_.published->Unpublish();
  ReadDisk();
  EXPECT_TRUE(get.response.region_error().has_epoch_not_match()) << get.response.DebugString();
}

TEST_F(RawDiskReadTest, ABatchThatMissesHalfWayHasEachPairOnce) {
  HeldCall<kvrpcpb::RawBatchGetRequest, kvrpcpb::RawBatchGetResponse> batch;
  Begin(batch);
  for (const std::string key : {"c", "d", "e"}) {
    Put(key, key);
    batch.request.add_keys(key);
  }
  region_.engine.SetCache([reads = 0]() mutable { return ++reads == 3; });
  region_.api->RawBatchGet(batch.request, &batch.response, batch.Done());
  EXPECT_FALSE(batch.is_answered);
  ReadDisk();
  EXPECT_EQ(batch.response.pairs_size(), 3);
}

TEST_F(RawDiskReadTest, AShortScanThatMissesBeginsAnewOnTheExecutor) {
  for (const std::string key : {"c", "d", "e"}) Put(key, key);
  HeldCall<kvrpcpb::RawScanRequest, kvrpcpb::RawScanResponse> scan;
  Begin(scan);
  scan.request.set_start_key("c");
  scan.request.set_limit(10);
  region_.engine.SetCache([reads = 0]() mutable { return ++reads == 3; });
  region_.api->RawScan(scan.request, &scan.response, scan.Done());
  EXPECT_EQ(region_.executor.runs, 1);
  EXPECT_EQ(scan.response.kvs_size(), 3);
  EXPECT_EQ(region_.published->traffic.scans.load(), 1u);
}

TEST_F(RawDiskReadTest, LargeValuesWaitForRoomAndSmallOnesDoNot) {
  Put("large", std::string(500'000, 'v'));
  Put("small", "v");
  in_flight_.AddAnswer(16 << 20);
  for (int i = 0; i < 200; ++i) Ask("large");
  ReadDisk();
  EXPECT_EQ(Ask("small").response.value(), "v");
  for (int i = 0; i < 200; ++i) {
    EXPECT_FALSE(gets_[i].is_answered);
    EXPECT_LT(gets_[i].response.SpaceUsedLong(), 1000u);
  }
  in_flight_.Leave(0, 16 << 20, 16 << 20);
  ReadDisk();
  for (int i = 0; i < 200; ++i) EXPECT_EQ(gets_[i].response.value().size(), 500'000u);
}

class TxnDiskReadTest : public DiskReadTest {
 protected:
  using Prewrite = HeldCall<kvrpcpb::PrewriteRequest, kvrpcpb::PrewriteResponse>;

  TxnDiskReadTest() : DiskReadTest(ApiVersion::kV1Transactional) {}
  void TearDown() override {
    lane_.Stop();
    txns_.scheduler.Stop();
  }

  const Prewrite& Write(const std::string& key, txn::Timestamp start_ts, bool one_phase = false) {
    Prewrite& call = prewrites_.emplace_back();
    Begin(call);
    call.request.add_mutations()->set_key(key);
    call.request.mutable_mutations(0)->set_value("new");
    call.request.set_primary_lock(key);
    call.request.set_start_version(start_ts);
    call.request.set_try_one_pc(one_phase);
    txns_.api.KvPrewrite(call.request, &call.response, {call.Done()});
    txns_.scheduler.RunOnce();
    return call;
  }

  DirectTxns txns_{&region_};
  std::deque<Prewrite> prewrites_;
};

TEST_F(TxnDiskReadTest, ACommandKeepsItsLatchesWhileItWaits) {
  is_cold_ = true;
  const Prewrite& first = Write("k", 10);
  is_cold_ = false;
  const Prewrite& second = Write("k", 20);
  EXPECT_TRUE(Write("other", 30).is_answered);
  EXPECT_FALSE(first.is_answered || second.is_answered);
  ReadDisk();
  txns_.scheduler.RunOnce();
  EXPECT_TRUE(first.is_answered && first.response.errors().empty());
  ASSERT_EQ(second.response.errors_size(), 1);
  EXPECT_EQ(second.response.errors(0).locked().lock_version(), 10u);
}

TEST_F(TxnDiskReadTest, AReaderWaitsForAOnePhaseCommitThatWaitsForTheDisk) {
  is_cold_ = true;
  const Prewrite& commit = Write("k", 10, /*one_phase=*/true);
  is_cold_ = false;
  HeldCall<kvrpcpb::GetRequest, kvrpcpb::GetResponse> get;
  Begin(get);
  get.request.set_key("k");
  get.request.set_version(txns_.pd.Now() + 100);
  txns_.api.KvGet(get.request, &get.response, get.Done());
  EXPECT_FALSE(get.is_answered);
  ReadDisk();
  txns_.scheduler.RunOnce();
  EXPECT_LE(commit.response.one_pc_commit_ts(), get.request.version());
  EXPECT_EQ(get.response.value(), "new");
}

TEST_F(TxnDiskReadTest, ADecisionDoesNotCountIfTheLeadershipEndsWhileItWaits) {
  ASSERT_TRUE(Write("k", 10).is_answered);
  is_cold_ = true;
  const Prewrite& late = Write("k", 20);
  region_.published->ready_term = 0;
  region_.published->leader = 0;
  ReadDisk();
  EXPECT_TRUE(late.response.region_error().has_not_leader()) << late.response.DebugString();
}

}  // namespace
}  // namespace flotilla::store
