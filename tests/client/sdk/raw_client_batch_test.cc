// Batches whose parts meet splits and failures.
#include <gtest/gtest.h>

#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using testing::ClientHarness;
using testing::Script;

class BatchFaultsTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(harness_.Put("k", "old").ok()); }
  testing::FakeCluster& cluster() { return harness_.cluster(); }

  ClientHarness harness_;
};

TEST_F(BatchFaultsTest, ASplitUnderABatchSendsEachPartWhereItBelongs) {
  RawClient::Pairs pairs;
  for (int i = 0; i < 40; ++i) pairs.push_back({"k" + std::to_string(10 + i), "v"});
  for (const char* border : {"k20", "k33", "k12"}) {
    Script script;
    script.before = [this, border] { cluster().Split(border); };
    cluster().AddScript(0, script);
  }
  EXPECT_TRUE(harness_.BatchPut(pairs).ok());
  EXPECT_EQ(cluster().entries().size(), 41u);
  std::vector<std::string> keys;
  for (const KeyValue& pair : pairs) keys.push_back(pair.key);
  Script script;
  script.before = [this] { cluster().Split("k40"); };
  cluster().AddScript(0, script);
  EXPECT_EQ(*harness_.BatchGet(keys), pairs);
  EXPECT_TRUE(harness_.DeleteRange({"k10", "k49"}).ok());
  EXPECT_EQ(cluster().entries().size(), 2u) << "k and k49";
}

TEST_F(BatchFaultsTest, APartOfABatchThatFailsFailsTheBatch) {
  cluster().Split("m");
  errorpb::Error error;
  error.mutable_raft_entry_too_large();
  cluster().AddScript(0, error);
  EXPECT_TRUE(absl::IsInvalidArgument(harness_.BatchPut({{"a", "1"}, {"z", "2"}})));
}

TEST_F(BatchFaultsTest, AfterAFailureTheWaitingPartsOfABatchAreNotSent) {
  ClientOptions options;
  options.batch_keys = 1;
  options.batch_parallel = 1;
  ClientHarness harness(KeyCodec::V1(), options);
  errorpb::Error error;
  error.mutable_raft_entry_too_large();
  harness.cluster().AddScript(0, error);
  EXPECT_TRUE(absl::IsInvalidArgument(harness.BatchPut({{"a", "1"}, {"b", "2"}, {"c", "3"}})));
  EXPECT_EQ(harness.cluster().requests().size(), 1u);
  EXPECT_TRUE(harness.cluster().entries().empty());
}

TEST_F(BatchFaultsTest, APartThatIsCutAfterAFailureIsNotSent) {
  cluster().Split("m");
  ASSERT_TRUE(harness_.Get("z").ok());  // The client learns both routes.
  cluster().ClearRequests();
  // The part with m and z is sent first. It meets a split, and is cut when it is tried again.
  Script split;
  split.before = [this] { cluster().Split("t"); };
  cluster().AddScript(0, split);
  // The part with a has failed by then.
  errorpb::Error error;
  error.mutable_raft_entry_too_large();
  cluster().AddScript(0, error);
  EXPECT_TRUE(absl::IsInvalidArgument(harness_.BatchPut({{"a", "1"}, {"m", "2"}, {"z", "3"}})));
  EXPECT_EQ(cluster().requests().size(), 3u) << "m and z, a, m";
  EXPECT_FALSE(harness_.Get("z")->has_value());
}

}  // namespace
}  // namespace flotilla::client
