// What a failed operation prints: its reason, once.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "common/rpc/channel.h"
#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using testing::ClientHarness;
using testing::Script;

constexpr char kReason[] = "the reason";

class StatusTest : public ::testing::Test {
 protected:
  static void ExpectReasonOnce(const absl::Status& status) {
    const std::string text = status.ToString();
    const size_t first = text.find(kReason);
    EXPECT_NE(first, std::string::npos) << text;
    EXPECT_EQ(text.find(kReason, first + 1), std::string::npos) << text;
  }
  static Script Broken(absl::Status error) {
    Script script;
    script.rpc_error = std::move(error);
    return script;
  }

  ClientHarness harness_;
};

TEST_F(StatusTest, OfARefusalByTheStore) {
  errorpb::Error undetermined;
  undetermined.set_message(kReason);
  undetermined.mutable_undetermined_result()->set_message(kReason);
  errorpb::Error too_large;
  too_large.set_message(kReason);
  too_large.mutable_raft_entry_too_large();
  errorpb::Error deadline;
  deadline.set_message(std::string("Deadline is exceeded: ") + kReason);
  for (const errorpb::Error& error : {undetermined, too_large, deadline}) {
    harness_.cluster().AddScript(0, error);
    ExpectReasonOnce(harness_.Put("k", "v"));
  }
}

TEST_F(StatusTest, OfABrokenConnection) {
  harness_.cluster().AddScript(0, Broken(absl::UnavailableError(kReason)));
  const absl::Status status = harness_.Put("k", "v");
  EXPECT_TRUE(IsUndetermined(status)) << status;
  ExpectReasonOnce(status);
}

TEST_F(StatusTest, OfTheLastOfManyAttempts) {
  for (int i = 0; i < 200; ++i) {
    harness_.cluster().AddScript(0, Broken(rpc::MarkNotExecuted(absl::UnavailableError(kReason))));
  }
  const absl::Status status = harness_.Put("k", "v", {.timeout = std::chrono::seconds(2)});
  EXPECT_TRUE(absl::IsDeadlineExceeded(status)) << status;
  EXPECT_FALSE(IsUndetermined(status));
  ExpectReasonOnce(status);
}

}  // namespace
}  // namespace flotilla::client
