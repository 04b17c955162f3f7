// Keyspaces with key groups, over one leading member of PD.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "common/base/coding.h"
#include "pd/api/keyspace_api.h"
#include "pd/api/policy_api.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

class KeyspaceGroupsTest : public LeaderFixture {
 protected:
  KeyspaceGroupsTest() { Bootstrap(); }
  // The error, if any.
  std::string Create(const std::map<std::string, std::string>& config) {
    keyspace::v1::CreateKeyspaceRequest request;
    request.set_name("carts");
    request.mutable_config()->insert(config.begin(), config.end());
    return Call(keyspaces_, &KeyspaceApi::CreateKeyspace, request).header().error().message();
  }

  // The error, if any, of a rule that begins or ends at `key` of the keyspace.
  std::string SetRule(const std::string& key, bool is_start) {
    const uint32_t id = store_.reader().KeyspaceByName("carts").value().value().id();
    std::string border;
    PutBigEndian32(border, uint32_t{'r'} << 24 | id);
    steering::v1::SetPlacementRuleRequest request;
    steering::v1::PlacementRule& rule = *request.mutable_rule();
    rule.set_group("test");
    rule.set_id("part");
    rule.set_count(1);
    *(is_start ? rule.mutable_start_key() : rule.mutable_end_key()) =
        EncodeMemcomparable(border + key);
    return Call(policies_, &PolicyApi::SetPlacementRule, request).header().error().message();
  }

  PolicyApi policies_{&guard_, &store_, &clock_};
  KeyspaceApi keyspaces_{&guard_, &store_};
};

TEST_F(KeyspaceGroupsTest, AConfigThatCouldDivideAGroupIsRefused) {
  EXPECT_THAT(Create({{"group-separator", ""}}), HasSubstr("1 to 8 ASCII"));
  EXPECT_THAT(Create({{"group-separator", ":"}, {"partitioning", "hash"}}),
              HasSubstr("use hash-group"));
  EXPECT_THAT(Create({{"partitioning", "hash-group"}}), HasSubstr("needs a group-separator"));
  EXPECT_EQ(Create({{"group-separator", ":"}, {"partitioning", "hash-group"}, {"arcs", "4"}}), "");
  EXPECT_EQ(leadership_.Current()->directives.Get()->rings.size(), 1u);
}

TEST_F(KeyspaceGroupsTest, APlacementRuleMustNotDivideAGroup) {
  ASSERT_EQ(Create({{"group-separator", ":"}}), "");
  for (const bool is_start : {true, false}) {
    EXPECT_THAT(SetRule("cart7:x", is_start), HasSubstr("use the group's start \"cart7:\""));
    EXPECT_EQ(SetRule("cart7:", is_start), "");
    EXPECT_EQ(SetRule("cart7", is_start), "");
  }
}

TEST_F(KeyspaceGroupsTest, TheNumberOfAnArcIsNoSeparatorInARule) {
  ASSERT_EQ(Create({{"group-separator", ":"}, {"partitioning", "hash-group"}, {"arcs", "64"}}), "");
  const std::string arc{'\0', ':'};
  EXPECT_EQ(SetRule(arc + "cart7:", /*is_start=*/true), "");
  EXPECT_THAT(SetRule(arc + "cart7:x", /*is_start=*/true), HasSubstr("inside a key group"));
}

}  // namespace
}  // namespace flotilla::pd
