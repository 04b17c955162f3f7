// Keyspaces with key groups, over one leading member of PD.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "pd/api/keyspace_api.h"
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

  KeyspaceApi keyspaces_{&guard_, &store_};
};

TEST_F(KeyspaceGroupsTest, AConfigThatCouldDivideAGroupIsRefused) {
  leadership_.Current()->version = kRelease0_1;
  EXPECT_THAT(Create({{"group-separator", ":"}}), HasSubstr("needs cluster version 0.2.0"));
  leadership_.Current()->version = kRelease0_2;
  EXPECT_THAT(Create({{"group-separator", ""}}), HasSubstr("1 to 8 ASCII"));
  EXPECT_THAT(Create({{"group-separator", ":"}, {"partitioning", "hash"}}),
              HasSubstr("use hash-group"));
  EXPECT_THAT(Create({{"partitioning", "hash-group"}}), HasSubstr("needs a group-separator"));
  EXPECT_EQ(Create({{"group-separator", ":"}, {"partitioning", "hash-group"}, {"arcs", "4"}}), "");
  EXPECT_EQ(leadership_.Current()->directives.Get()->rings.size(), 1u);
}

}  // namespace
}  // namespace flotilla::pd
