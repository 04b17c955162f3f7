// The client as applications have it, through the binary interface: every operation returns what
// the client behind it does.
#include "flotilla/client/internal/boundary.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "client/sdk/boundary_client.h"
#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using std::chrono::seconds;
using testing::ClientHarness;
using ::testing::HasSubstr;
using testing::Script;
using std::string_literals::operator""s;

class BoundaryTest : public ::testing::Test {
 protected:
  ClientHarness harness_;
  internal::BoundClient client_{new boundary::Client{nullptr, &harness_.client()}};
};

TEST_F(BoundaryTest, ValuesComeBackAsTheyWere) {
  EXPECT_EQ(*client_.Get("none"), std::nullopt);
  for (const std::string& value : {""s, "v"s, "\0\xff\n"s, std::string(1 << 20, 'x')}) {
    ASSERT_TRUE(client_.Put("k\0k"s, value, {.ttl = seconds(70)}).ok());
    EXPECT_EQ(*client_.Get("k\0k"s), value);
  }
  EXPECT_EQ(*client_.GetTtl("k\0k"s), seconds(70));
  EXPECT_EQ(*client_.GetTtl("none"), std::nullopt);
  ASSERT_TRUE(client_.Delete("k\0k"s).ok());
  EXPECT_EQ(*client_.Get("k\0k"s), std::nullopt);
}

TEST_F(BoundaryTest, CompareAndSwapTellsNoValueFromAnEmptyOne) {
  EXPECT_EQ(client_.CompareAndSwap("k", "", "1")->swapped, false);
  const auto created = client_.CompareAndSwap("k", std::nullopt, "");
  EXPECT_TRUE(created->swapped);
  EXPECT_EQ(created->previous, std::nullopt);
  EXPECT_FALSE(client_.CompareAndSwap("k", std::nullopt, "1")->swapped);
  const auto swapped = client_.CompareAndSwap("k", "", "1", {.ttl = seconds(9)});
  EXPECT_TRUE(swapped->swapped);
  EXPECT_EQ(swapped->previous, "");
  EXPECT_EQ(*client_.GetTtl("k"), seconds(9));
}

TEST_F(BoundaryTest, ManyRows) {
  RawClient::Pairs pairs;
  for (int i = 0; i < 100; ++i) pairs.push_back({std::to_string(100 + i), std::to_string(i)});
  ASSERT_TRUE(client_.BatchPut(pairs, {.ttl = seconds(5)}).ok());
  EXPECT_EQ(*client_.GetTtl("150"), seconds(5));
  EXPECT_EQ(*client_.BatchGet({"100", "101", "none"}), RawClient::Pairs({pairs[0], pairs[1]}));
  EXPECT_EQ(*client_.Scan({"", ""}), pairs);
  EXPECT_EQ(*client_.Scan({"110", "150"}, {.limit = 2, .reverse = true, .key_only = true}),
            RawClient::Pairs({{"149", ""}, {"148", ""}}));
  EXPECT_EQ(client_.Scan({"", ""}, {.max_bytes = 9})->size(), 3u);
  EXPECT_EQ(*client_.ComputeChecksum({"100", "150"}), *harness_.ComputeChecksum({"100", "150"}));
  EXPECT_EQ(client_.ChecksumOf(pairs[7]), *client_.ComputeChecksum({"107", "108"}));
  ASSERT_TRUE(client_.BatchDelete({"100", "101"}).ok());
  ASSERT_TRUE(client_.DeleteRange({"102", "199"}).ok());
  EXPECT_EQ(*client_.Scan({"", ""}), RawClient::Pairs({pairs.back()}));
  EXPECT_THAT(client_.MetricsText(), HasSubstr("flotilla_client_operations_total"));
}

TEST_F(BoundaryTest, ErrorsKeepTheirMeaning) {
  const absl::Status wrong = client_.Put("", "v");
  EXPECT_EQ(wrong, absl::InvalidArgumentError("the key is empty"));
  Script lost;
  lost.rpc_error = absl::UnavailableError("reset");
  harness_.cluster().AddScript(0, lost);
  const absl::Status undetermined = client_.Put("k", "v");
  EXPECT_TRUE(IsUndetermined(undetermined)) << undetermined;
  EXPECT_THAT(undetermined.ToString(), HasSubstr("may or may not have taken effect: reset"));
  harness_.cluster().AddScript(0, lost);
  // It is sent again after a moment, for which time must pass.
  const auto resent = harness_.Await<absl::Status>([this](auto done) {
    client_.PutAsync("k", "v", {.resend_unanswered = true}, std::move(done));
  });
  EXPECT_TRUE(resent.ok()) << resent;
  EXPECT_TRUE(absl::IsInvalidArgument(client_.Scan({"b", "a"}).status()));
}

// Of addresses, before anything is dialled.
TEST(ConnectTest, RefusesWrongOptionsAtOnce) {
  ClientOptions options;
  options.pd_addresses = {};
  EXPECT_EQ(
      Connect(options).status(),
      absl::InvalidArgumentError("no PD address is given: the option or FLOTILLA_PD is empty"));
  options.pd_addresses = {"127.0.0.1:1", "pd:99999"};
  EXPECT_THAT(Connect(options).status().ToString(), HasSubstr("pd:99999"));
  options.pd_addresses = {"https://127.0.0.1:1"};
  EXPECT_THAT(Connect(options).status().ToString(), HasSubstr("https://127.0.0.1:1 requires TLS"));
}

TEST(ConnectTest, NamesTheAddressesThatDoNotAnswer) {
  ClientOptions options;
  options.pd_addresses = {"http://127.0.0.1:1/, [::1]:1"};
  options.connect_timeout = std::chrono::milliseconds(300);
  const absl::Status status = Connect(options).status();
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_THAT(status.ToString(), HasSubstr("cannot reach PD at 127.0.0.1:1, [::1]:1: "));
}

}  // namespace
}  // namespace flotilla::client
