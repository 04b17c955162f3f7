// Atomic operations on key groups, through the binary interface as applications have them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/sdk/boundary_client.h"
#include "common/base/key_group.h"
#include "flotilla/client/async_client.h"
#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class GroupClientTest : public ::testing::TestWithParam<uint32_t> {
 protected:
  // In a member's initializer, clang 19 omits a destructor that this expression needs.
  GroupClientTest() : client_(new boundary::Client{nullptr, &harness_.client()}) {}

  testing::ClientHarness harness_{KeyCodec::V2(KeyspaceId(7), /*arcs=*/GetParam(), ":")};
  internal::BoundClient client_;
};

TEST_P(GroupClientTest, WritesReadsAndSwaps) {
  if (GetParam() > 1) harness_.cluster().SplitArcs();
  ASSERT_TRUE(client_
                  .GroupWrite({GroupMutation::Put("g:a", "1", std::chrono::seconds(9)),
                               GroupMutation::Put("g:b", "")})
                  .ok());
  EXPECT_EQ(*client_.GetTtl("g:a"), std::chrono::seconds(9));
  EXPECT_THAT(*client_.GroupGet({"g:c", "g:b", "g:a"}), ElementsAre(std::nullopt, "", "1"));
  const std::vector<GroupMutation> move = {GroupMutation::Delete("g:a"),
                                           GroupMutation::Put("g:c", "1")};
  const auto failed = client_.GroupCompareAndSwap(
      {GroupCondition::Absent("g:c"), GroupCondition::Absent("g:b")}, move);
  EXPECT_FALSE(failed->swapped);
  EXPECT_THAT(failed->current, ElementsAre(std::nullopt, ""));
  const AsyncClient async(client_);
  EXPECT_TRUE(
      async.GroupCompareAndSwap({GroupCondition::Equals("g:b", "")}, move).Future().get()->swapped);
  EXPECT_TRUE(async.GroupWrite({GroupMutation::Delete("g:b")}).Future().get().ok());
  EXPECT_THAT(*async.GroupGet({"g:a", "g:b", "g:c"}).Future().get(),
              ElementsAre(std::nullopt, std::nullopt, "1"));
}

TEST_P(GroupClientTest, ItFollowsASplit) {
  ASSERT_TRUE(client_.Put("h:a", "1").ok());
  harness_.cluster().Split("h:");
  const auto result = harness_.Await<absl::StatusOr<GroupCasResult>>([&](auto done) {
    client_.GroupCompareAndSwapAsync({GroupCondition::Equals("h:a", "1")},
                                     {GroupMutation::Put("h:b", "2")}, {}, done);
  });
  EXPECT_TRUE(result->swapped);
}

TEST_P(GroupClientTest, AWriteWithoutAnAnswerIsUndeterminedAndNotRepeated) {
  testing::Script broken;
  broken.rpc_error = absl::UnavailableError("connection reset");
  broken.apply_first = true;
  harness_.cluster().AddScript(0, broken);
  EXPECT_TRUE(IsUndetermined(client_.GroupWrite({GroupMutation::Put("g:a", "1")})));
  EXPECT_EQ(harness_.cluster().requests().size(), 1u);
}

TEST_P(GroupClientTest, WrongArgumentsAreNotSent) {
  const absl::Status apart =
      client_.GroupCompareAndSwap({GroupCondition::Absent("g:a")}, {GroupMutation::Delete("h:a")})
          .status();
  EXPECT_TRUE(absl::IsInvalidArgument(apart));
  EXPECT_THAT(apart.ToString(), HasSubstr("\"g:a\" and \"h:a\" are of different groups"));
  EXPECT_TRUE(absl::IsInvalidArgument(client_.GroupGet({""}).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(
      client_.GroupGet(std::vector<std::string>(kMaxGroupOperationKeys + 1, "g:a")).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(
      client_.GroupWrite({GroupMutation::Put("g:a", "", std::chrono::seconds(-1))})));
  EXPECT_TRUE(client_.GroupWrite({}).ok());
  EXPECT_TRUE(client_.GroupGet({})->empty());
  EXPECT_TRUE(harness_.cluster().requests().empty());
  testing::ClientHarness plain;
  EXPECT_THAT(plain.client().GroupGet({"g:a"}).status().ToString(), HasSubstr("--group-separator"));
}

INSTANTIATE_TEST_SUITE_P(Arcs, GroupClientTest, ::testing::Values(1, 16));

}  // namespace
}  // namespace flotilla::client
