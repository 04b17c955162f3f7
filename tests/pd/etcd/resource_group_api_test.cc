#include "pd/etcd/resource_group_api.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <limits>

#include "pd/etcd/meta_storage_api.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

namespace wire = pdextra;
using ::testing::HasSubstr;

class ResourceGroupApiTest : public LeaderFixture {
 protected:
  static wire::PutResourceGroupRequest Limited(const std::string& name, uint64_t rate) {
    wire::PutResourceGroupRequest request;
    request.mutable_group()->set_name(name);
    request.mutable_group()->set_mode(wire::RUMode);
    request.mutable_group()->set_priority(8);
    auto* settings =
        request.mutable_group()->mutable_r_u_settings()->mutable_r_u()->mutable_settings();
    settings->set_fill_rate(rate);
    settings->set_burst_limit(static_cast<int64_t>(rate));
    return request;
  }
  std::string Add(const wire::PutResourceGroupRequest& request) {
    return CallAsIs(api_, &ResourceGroupApi::AddResourceGroup, request).body();
  }
  wire::ResourceGroup Get(const std::string& name) {
    wire::GetResourceGroupRequest request;
    request.set_resource_group_name(name);
    return CallAsIs(api_, &ResourceGroupApi::GetResourceGroup, request).group();
  }
  void Delete(const std::string& name) {
    wire::DeleteResourceGroupRequest request;
    request.set_resource_group_name(name);
    CallAsIs(api_, &ResourceGroupApi::DeleteResourceGroup, request);
  }
  // What a client gets for the next second.
  wire::GrantedRUTokenBucket Acquire(const std::string& name, double tokens, uint64_t client = 1) {
    wire::TokenBucketsRequest request;
    request.set_target_request_period_ms(1000);
    request.set_client_unique_id(client);
    request.add_requests()->set_resource_group_name(name);
    request.mutable_requests(0)->mutable_ru_items()->add_request_r_u()->set_value(tokens);
    const auto response = CallAsIs(api_, &ResourceGroupApi::AcquireTokenBuckets, request);
    if (response.responses_size() != 1) return {};
    EXPECT_EQ(response.responses(0).resource_group_name(), name);
    return response.responses(0).granted_r_u_tokens(0);
  }

  ResourceGroupApi api_{&leadership_, &shared_keys_, &clock_};
};

TEST_F(ResourceGroupApiTest, AnEmptyClusterHasTheDefaultGroupWithoutALimit) {
  const auto all =
      CallAsIs(api_, &ResourceGroupApi::ListResourceGroups, wire::ListResourceGroupsRequest());
  ASSERT_TRUE(status_.ok()) << status_;
  ASSERT_EQ(all.groups_size(), 1);
  EXPECT_EQ(all.groups(0).name(), "default");
  EXPECT_EQ(all.groups(0).mode(), wire::RUMode);
  EXPECT_EQ(all.groups(0).priority(), 8u);
  const auto& settings = all.groups(0).r_u_settings().r_u().settings();
  EXPECT_EQ(settings.fill_rate(), 2147483647u);
  EXPECT_EQ(settings.burst_limit(), -1);
  const auto granted = Acquire("default", 1e9);
  EXPECT_EQ(granted.granted_tokens().tokens(), 1e9);
  EXPECT_EQ(granted.granted_tokens().settings().burst_limit(), -1);
  EXPECT_EQ(granted.trickle_time_ms(), 0);
  // Clients look for it among the keys, too.
  MetaStorageApi storage(&leadership_, &shared_keys_);
  meta_storagepb::GetRequest keys;
  keys.set_key("resource_group/settings");
  keys.set_range_end("resource_group/settingt");
  const auto found = CallAsIs(storage, &MetaStorageApi::Get, keys);
  ASSERT_EQ(found.kvs_size(), 1);
  wire::ResourceGroup group;
  ASSERT_TRUE(group.ParseFromString(found.kvs(0).value()));
  EXPECT_EQ(group.name(), "default");
}

TEST_F(ResourceGroupApiTest, AnUnknownGroupHasTheErrorThatClientsLookFor) {
  Get("none");
  EXPECT_EQ(status_.code(), absl::StatusCode::kUnknown);
  EXPECT_EQ(status_.message(),
            "[PD:resourcemanager:ErrGroupNotExists]the none resource group does not exist");
  CallAsIs(api_, &ResourceGroupApi::ModifyResourceGroup, Limited("none", 1));
  EXPECT_THAT(std::string(status_.message()), HasSubstr("ErrGroupNotExists"));
  EXPECT_FALSE(Acquire("none", 1).has_granted_tokens());
  EXPECT_TRUE(status_.ok()) << "the stream goes on: " << status_;
}

TEST_F(ResourceGroupApiTest, GroupsAreKeptChangedAndDeleted) {
  EXPECT_EQ(Add(Limited("batch", 100)), "Success!");
  EXPECT_EQ(Get("batch").r_u_settings().r_u().settings().fill_rate(), 100u);
  CallAsIs(api_, &ResourceGroupApi::ModifyResourceGroup, Limited("batch", 200));
  ASSERT_TRUE(status_.ok()) << status_;
  StepDown();
  Get("batch");
  EXPECT_EQ(status_.message(), "not leader");
  BecomeLeader(Term(6));
  EXPECT_EQ(Get("batch").r_u_settings().r_u().settings().fill_rate(), 200u);
  // Each keyspace has its own.
  wire::ListResourceGroupsRequest list;
  list.mutable_keyspace_id()->set_value(1);
  EXPECT_EQ(CallAsIs(api_, &ResourceGroupApi::ListResourceGroups, list).groups_size(), 1);
  list.mutable_keyspace_id()->set_value(0xFFFFFFFF);
  EXPECT_EQ(CallAsIs(api_, &ResourceGroupApi::ListResourceGroups, list).groups_size(), 2);
  Delete("batch");
  EXPECT_TRUE(status_.ok()) << status_;
  Get("batch");
  EXPECT_FALSE(status_.ok());
  Delete("default");
  EXPECT_THAT(std::string(status_.message()), HasSubstr("ErrDeleteReservedGroup"));
  EXPECT_EQ(Get("default").name(), "default");
}

TEST_F(ResourceGroupApiTest, GroupsThatCannotBeHeldToAreRefused) {
  auto raw = Limited("raw", 1);
  raw.mutable_group()->set_mode(wire::RawMode);
  auto urgent = Limited("urgent", 1);
  urgent.mutable_group()->set_priority(17);
  for (const auto& request : {raw, urgent, Limited("", 1), Limited(std::string(33, 'n'), 1),
                              Limited("stopped", 0), wire::PutResourceGroupRequest()}) {
    Add(request);
    EXPECT_EQ(status_.code(), absl::StatusCode::kUnknown) << request.ShortDebugString();
    EXPECT_THAT(std::string(status_.message()), HasSubstr("ErrInvalidGroup"));
  }
}

TEST_F(ResourceGroupApiTest, ClientsOfAGroupStayAtItsRateTogether) {
  Add(Limited("batch", 1000));
  // The bucket is full: that is at once, the rest over the second.
  const auto first = Acquire("batch", 1500);
  EXPECT_EQ(first.granted_tokens().tokens(), 1500);
  EXPECT_EQ(first.trickle_time_ms(), 1000);
  double sum = 0;
  for (int second = 0; second < 20; ++second) {
    clock_.Advance(std::chrono::seconds(1));
    for (uint64_t client = 1; client <= 4; ++client) {
      const double tokens = Acquire("batch", 5000, client).granted_tokens().tokens();
      EXPECT_TRUE(second < 2 || tokens > 100) << "client " << client << " in second " << second;
      sum += tokens;
    }
  }
  EXPECT_GT(sum, 18'000);
  EXPECT_LE(sum, 21'000);
}

TEST_F(ResourceGroupApiTest, DemandsThatAreNoNumbersSpoilNoBucket) {
  Add(Limited("batch", 1000));
  EXPECT_EQ(Acquire("batch", std::nan("")).granted_tokens().tokens(), 0);
  EXPECT_EQ(Acquire("batch", -5).granted_tokens().tokens(), 0);
  const double max =
      Acquire("batch", std::numeric_limits<double>::infinity()).granted_tokens().tokens();
  EXPECT_LE(max, 2000);
  clock_.Advance(std::chrono::seconds(10));
  EXPECT_EQ(Acquire("batch", 10).granted_tokens().tokens(), 10);
}

}  // namespace
}  // namespace flotilla::pd
