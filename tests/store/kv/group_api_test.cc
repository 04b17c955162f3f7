// Atomic operations on key groups, on one region whose replicator applies at once.
#include "store/kv/group_api.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "common/base/key_group.h"
#include "store/operation/group_swap.h"
#include "tests/store/fake_pd.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

using ::testing::StartsWith;

class GroupApiTest : public ::testing::Test {
 protected:
  GroupApiTest() {
    pd_.keyspaces[1] = {{"group-separator", ":"}};
    pd_.keyspaces[2] = {};
    pd_.keyspaces[3] = {{"group-separator", ":"}, {"partitioning", "hash-group"}};
  }

  std::string Key(const std::string& key) const { return std::string{'r', 0, 0, keyspace_} + key; }
  // These three add to the next Write.
  void Expect(const std::string& key, const std::optional<std::string>& value) {
    group::v1::Condition& condition = *next_.add_conditions();
    condition.set_key(Key(key));
    condition.mutable_expected()->set_found(value.has_value());
    condition.mutable_expected()->set_value(value.value_or(""));
  }
  void Put(const std::string& key, const std::string& value, uint64_t ttl = 0) {
    group::v1::Mutation& mutation = *next_.add_mutations();
    mutation.set_key(Key(key));
    mutation.set_value(value);
    mutation.set_ttl_seconds(ttl);
  }
  void Delete(const std::string& key) {
    Put(key, "");
    next_.mutable_mutations()->rbegin()->set_remove(true);
  }
  void SetUp() override { api_.AddMethods(region_.parts->entrance.methods()); }
  group::v1::WriteResponse Write() {
    region_.FillContext(next_.mutable_context());
    group::v1::WriteResponse response;
    api_.Write(next_, &response, region_.Examined(next_, &response, [](const absl::Status&) {}));
    next_.Clear();
    return response;
  }
  // The values, or the error.
  std::string Get(const std::vector<std::string>& keys) {
    group::v1::GetRequest request;
    region_.FillContext(request.mutable_context());
    for (const std::string& key : keys) request.add_keys(Key(key));
    group::v1::GetResponse response;
    api_.Get(request, &response, [](const absl::Status&) {});
    if (response.region_error().has_server_is_busy()) return "busy";
    return response.error() + Text(response.values());
  }
  static std::string Text(const google::protobuf::RepeatedPtrField<group::v1::Value>& values) {
    std::string text;
    for (const auto& value : values) text += value.found() ? "[" + value.value() + "]" : "-";
    return text;
  }

  char keyspace_ = 1;
  DirectRegion region_{ApiVersion::kV2};
  FakePd pd_;
  KeyGroups groups_{region_.codec.get(), &pd_, &region_.clock};
  GroupApi api_{region_.dependencies, {}, &groups_};
  group::v1::WriteRequest next_;
};

TEST_F(GroupApiTest, ABatchIsOneOrdinaryWrite) {
  Put("g:a", "1");
  Put("g:b", "2");
  Put("g:c", "");
  Delete("g:b");
  EXPECT_TRUE(Write().applied());
  EXPECT_EQ(region_.replicator.proposals, 1);
  EXPECT_FALSE(region_.replicator.last_own_entry);
  EXPECT_EQ(Get({"g:c", "g:b", "g:a"}), "[]-[1]");
}

TEST_F(GroupApiTest, AllConditionsMustHold) {
  Put("g:a", "1");
  Put("g:empty", "");
  Write();
  for (const bool is_right : {false, true}) {
    Expect("g:a", "1");
    Expect("g:empty", is_right ? std::optional<std::string>("") : std::nullopt);
    Expect("g:b", std::nullopt);
    Delete("g:a");
    Put("g:b", "2");
    const auto response = Write();
    EXPECT_EQ(response.applied(), is_right);
    EXPECT_EQ(Text(response.current()), is_right ? "" : "[1][]-");
    EXPECT_EQ(Get({"g:a", "g:b"}), is_right ? "-[2]" : "[1]-");
  }
}

TEST_F(GroupApiTest, ExpiryIsJudgedByTheTimeOfTheProposal) {
  Put("g:lease", "mine", 10);
  Write();
  region_.replicator.while_waiting = [this] { region_.clock.Advance(std::chrono::seconds(11)); };
  Expect("g:lease", "mine");
  Put("g:a", "1");
  EXPECT_TRUE(Write().applied()) << "a replica that applies it later must decide the same";
  EXPECT_EQ(Get({"g:lease", "g:a"}), "-[1]");
  Expect("g:lease", std::nullopt);
  Put("g:lease", "yours", 100);
  EXPECT_TRUE(Write().applied());
  EXPECT_EQ(region_.published->expiry.written.load(), 2u);
}

TEST_F(GroupApiTest, ConditionsSeeWritesThatWaitInTheBatch) {
  DirectContext context(&region_.engine);
  WriteCommand write(3, 0);
  const std::string key(write.Put(*region_.codec, Key("g:a"), "1", 0));
  ASSERT_TRUE(region_.machine->Apply(context, std::move(write).Take()).status.ok());
  const auto result = region_.machine->Apply(context, EncodeGroupSwap(3, {0, {{key, "1"}}, ""}));
  EXPECT_TRUE(DecodeGroupSwapOutcome(result.payload)->swapped);
}

TEST_F(GroupApiTest, TheValuesOfAFailureAreBounded) {
  Put("g:a", std::string(kMaxGroupOutcomeBytes / 8, 'v'));
  ASSERT_TRUE(Write().applied());
  for (int i = 0; i < 9; ++i) Expect("g:a", "other");
  Delete("g:a");
  EXPECT_THAT(Write().error(), StartsWith("AnswerTooLarge"));
  EXPECT_THAT(Get({"g:a"}), StartsWith("[v"));
}

TEST_F(GroupApiTest, KeysMustBeOfOneGroup) {
  Expect("g:a", std::nullopt);
  Put("h:a", "1");
  EXPECT_THAT(Write().error(), StartsWith("SeveralGroups"));
  EXPECT_THAT(Get({"g", "g:a"}), StartsWith("SeveralGroups"));
  EXPECT_EQ(Get({"g:", "g:a:b"}), "--");
  EXPECT_THAT(Get({}), StartsWith("InvalidKeyCount"));
  EXPECT_THAT(Get(std::vector<std::string>(kMaxGroupOperationKeys + 1, "g:a")),
              StartsWith("InvalidKeyCount"));
  EXPECT_THAT(Get({""}), StartsWith("KeyIsEmpty"));
  for (const char keyspace : {'\0', '\2', '\11'}) {
    keyspace_ = keyspace;
    EXPECT_THAT(Get({"g:a"}), StartsWith("KeyspaceWithoutGroups"));
  }
  keyspace_ = 3;
  EXPECT_THAT(Get({"::g:a", "::h:a"}), StartsWith("SeveralGroups")) << "an arc holds no separator";
  EXPECT_EQ(region_.replicator.proposals, 0);
}

TEST_F(GroupApiTest, GroupsAreServedWhilePdIsAway) {
  pd_.down = absl::UnavailableError("no PD");
  EXPECT_EQ(Get({"g:a"}), "busy");
  region_.clock.Advance(KeyGroups::kPatience);
  EXPECT_EQ(Get({"g:a", "g:b"}), "--");
  pd_.down = absl::OkStatus();
  EXPECT_THAT(Get({"g:a", "h:a"}), StartsWith("SeveralGroups"));
}

TEST_F(GroupApiTest, AFullDiskAllowsOnlyDeletions) {
  region_.FillDisk();
  Expect("g:a", std::nullopt);
  Put("g:a", "1");
  EXPECT_TRUE(Write().region_error().has_disk_full());
  Expect("g:a", std::nullopt);
  Delete("g:b");
  EXPECT_TRUE(Write().applied());
}

TEST(GroupSwapTest, ATruncatedCommandDoesNotDecode) {
  const std::string body = EncodeGroupSwap(3, {9, {{"a", "1"}, {"b", std::nullopt}}, ""}).substr(2);
  EXPECT_EQ(DecodeGroupSwap(body)->conditions.size(), 2u);
  for (size_t size = 0; size < body.size(); ++size) {
    EXPECT_FALSE(DecodeGroupSwap(std::string_view(body).substr(0, size)).ok()) << size;
  }
  EXPECT_FALSE(DecodeGroupSwap(body + "\x01").ok());
}

}  // namespace
}  // namespace flotilla::store
