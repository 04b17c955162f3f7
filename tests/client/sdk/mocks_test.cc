#include "flotilla/client/testing/mocks.h"

#include <gtest/gtest.h>

#include "flotilla/client/async_client.h"

namespace flotilla::client {
namespace {

using ::testing::Return;

TEST(MocksTest, AllFormsOfARawCallEndAsTheMockSays) {
  testing::MockRawClient raw;
  EXPECT_CALL(raw, OnGet("key")).Times(2).WillRepeatedly(Return("value"));
  EXPECT_EQ(*raw.Get("key"), "value");
  EXPECT_EQ(*AsyncClient(raw).Get("key").Future().get(), "value");
}

TEST(MocksTest, ARunnerPassesItsTransactionToTheBody) {
  ::testing::NiceMock<testing::MockTxnRunner> runner;
  EXPECT_CALL(runner.txn, Get("from")).WillOnce(Return("5"));
  EXPECT_CALL(runner.txn, Put("to", "5")).WillOnce(Return(absl::UnavailableError("down")));
  const auto copy = [](TxnOperations& txn) { return txn.Put("to", **txn.Get("from")); };
  EXPECT_TRUE(absl::IsUnavailable(runner.Run(copy, {})));
}

}  // namespace
}  // namespace flotilla::client
