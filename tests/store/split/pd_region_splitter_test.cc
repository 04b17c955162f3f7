#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "common/env/clock.h"
#include "store/operation/split.h"
#include "store/split/region_splitter.h"
#include "tests/store/fake_pd.h"

namespace flotilla::store {
namespace {

class KeepingReplicator final : public multiraft::Replicator {
 public:
  void Propose(RegionId, multiraft::Proposal proposal) override {
    proposals.push_back(std::move(proposal));
  }
  void Read(RegionId, multiraft::ReadRequest) override {}
  std::vector<multiraft::Proposal> proposals;
};

// What is committed together with writes, and behind them, is not looked at for what it makes.
TEST(PdRegionSplitterTest, ASplitHasAnEntryOfItsOwn) {
  metapb::Region meta;
  meta.set_id(7);
  metapb::Peer* peer = meta.add_peers();
  peer->set_id(71);
  peer->set_store_id(1);
  const auto published = std::make_shared<PublishedPeer>();
  published->leader = 71;
  const auto view = std::make_shared<const RegionView>(RegionView{Region(meta), *peer, published});
  FakePd pd;
  KeepingReplicator replicator;
  const KeyCodec codec(ApiVersion::kV1);
  env::ManualClock clock;
  KeyGroups groups(&codec, &pd, &clock);
  PdRegionSplitter splitter(&pd, &replicator, &groups, &clock);
  splitter.Split(view, {"k"}, [](const absl::StatusOr<std::vector<metapb::Region>>&) {});
  ASSERT_EQ(replicator.proposals.size(), 1u);
  EXPECT_TRUE(replicator.proposals[0].own_entry);
  EXPECT_EQ(pd.split_reason, pdpb::SIZE);
  // PD's audit log has those that clients ask for.
  PdRegionSplitter for_clients(&pd, &replicator, &groups, &clock, pdpb::ADMIN);
  for_clients.Split(view, {"k"}, [](const absl::StatusOr<std::vector<metapb::Region>>&) {});
  EXPECT_EQ(pd.split_reason, pdpb::ADMIN);
}

}  // namespace
}  // namespace flotilla::store
