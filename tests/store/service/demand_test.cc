// What the entrance decides about a write reaches the quota, the queue of writes and the disk.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>

#include "common/backup/fence.h"
#include "common/base/proto_text.h"
#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {
namespace {

using ::testing::HasSubstr;

class DemandTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMirror = 9;

  static std::string Key(char mode, const std::string& name) {
    return std::string{mode, 0, 0, 0} + name;
  }
  // Returns the text of the response, which is empty after a success.
  template <typename Response, typename Request>
  std::string Outcome(Request request) {
    region_.FillContext(request.mutable_context());
    request.mutable_context()->set_request_source(source_);
    // Each write with history needs a later timestamp.
    region_.clock.Advance(std::chrono::milliseconds(1));
    Response response;
    bool is_answered = false;
    region_.parts->entrance.Start(
        region_.Examined(request, &response, [&](const absl::Status&) { is_answered = true; }),
        absl::OkStatus());
    txns_.Drain();
    // This ends the wait of a write that is still in the queue.
    if (!is_answered) region_.parts->writes.Stop();
    CHECK(is_answered);
    return OneLineText(response);
  }
  std::string Put(const std::string& key = Key('r', "k")) {
    kvrpcpb::RawPutRequest request;
    request.set_key(key);
    request.set_value("v");
    return Outcome<kvrpcpb::RawPutResponse>(request);
  }
  std::string Delete(const std::string& key = Key('r', "k")) {
    kvrpcpb::RawDeleteRequest request;
    request.set_key(key);
    return Outcome<kvrpcpb::RawDeleteResponse>(request);
  }
  std::string Prewrite(const std::string& name, kvrpcpb::Op op = kvrpcpb::Put,
                       const std::string& value = "v") {
    kvrpcpb::PrewriteRequest request;
    request.mutable_context()->set_disk_full_opt(on_full_disk_);
    request.set_start_version(start_ts_);
    request.set_primary_lock(Key('x', name));
    kvrpcpb::Mutation& mutation = *request.add_mutations();
    mutation.set_op(op);
    mutation.set_key(Key('x', name));
    mutation.set_value(value);
    return Outcome<kvrpcpb::PrewriteResponse>(request);
  }
  std::string Commit(const std::string& name) {
    kvrpcpb::CommitRequest request;
    request.set_start_version(start_ts_);
    request.set_commit_version(start_ts_ + 1);
    request.add_keys(Key('x', name));
    return Outcome<kvrpcpb::CommitResponse>(request);
  }
  std::string Rollback(const std::string& name) {
    kvrpcpb::BatchRollbackRequest request;
    request.set_start_version(start_ts_);
    request.add_keys(Key('x', name));
    return Outcome<kvrpcpb::BatchRollbackResponse>(request);
  }
  void SpendQuota() { region_.parts->tenants.SetLimits({{.keyspace = 0, .spent_bytes = 1}}); }
  void MakeStandby() {
    backup::v1::Fence fence;
    fence.set_phase(fence.STANDBY);
    fence.set_writer(kMirror);
    metapb::Region meta = region_.view().region.meta();
    backup::SetFence(meta, fence);
    region_.index.Put({std::make_shared<const RegionView>(
        RegionView{Region(meta), region_.view().self, region_.published})});
  }

  DirectRegion region_{ApiVersion::kV2};
  DirectTxns txns_{&region_};
  const txn::Timestamp start_ts_ = txns_.pd.Now();
  std::string source_;
  kvrpcpb::DiskFullOpt on_full_disk_ = kvrpcpb::NotAllowedOnFull;
};

TEST_F(DemandTest, TheQuotaExemptsAMirrorButTheDiskDoesNot) {
  SpendQuota();
  EXPECT_THAT(Put(), HasSubstr("QuotaExceeded"));
  EXPECT_THAT(Prewrite("a"), HasSubstr("QuotaExceeded"));
  MakeStandby();
  source_ = backup::SourceOfMirror(kMirror);
  EXPECT_EQ(Put(), "");
  EXPECT_EQ(Prewrite("a"), "");
  region_.FillDisk();
  EXPECT_THAT(Put(), HasSubstr("disk_full"));
  EXPECT_THAT(Prewrite("b"), HasSubstr("disk_full"));
}

TEST_F(DemandTest, AFullDiskAndASpentQuotaTakeWhatFreesSpace) {
  ASSERT_EQ(Put() + Prewrite("a") + Prewrite("b"), "");
  region_.FillDisk();
  EXPECT_THAT(Prewrite("c"), HasSubstr("disk_full"));
  SpendQuota();
  EXPECT_EQ(Delete(), "");
  EXPECT_EQ(Prewrite("c", kvrpcpb::Del, ""), "");
  EXPECT_THAT(Commit("a"), ::testing::Not(HasSubstr("error")));
  EXPECT_EQ(Rollback("b"), "");
}

TEST_F(DemandTest, WhatAddsDataInOrderToFreeSpaceIsBoundedByTheReserve) {
  const std::string with_history("r\x80\0\0k", 5);
  const std::string large(300 * kKiB, 'v');
  kvrpcpb::RawPutRequest put;
  put.set_key(with_history);
  put.set_value(large);
  ASSERT_EQ(Outcome<kvrpcpb::RawPutResponse>(put), "");
  region_.FillDisk();
  EXPECT_THAT(Put(with_history), HasSubstr("disk_full"));
  EXPECT_THAT(Delete(with_history), HasSubstr("disk_full")) << "it copies the value";
  on_full_disk_ = kvrpcpb::AllowedOnAlmostFull;
  EXPECT_THAT(Prewrite("a", kvrpcpb::Put, large), HasSubstr("disk_full"));
  EXPECT_EQ(Prewrite("a"), "");
}

TEST_F(DemandTest, OnlyWhatEndsATransactionPassesTheQueueOfWrites) {
  ASSERT_EQ(Prewrite("a") + Prewrite("b"), "");
  region_.parts->limiter.EnterAnyway(2 * kMiB);
  EXPECT_THAT(Commit("a"), ::testing::Not(HasSubstr("error")));
  EXPECT_EQ(Rollback("b"), "");
  EXPECT_THAT(Prewrite("c"), HasSubstr("the store is stopping"));
}

TEST_F(DemandTest, AStandbyLetsTransactionsEndButNotBegin) {
  ASSERT_EQ(Prewrite("a") + Prewrite("b"), "");
  MakeStandby();
  EXPECT_THAT(Prewrite("c"), HasSubstr("are a standby"));
  EXPECT_EQ(Rollback("a"), "");
  // Without keys, the store sends itself a request for the locks that it finds.
  kvrpcpb::ResolveLockRequest resolve;
  resolve.set_start_version(start_ts_);
  const int proposals = region_.replicator.proposals;
  EXPECT_EQ(Outcome<kvrpcpb::ResolveLockResponse>(resolve), "");
  EXPECT_EQ(region_.replicator.proposals, proposals + 1);
}

}  // namespace
}  // namespace flotilla::store
