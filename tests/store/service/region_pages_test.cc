#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "store/service/status_routes.h"

namespace flotilla::store {
namespace {

using testing::HasSubstr;
using testing::Not;

// Keys "1", "2" ... on stores 1 and 2; led by the peer on store 1.
RegionViewPtr MakeView(uint64_t id, uint64_t self_store) {
  metapb::Region meta;
  meta.set_id(id);
  meta.set_start_key(std::to_string(10'000 + id));
  meta.set_end_key(std::to_string(10'001 + id));
  for (uint64_t store = 1; store <= 2; ++store) {
    metapb::Peer* const peer = meta.add_peers();
    peer->set_id(10 * id + store);
    peer->set_store_id(store);
  }
  const metapb::Peer self = meta.peers(static_cast<int>(self_store) - 1);
  auto published = std::make_shared<PublishedPeer>();
  published->leader = 10 * id + 1;
  published->log.committed = 9;
  published->log.applied = 8;
  published->approximate_bytes = 1000;
  return std::make_shared<const RegionView>(
      RegionView{Region(std::move(meta)), self, std::move(published)});
}

std::string MetricsOf(const RegionIndex& index) {
  metrics::Samples samples;
  DescribeRegions(index, samples);
  return samples.ToText();
}

TEST(RegionPagesTest, WhatReplicasHaveAlikeIsToldByTheLeadersStoreAlone) {
  RegionIndex leaders;
  leaders.Put({MakeView(7, 1)});
  RegionIndex followers;
  followers.Put({MakeView(7, 2)});
  const std::string leader = MetricsOf(leaders);
  EXPECT_THAT(leader, HasSubstr("flotilla_region_leader{region=\"7\"} 1"));
  EXPECT_THAT(leader, HasSubstr("flotilla_region_bytes{region=\"7\"} 1000"));
  const std::string follower = MetricsOf(followers);
  EXPECT_THAT(follower, HasSubstr("flotilla_region_leader{region=\"7\"} 0"));
  EXPECT_THAT(follower, HasSubstr("flotilla_region_committed_index{region=\"7\"} 9"));
  EXPECT_THAT(follower, HasSubstr("flotilla_region_applied_index{region=\"7\"} 8"));
  EXPECT_THAT(follower, Not(HasSubstr("flotilla_region_bytes")));
}

TEST(RegionPagesTest, OfManyReplicasThoseThatAreUsedHaveMetrics) {
  RegionIndex index;
  std::vector<RegionViewPtr> views;
  for (uint64_t id = 1; id <= kMaxMeasuredReplicas + 3; ++id) {
    views.push_back(MakeView(id, 1));
    if (id > 3) views.back()->peer->traffic.keys_read = 5;
  }
  index.Put(views);
  const std::string text = MetricsOf(index);
  EXPECT_THAT(text, HasSubstr("flotilla_region_replicas_left_out 3"));
  EXPECT_THAT(text, Not(HasSubstr("region=\"3\"")));
  EXPECT_THAT(text, HasSubstr("region=\"4\""));
  EXPECT_THAT(text, HasSubstr("region=\"5003\""));
}

TEST(RegionPagesTest, ARegionIsShownWithItsRaftGroup) {
  multiraft::GroupStatus status;
  status.node.soft_state.role = raft::Role::kLeader;
  status.node.last_index = Index(12);
  status.node.progress[PeerId(72)] = {.match = Index(11),
                                      .next = Index(13),
                                      .state = raft::ProgressState::kReplicate,
                                      .recently_active = true,
                                      .is_learner = false,
                                      .pending_snapshot = {},
                                      .inflight_messages = 1};
  status.pending_proposals = 4;
  const std::string text = RegionToJson(*MakeView(7, 1), status, {.inbox_messages = 2});
  EXPECT_THAT(text, HasSubstr(R"("id":7,"start_key":"3130303037")"));
  EXPECT_THAT(text, HasSubstr(R"("role":"leader")"));
  EXPECT_THAT(text, HasSubstr(R"({"peer_id":72,"state":"replicate","match":11,"next":13,)"));
  EXPECT_THAT(text,
              HasSubstr(R"("pending_proposals":4,"pending_reads":0,"store_inbox_messages":2)"));
}

}  // namespace
}  // namespace flotilla::store
