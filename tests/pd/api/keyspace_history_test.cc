// Keyspaces with history, over one leading member of PD.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "common/base/history_keyspace.h"
#include "pd/api/keyspace_api.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/meta_keys.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

class KeyspaceHistoryTest : public LeaderFixture {
 protected:
  KeyspaceHistoryTest() { Bootstrap(); }
  // The error, if any.
  std::string Create(const std::string& name, const std::map<std::string, std::string>& config) {
    keyspace::v1::CreateKeyspaceRequest request;
    request.set_name(name);
    request.mutable_config()->insert(config.begin(), config.end());
    const auto response = Call(keyspaces_, &KeyspaceApi::CreateKeyspace, request);
    return response.header().error().message() + std::string(status_.message());
  }
  uint32_t IdOf(const std::string& name) {
    return store_.reader().KeyspaceByName(name).value().value().id();
  }

  KeyspaceApi keyspaces_{&guard_, &store_};
};

TEST_F(KeyspaceHistoryTest, TheIdShowsTheHistory) {
  ASSERT_EQ(Create("a", {{"history", "true"}}), "");
  ASSERT_EQ(Create("b", {}), "");
  ASSERT_EQ(Create("c", {{"history", "true"}, {"group-separator", ":"}}), "");
  EXPECT_EQ(IdOf("a"), 1 | kHistoryBit);
  EXPECT_EQ(IdOf("b"), 2u);
  EXPECT_EQ(IdOf("c"), 3 | kHistoryBit);
  const auto all =
      Call(keyspaces_, &KeyspaceApi::GetAllKeyspaces, keyspacepb::GetAllKeyspacesRequest());
  std::string names;
  for (const auto& keyspace : all.keyspaces()) names += keyspace.name() + " ";
  EXPECT_EQ(names, "DEFAULT b a c ");
  meta::v1::Command deletion;
  deletion.mutable_delete_keyspace()->set_id(IdOf("a"));
  ASSERT_TRUE(store_.Apply(deletion).ok());
  EXPECT_EQ(store_.reader().DeletedKeyspaces()->ranges(0).first(), 1 | kHistoryBit);
}

TEST_F(KeyspaceHistoryTest, AHashedKeyspaceHasHistoryWithoutTheBit) {
  EXPECT_THAT(Create("a", {{"history", "false"}}), HasSubstr("history is true, or is left out"));
  const std::map<std::string, std::string> hashed = {
      {"history", "true"}, {"partitioning", "hash"}, {"arcs", "4"}};
  const std::shared_ptr<LeaderState> state = leadership_.Current();
  state->version = kOldestClusterVersion;
  EXPECT_THAT(Create("a", hashed), HasSubstr("finish the upgrade first"));
  state->version = kNewestClusterVersion;
  ASSERT_EQ(Create("a", hashed), "");
  EXPECT_EQ(IdOf("a"), 1u);
  EXPECT_THAT(state->directive_source.SwitchedKeyspaces(), ::testing::ElementsAre(1));
}

TEST_F(KeyspaceHistoryTest, AReplayedEntryWithoutTheFlagCreatesNoHistory) {
  meta::v1::Command command;
  command.mutable_create_keyspace()->set_name("a");
  (*command.mutable_create_keyspace()->mutable_config())["history"] = "true";
  EXPECT_EQ(store_.Apply(command)->keyspace().id(), 1u);
}

TEST_F(KeyspaceHistoryTest, OtherKeyspacesNeverReachTheIdsWithHistory) {
  meta::v1::ClusterMeta cluster = *store_.reader().Cluster();
  cluster.set_next_keyspace_id(KeyspaceNumber(kMaxKeyspaceId));
  const auto batch = store_.engine().NewBatch();
  batch->Put(kMeta, kClusterKey, cluster.SerializeAsString());
  ASSERT_TRUE(store_.engine().Write(*batch).ok());
  ASSERT_EQ(Create("last", {{"history", "true"}}), "");
  EXPECT_EQ(IdOf("last"), kMaxKeyspaceId);
  EXPECT_EQ(Create("more", {}), "all 8388606 keyspaces exist");
}

}  // namespace
}  // namespace flotilla::pd
