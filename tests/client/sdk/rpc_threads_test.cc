#include "client/sdk/rpc_threads.h"

#include <gtest/gtest.h>

#include <map>
#include <vector>

#include "flotilla/client/internal/wait.h"
#include "tests/common/rpc/loopback.h"

namespace flotilla::client {
namespace {

class RpcThreadsTest : public ::testing::Test {
 protected:
  ~RpcThreadsTest() override { threads_.Stop(); }

  // Keeps a request in flight, and lets the first thread start another one if that is due.
  size_t Hold() {
    held_.push_back(threads_.Take());
    internal::WaitFor<bool>([this](auto done) {
      first_.loop().Post([done = std::move(done)]() mutable { done(true); });
    });
    return held_.back()->number;
  }

  rpc::TestClient first_;
  RpcThreads threads_{&first_.loop(), 3};
  std::vector<RpcThreads::Turn> held_;
};

TEST_F(RpcThreadsTest, FewRequestsStayOnTheFirstThread) {
  for (int i = 1; i < RpcThreads::kBusyRequests; ++i) EXPECT_EQ(Hold(), 0u);
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(Hold(), 0u);
    held_.pop_back();
  }
}

TEST_F(RpcThreadsTest, ManyRequestsAreDividedEvenlyAndFewReturnToTheFirstThread) {
  std::map<size_t, int> requests;
  for (int i = 0; i < 90; ++i) ++requests[Hold()];
  EXPECT_EQ(requests, (std::map<size_t, int>{{0, 30}, {1, 30}, {2, 30}}));
  held_.clear();
  EXPECT_EQ(Hold(), 0u);
  EXPECT_EQ(Hold(), 0u);
}

TEST_F(RpcThreadsTest, StoppingRunsWhatWasPostedAndLeavesOnlyTheFirstThread) {
  for (int i = 0; i <= RpcThreads::kBusyRequests; ++i) Hold();
  ASSERT_EQ(Hold(), 1u);
  bool has_run = false;
  held_.back()->loop->Post([&] { has_run = true; });
  threads_.Stop();
  EXPECT_TRUE(has_run);
  EXPECT_EQ(Hold(), 0u);
}

TEST(RpcThreadLimitTest, TheOptionIsCapped) {
  EXPECT_EQ(RpcThreads::LimitFor(1), 1u);
  EXPECT_EQ(RpcThreads::LimitFor(1000), 64u);
  EXPECT_GE(RpcThreads::LimitFor(0), 1u);
}

}  // namespace
}  // namespace flotilla::client
