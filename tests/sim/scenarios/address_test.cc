// Stores that return at other addresses.
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

class AddressTest : public TxnClusterTest {
 protected:
  void SwapAddressesOfStopped(StoreNode& one, StoreNode& other) {
    Kill(one);
    Kill(other);
    one.SwapHosts(other);
    RunFor(pd::kStoreDisconnectedAfter + std::chrono::seconds(1));
  }
  absl::Status WriteWithClient() {
    std::optional<absl::Status> result;
    cluster_->clients().front()->raw().PutAsync(
        "key", "value", {}, [&](absl::Status status) { result = std::move(status); });
    CHECK(RunUntil([&] { return result.has_value(); }, std::chrono::minutes(1)));
    return *result;
  }
};

TEST_F(AddressTest, TwoStoresSwapTheirs) {
  Put(right_, "before");
  // The client remembers the addresses.
  ASSERT_EQ(WriteWithClient(), absl::OkStatus());
  SwapAddressesOfStopped(node(1), node(2));
  ASSERT_EQ(cluster_->StartStore(node(1)), absl::OkStatus());
  ASSERT_EQ(cluster_->StartStore(node(2)), absl::OkStatus());
  Kill(node(0));
  EXPECT_EQ(Read(right_), "before");
  EXPECT_EQ(WriteWithClient(), absl::OkStatus());
}

// A recovery would take the silent store for one that has no replica.
TEST_F(AddressTest, AStoreAnswersNoSurveyOfTheFormerOwnerOfItsAddress) {
  SwapAddressesOfStopped(node(1), node(2));
  ASSERT_EQ(cluster_->StartStore(node(1)), absl::OkStatus());
  recovery::v1::SurveyRequest request;
  request.set_cluster_id(cluster_->clients().front()->pd().cluster_id().value());
  for (const size_t meant : {size_t{1}, size_t{2}}) {
    request.set_to_store_id(node(meant).id().value());
    recovery::v1::SurveyResponse response;
    std::optional<absl::Status> answer;
    node(1).core().survivors().Survey(request, &response,
                                      [&](absl::Status status) { answer = std::move(status); });
    ASSERT_TRUE(RunUntil([&] { return answer.has_value(); }));
    EXPECT_EQ(answer->code(), meant == 1 ? absl::StatusCode::kOk : absl::StatusCode::kUnavailable);
  }
}

}  // namespace
}  // namespace flotilla::sim
