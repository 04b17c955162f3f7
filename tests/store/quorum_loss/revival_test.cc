#include "store/quorum_loss/revival.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "common/multiraft/command_frame.h"
#include "common/raft/membership.h"
#include "store/operation/conf_change.h"
#include "store/operation/erase.h"
#include "tests/memory/memory_log_engine.h"

namespace flotilla::store {
namespace {

using Type = raft::ConfChangeStep::Type;

constexpr RegionId kRevived(1);

// Peer 10 + i on store i.
metapb::Peer MemberOn(uint64_t store, metapb::PeerRole role = metapb::Voter) {
  metapb::Peer peer;
  peer.set_id(10 + store);
  peer.set_store_id(store);
  peer.set_role(role);
  return peer;
}

metapb::Region RegionWith(const std::vector<metapb::Peer>& peers) {
  metapb::Region region;
  region.set_id(kRevived.value());
  region.set_end_key("m");
  region.mutable_region_epoch()->set_conf_ver(5);
  region.mutable_region_epoch()->set_version(2);
  for (const metapb::Peer& peer : peers) *region.add_peers() = peer;
  return region;
}

constexpr uint64_t kLostAt = 1000;

RevivalOrder MakeOrder(uint64_t store, std::set<StoreId> lost) {
  return {.region_id = kRevived,
          .peer_id = PeerId(10 + store),
          .lost = std::move(lost),
          .known_epoch = {20, 7},
          .known_term = Term(9),
          .range = {"", "m"},
          .lost_at = kLostAt};
}

// What the region, and the Raft configuration with it, becomes by the changes; both must fit.
Region ApplyAll(Region region, const std::vector<raft::ConfChange>& changes) {
  raft::ConfState conf = region.conf_state();
  for (const raft::ConfChange& change : changes) {
    const auto next = raft::ChangeMembership(conf, change);
    EXPECT_TRUE(next.ok()) << next.status();
    conf = next->conf_state;
    const auto changed = ChangeMembers(region, change);
    EXPECT_TRUE(changed.ok()) << changed.status();
    region = *changed;
    EXPECT_EQ(region.conf_state(), conf);
  }
  return region;
}

std::vector<uint64_t> StoresOf(const Region& region) {
  std::vector<uint64_t> stores;
  for (const metapb::Peer& peer : region.meta().peers()) stores.push_back(peer.store_id());
  return stores;
}

TEST(RevivalTest, Majorities) {
  const Region three(RegionWith({MemberOn(1), MemberOn(2), MemberOn(3)}));
  EXPECT_TRUE(HasMajorityWithout(three, {StoreId(3)}));
  EXPECT_FALSE(HasMajorityWithout(three, {StoreId(2), StoreId(3)}));
  EXPECT_TRUE(HasMajorityWithout(three, {StoreId(8), StoreId(9)}));
  const Region learners(
      RegionWith({MemberOn(1), MemberOn(2, metapb::Learner), MemberOn(3, metapb::Learner)}));
  EXPECT_TRUE(HasMajorityWithout(learners, {StoreId(2), StoreId(3)}));
  // The old half is {1, 2, 3}, the new one {1, 4, 5}.
  const Region joint(RegionWith(
      {MemberOn(1), MemberOn(2, metapb::DemotingVoter), MemberOn(3, metapb::DemotingVoter),
       MemberOn(4, metapb::IncomingVoter), MemberOn(5, metapb::IncomingVoter)}));
  EXPECT_TRUE(HasMajorityWithout(joint, {StoreId(2), StoreId(4)}));
  EXPECT_FALSE(HasMajorityWithout(joint, {StoreId(2), StoreId(3)}));
  EXPECT_FALSE(HasMajorityWithout(joint, {StoreId(4), StoreId(5)}));
}

TEST(RevivalTest, TheLostGoAndTheEpochIsBeyondWhatAnybodyKnows) {
  const Region region(
      RegionWith({MemberOn(1), MemberOn(2), MemberOn(3), MemberOn(4), MemberOn(5)}));
  const std::vector<raft::ConfChange> changes =
      ForcedChanges(region, MakeOrder(2, {StoreId(1), StoreId(3), StoreId(4)}));
  const Region after = ApplyAll(region, changes);
  EXPECT_EQ(StoresOf(after), (std::vector<uint64_t>{2, 5}));
  EXPECT_EQ(after.epoch(), (net::Epoch{23, 8}));
  EXPECT_EQ(after.range(), (KeyRange{"", "m"}));
}

TEST(RevivalTest, ALearnerThatIsLeftBecomesAVoterFirst) {
  const Region region(RegionWith({MemberOn(1), MemberOn(2, metapb::Learner), MemberOn(3)}));
  const Region after =
      ApplyAll(region, ForcedChanges(region, MakeOrder(2, {StoreId(1), StoreId(3)})));
  EXPECT_EQ(StoresOf(after), (std::vector<uint64_t>{2}));
  EXPECT_EQ(after.meta().peers(0).role(), metapb::Voter);
}

TEST(RevivalTest, AJointStateIsLeftFirst) {
  const Region region(RegionWith({MemberOn(1, metapb::DemotingVoter), MemberOn(2), MemberOn(3),
                                  MemberOn(4, metapb::IncomingVoter)}));
  const Region after =
      ApplyAll(region, ForcedChanges(region, MakeOrder(1, {StoreId(2), StoreId(3)})));
  EXPECT_EQ(StoresOf(after), (std::vector<uint64_t>{1, 4}));
  EXPECT_FALSE(after.InJointState());
  EXPECT_EQ(after.conf_state().voters.size(), 2u);
}

TEST(RevivalTest, KeysOfNewerRegionsAreLeftToThem) {
  const Region region(RegionWith({MemberOn(1), MemberOn(2), MemberOn(3)}));
  RevivalOrder order = MakeOrder(1, {StoreId(2), StoreId(3)});
  order.range = {"c", "f"};
  EXPECT_EQ(ApplyAll(region, ForcedChanges(region, order)).range(), (KeyRange{"c", "f"}));
}

class NextLogChangeTest : public ::testing::Test {
 protected:
  void Append(raft::EntryType type, Bytes data) {
    raftlog::LogChange change;
    change.region_id = kRevived;
    if (last_ == kInitialPosition.index) change.reset_to = kInitialPosition;
    ++last_;
    change.entries.push_back({Term(6), last_, type, std::move(data)});
    change.hard_state = {Term(6), PeerId(12), Index(5)};
    Write(std::move(change));
  }
  void Write(raftlog::LogChange change) {
    raftlog::LogBatch batch;
    batch.changes.push_back(std::move(change));
    ASSERT_TRUE(log_.Write(batch).ok());
  }
  raftlog::LogChange Next(uint64_t applied) {
    const PersistedRegion data{
        StateOf(Region(RegionWith({MemberOn(1), MemberOn(2), MemberOn(3)})), PeerId(11)),
        {Term(6), Index(applied)}};
    const auto change = NextLogChange(MakeOrder(1, {StoreId(2), StoreId(3)}), data, log_);
    EXPECT_TRUE(change.ok()) << change.status();
    multiraft::CommandFrameBuilder loss;
    loss.Add(EncodeRecordLoss({"", "m"}, kLostAt));
    EXPECT_EQ(change->entries.back().data, loss.Take()) << "each step may be the last";
    return *change;
  }

  raftlog::MemoryLogEngine log_;
  Index last_ = kInitialPosition.index;
};

TEST_F(NextLogChangeTest, FirstAllOfTheLogIsCommitted) {
  for (int i = 0; i < 3; ++i) Append(raft::EntryType::kNormal, Bytes(std::string("x")));
  const raftlog::LogChange change = Next(6);
  ASSERT_EQ(change.entries.size(), 1u);
  EXPECT_EQ(change.entries[0].index, Index(9));
  EXPECT_EQ(change.hard_state, (raft::HardState{change.entries[0].term, PeerId(11), Index(9)}));
}

TEST_F(NextLogChangeTest, ThenTheMembersAreForced) {
  Append(raft::EntryType::kNormal, Bytes(std::string("x")));
  const raftlog::LogChange change = Next(6);
  ASSERT_EQ(change.entries.size(), 3u);
  EXPECT_EQ(change.entries[0].index, Index(7));
  EXPECT_GT(change.entries[0].term, Term(9)) << "what the lost ones may have told";
  EXPECT_EQ(change.hard_state->commit, Index(9));
  EXPECT_EQ(change.hard_state->term, change.entries[1].term);
  EXPECT_EQ(change.hard_state->vote, PeerId(11));
}

TEST_F(NextLogChangeTest, TheLogIsCutWhereItRemovesItsOwnPeer) {
  Append(raft::EntryType::kNormal, Bytes(std::string("x")));
  Append(raft::EntryType::kConfChange,
         raft::EncodeConfChange(MakeConfChange({5, 2}, {{Type::kRemove, MemberOn(2)}})));
  Append(raft::EntryType::kConfChange,
         raft::EncodeConfChange(MakeConfChange({6, 2}, {{Type::kRemove, MemberOn(1)}})));
  Append(raft::EntryType::kNormal, Bytes(std::string("y")));
  EXPECT_EQ(*FindOwnRemoval(log_, kRevived, PeerId(11), Index(5), last_), Index(8));
  EXPECT_EQ(*FindOwnRemoval(log_, kRevived, PeerId(13), Index(5), last_), std::nullopt);
  const raftlog::LogChange change = Next(5);
  ASSERT_EQ(change.entries.size(), 2u);
  EXPECT_EQ(change.entries[0].index, Index(8));
  EXPECT_EQ(change.entries[0].type, raft::EntryType::kNormal);
  EXPECT_TRUE(change.entries[0].data.empty());
  EXPECT_EQ(change.hard_state->commit, Index(9));
}

}  // namespace
}  // namespace flotilla::store
