#include "common/pdclient/majority.h"

#include <gtest/gtest.h>

#include <set>

namespace flotilla {
namespace {

TEST(MajorityTest, AJointConfigurationNeedsBothHalvesAndNoLearner) {
  metapb::Region region;
  for (const auto role : {metapb::Voter, metapb::DemotingVoter, metapb::DemotingVoter,
                          metapb::IncomingVoter, metapb::IncomingVoter, metapb::Learner}) {
    metapb::Peer& peer = *region.add_peers();
    peer.set_id(region.peers_size());
    peer.set_role(role);
  }
  const auto suffice = [&](const std::set<uint64_t>& ids) {
    return HasMajority(region, [&](const metapb::Peer& peer) { return ids.contains(peer.id()); });
  };
  EXPECT_TRUE(suffice({1, 2, 4}));
  EXPECT_TRUE(suffice({2, 3, 4, 5}));
  EXPECT_FALSE(suffice({1, 2, 3, 6}));
  EXPECT_FALSE(suffice({1, 4, 5, 6}));
}

}  // namespace
}  // namespace flotilla
