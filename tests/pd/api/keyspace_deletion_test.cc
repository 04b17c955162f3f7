// Keyspaces that are deleted, over one leading member of PD.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/history_keyspace.h"
#include "pd/api/keyspace_api.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/meta_commands.h"
#include "pd/schedule/checker/checker.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class KeyspaceDeletionTest : public LeaderFixture {
 protected:
  KeyspaceDeletionTest() {
    Bootstrap();
    for (uint64_t id = 1; id <= 3; ++id) AddStore(id);
  }
  uint32_t Create(const std::string& name, bool has_history = false) {
    keyspace::v1::CreateKeyspaceRequest request;
    request.set_name(name);
    if (has_history) (*request.mutable_config())[kHistoryEntry] = "true";
    const auto response = Call(keyspaces_, &KeyspaceApi::CreateKeyspace, request);
    EXPECT_FALSE(response.header().has_error()) << response.header().error().message();
    return response.keyspace().id();
  }
  keyspace::v1::DeleteKeyspaceResponse Delete(const std::string& name) {
    keyspace::v1::DeleteKeyspaceRequest request;
    request.set_name(name);
    return Call(keyspaces_, &KeyspaceApi::DeleteKeyspace, request);
  }
  // The keyspace refuses to be read as of an earlier time.
  int64_t SinceMs(uint32_t id) {
    keyspace::v1::GetSuccessionRequest request;
    request.set_id(id);
    return Call(keyspaces_, &KeyspaceApi::GetSuccession, request).since_ms();
  }
  registry::v1::SyncResponse Sync(uint64_t store, uint64_t refused, uint64_t purged) {
    registry::v1::SyncRequest request;
    request.set_store_id(store);
    request.set_refused_version(refused);
    request.set_purged_version(purged);
    return Call(registry_api_, &StoreRegistryApi::Sync, request);
  }
  std::vector<uint64_t> Waiting(uint64_t version) {
    keyspace::v1::GetDeletionRequest request;
    request.set_version(version);
    const auto response = Call(keyspaces_, &KeyspaceApi::GetDeletion, request);
    return {response.waiting_stores().begin(), response.waiting_stores().end()};
  }
  bool IsBorder(const std::string& key) {
    bool is_border = false;
    leadership_.Current()->coordinator->Look(
        [&](const ScheduleView& view) { is_border = view.IsBorder(key); });
    return is_border;
  }

  KeyspaceApi keyspaces_{&guard_, &store_};
};

TEST_F(KeyspaceDeletionTest, ItsNameIsFreeAndItsIdIsNeverUsedAgain) {
  const uint32_t id = Create("orders");
  const auto deleted = Delete("orders");
  ASSERT_FALSE(deleted.header().has_error()) << deleted.header().error().message();
  EXPECT_EQ(deleted.keyspace().id(), id);
  EXPECT_EQ(deleted.version(), 1u);
  EXPECT_EQ(Delete("orders").header().error().type(), pdpb::ENTRY_NOT_FOUND);
  EXPECT_EQ(Create("orders"), id + 1);
  keyspacepb::LoadKeyspaceByIDRequest old;
  old.set_id(id);
  EXPECT_EQ(Call(keyspaces_, &KeyspaceApi::LoadKeyspaceByID, old).header().error().type(),
            pdpb::ENTRY_NOT_FOUND);
}

TEST_F(KeyspaceDeletionTest, AKeyspaceOfANamespaceIsNotTakenForTheDefaultOne) {
  const auto expect_refusal = [this](auto method, auto request, int field) {
    request.GetReflection()->MutableUnknownFields(&request)->AddLengthDelimited(field, "\x10\x07");
    EXPECT_THAT(Call(keyspaces_, method, request).header().error().message(), HasSubstr("API V3"))
        << request.GetTypeName();
  };
  expect_refusal(&KeyspaceApi::LoadKeyspace, keyspacepb::LoadKeyspaceRequest(), 3);
  expect_refusal(&KeyspaceApi::LoadKeyspaceByID, keyspacepb::LoadKeyspaceByIDRequest(), 3);
  expect_refusal(&KeyspaceApi::UpdateKeyspaceState, keyspacepb::UpdateKeyspaceStateRequest(), 4);
  expect_refusal(&KeyspaceApi::GetAllKeyspaces, keyspacepb::GetAllKeyspacesRequest(), 5);
}

TEST_F(KeyspaceDeletionTest, TheDefaultKeyspaceStays) {
  EXPECT_THAT(Delete("DEFAULT").header().error().message(), HasSubstr("cannot be deleted"));
}

TEST_F(KeyspaceDeletionTest, StoresHearOfItUntilTheyHaveRemovedItsKeys) {
  const uint32_t first = Create("a");
  const uint32_t second = Create("b");
  Create("c");
  const uint32_t fourth = Create("d");
  EXPECT_FALSE(Sync(1, 0, 0).has_deleted());
  for (const char* name : {"b", "d", "a"}) Delete(name);
  const auto deleted = Sync(1, 0, 0).deleted();
  EXPECT_EQ(deleted.version(), 3u);
  ASSERT_EQ(deleted.ranges_size(), 4) << deleted.ShortDebugString();
  EXPECT_EQ(deleted.ranges(0).first(), first);
  EXPECT_EQ(deleted.ranges(0).last(), second);
  EXPECT_EQ(deleted.ranges(1).first(), fourth);
  EXPECT_EQ(deleted.ranges(2).first(), first | kHistoryBit);
  EXPECT_EQ(deleted.ranges(2).last(), second | kHistoryBit);
  EXPECT_EQ(deleted.ranges(3).first(), fourth | kHistoryBit);
  EXPECT_THAT(Waiting(3), ElementsAre(1, 2, 3));
  for (uint64_t store = 1; store <= 3; ++store) EXPECT_FALSE(Sync(store, 3, 3).has_deleted());
  EXPECT_THAT(Waiting(3), IsEmpty());
  EXPECT_THAT(Waiting(4), ElementsAre(1, 2, 3));
}

TEST_F(KeyspaceDeletionTest, TheRecordsOfDeletedKeyspacesDoNotGrowWithTheirNumber) {
  const int64_t began_ms = clock_.WallMillis();
  for (size_t i = 0; i < kRememberedNames + 50; ++i) {
    const std::string name = "old" + std::to_string(i);
    ASSERT_EQ(HasHistoryBit(Create(name, /*has_history=*/i % 2 == 1)), i % 2 == 1);
    ASSERT_FALSE(Delete(name).header().has_error());
  }
  EXPECT_EQ(Sync(1, 0, 0).deleted().ranges_size(), 2);
  EXPECT_EQ(SinceMs(Create("first")), 0) << "no recent name is forgotten";
  clock_.Advance(std::chrono::hours(1));
  ASSERT_FALSE(Delete("first").header().has_error());
  EXPECT_EQ(store_.reader().Successions().value().size(), kRememberedNames);
  // The name may have been used before, but not within the last minutes.
  EXPECT_THAT(SinceMs(Create("old0")),
              ::testing::AllOf(::testing::Gt(began_ms), ::testing::Le(began_ms + 60'000)));
  EXPECT_EQ(SinceMs(Create("first")), clock_.WallMillis());
}

TEST_F(KeyspaceDeletionTest, ItsRegionsAreMergedAtOnceButNotOverItsNeighboursBorders) {
  const uint32_t id = Create("a");
  Create("b");
  const std::vector<std::string> borders = KeyspaceBoundaries(KeyspaceId(id));
  const auto before = MakeRegion(2, "", borders[0], {1, 2, 3}, 2);
  const auto region = MakeRegion(7, borders[0], borders[1], {1, 2, 3}, 2);
  const auto behind = MakeRegion(8, borders[1], "", {1, 2, 3}, 2);
  for (const auto& one : {before, region, behind}) {
    ASSERT_TRUE(Report(*one, std::make_shared<RecordingSink>()).ok());
  }
  const auto target = [&]() -> uint64_t {
    uint64_t into = 0;
    leadership_.Current()->coordinator->Look([&](const ScheduleView& view) {
      const std::optional<Operator> op = CheckMerge(view, *region, nullptr);
      if (op.has_value()) into = std::get<MergeInto>(op->steps.back()).target.id();
    });
    return into;
  };
  EXPECT_EQ(target(), 0u) << "a keyspace's region stays alone";
  ASSERT_FALSE(Delete("a").header().has_error());
  EXPECT_FALSE(IsBorder(borders[0]));
  EXPECT_TRUE(IsBorder(borders[1])) << "where the next keyspace begins";
  EXPECT_EQ(target(), 2u);
  StepDown();
  BecomeLeader(Term(9));
  EXPECT_FALSE(IsBorder(borders[0]));
}

}  // namespace
}  // namespace flotilla::pd
