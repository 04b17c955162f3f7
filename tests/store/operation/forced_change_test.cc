
#include <gtest/gtest.h>

#include "store/operation/conf_change.h"

namespace flotilla::store {
namespace {

using Type = raft::ConfChangeStep::Type;

metapb::Region WithTwoPeers(uint64_t id) {
  metapb::Region region;
  region.set_id(id);
  region.mutable_region_epoch()->set_conf_ver(5);
  region.mutable_region_epoch()->set_version(2);
  for (uint64_t i = 1; i <= 2; ++i) {
    metapb::Peer* peer = region.add_peers();
    peer->set_id(10 + i);
    peer->set_store_id(i);
  }
  return region;
}

TEST(ForcedChangeTest, TheRegionIsWhatItSaysWhateverItWas) {
  metapb::Region after = WithTwoPeers(1);
  after.mutable_region_epoch()->set_conf_ver(90);
  after.mutable_peers()->RemoveLast();
  const raft::ConfChange change = MakeForcedChange({Type::kRemove, PeerId(12)}, after);
  const auto decoded = raft::DecodeConfChange(raft::EncodeConfChange(change).view());
  ASSERT_TRUE(decoded.ok());
  EXPECT_TRUE(IsForcedChange(*decoded));
  // Its epoch does not matter, nor that it merges.
  const Region region(WithTwoPeers(1), {MergeState::Phase::kYielded, WithTwoPeers(2)});
  const auto changed = ChangeMembers(region, *decoded);
  ASSERT_TRUE(changed.ok()) << changed.status();
  EXPECT_EQ(changed->meta().SerializeAsString(), after.SerializeAsString());
  EXPECT_FALSE(changed->merge().any());
}

TEST(ForcedChangeTest, OthersAreTakenForWhatTheyAre) {
  metapb::Peer peer;
  peer.set_id(13);
  peer.set_store_id(3);
  EXPECT_FALSE(IsForcedChange(MakeConfChange({1, 1}, {{Type::kAddLearner, peer}})));
  EXPECT_FALSE(IsForcedChange(MakeConfChange({128, 1}, {{Type::kAddLearner, peer}})));
  EXPECT_FALSE(IsForcedChange(raft::ConfChange{}));
}

TEST(ForcedChangeTest, AnotherRegionsIsRefused) {
  const raft::ConfChange change = MakeForcedChange({Type::kRemove, PeerId(12)}, WithTwoPeers(2));
  EXPECT_TRUE(absl::IsDataLoss(AfterForcedChange(Region(WithTwoPeers(1)), change).status()));
}

}  // namespace
}  // namespace flotilla::store
