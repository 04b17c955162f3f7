// Builds clusters for PD's tests: stores that beat and regions as their leaders would report them.
#ifndef FLOTILLA_TESTS_PD_CLUSTER_BUILDER_H_
#define FLOTILLA_TESTS_PD_CLUSTER_BUILDER_H_

#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "pd/cluster/cluster.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/schedule_view.h"
#include "tests/pd/member_change.h"

namespace flotilla::pd {

inline metapb::Store MakeStore(uint64_t id) {
  metapb::Store store;
  store.set_id(id);
  store.set_address(absl::StrCat("127.0.0.1:", 20000 + id));
  store.set_version("8.5.0");
  store.set_git_hash("9.9.9");
  return store;
}

// One voter on each of `stores`, peer ids region * 100 + store; the first one leads.
inline std::shared_ptr<RegionInfo> MakeRegion(uint64_t id, const std::string& start,
                                              const std::string& end,
                                              const std::vector<uint64_t>& stores,
                                              uint64_t version = 1) {
  auto region = std::make_shared<RegionInfo>();
  region->meta.set_id(id);
  region->meta.set_start_key(start);
  region->meta.set_end_key(end);
  region->meta.mutable_region_epoch()->set_version(version);
  region->meta.mutable_region_epoch()->set_conf_ver(1);
  for (const uint64_t store : stores) {
    metapb::Peer* peer = region->meta.add_peers();
    peer->set_id(id * 100 + store);
    peer->set_store_id(store);
  }
  region->leader = region->meta.peers(0);
  region->term = 6;
  return region;
}

// The `i`th of `count` neighbours that cover all keys, with voters on the stores 1 to 3.
inline std::shared_ptr<RegionInfo> MakeNeighbour(int i, int count) {
  const std::string start = i == 0 ? "" : absl::StrFormat("k%03d", i);
  const std::string end = i + 1 == count ? "" : absl::StrFormat("k%03d", i + 1);
  return MakeRegion(10 + i, start, end, {1, 2, 3});
}

// A rule for a learner that no store may take.
inline PlacementRule MakeHomelessRule() {
  PlacementRule rule;
  rule.set_group("reports");
  rule.set_id("learner");
  rule.set_role(PlacementRule::LEARNER);
  rule.set_count(1);
  rule.add_constraints()->set_key("engine");
  rule.mutable_constraints(0)->set_op(steering::v1::LabelConstraint::EXISTS);
  return rule;
}

class ClusterBuilder {
 public:
  explicit ClusterBuilder(int stores) {
    for (int id = 1; id <= stores; ++id) {
      cluster.PutStore(MakeStore(id));
      Beat(id);
    }
  }

  void Beat(uint64_t store) {
    pdpb::StoreStats stats;
    stats.set_store_id(store);
    EXPECT_TRUE(cluster.OnStoreHeartbeat(stats).ok());
  }

  // The health report then has that failure.
  void HangDisk(uint64_t store) {
    liveness::v1::PingRequest ping;
    ping.set_store_id(store);
    ping.mutable_health()->mutable_symptoms()->set_log_stall_ms(10'000);
    cluster.OnSymptoms(ping);
    cluster.OnPing(StoreId(store));
    cluster.JudgeHealth({});
  }

  void Put(const RegionPtr& region) {
    const auto update = cluster.PutRegion(region);
    EXPECT_TRUE(update.ok()) << update.status();
  }

  // Runs `look` with all that decisions are made by.
  void Look(absl::FunctionRef<void(const ScheduleView&)> look) const {
    cluster.WithView([&](const ClusterView& view) {
      const auto is_busy = [this](RegionId region) { return busy.contains(region); };
      look(ScheduleView{view, directives, influence, borders, is_busy});
    });
  }

  env::ManualClock clock;
  Cluster cluster{&clock};
  Directives directives;
  Influence influence;
  SplitBoundaries borders;
  std::set<RegionId> busy;
};

// What a store would report after it did what the instruction says.
inline std::shared_ptr<RegionInfo> Obey(const RegionInfo& region,
                                        const pdpb::RegionHeartbeatResponse& instruction) {
  auto next = std::make_shared<RegionInfo>(region);
  if (instruction.has_transfer_leader()) {
    next->leader = instruction.transfer_leader().peer();
    ++next->term;
  }
  for (const pdpb::ChangePeer& change : instruction.change_peer_v2().changes()) {
    EXPECT_NE(change.peer().role() == metapb::Learner && change.peer().id() == region.leader.id(),
              true)
        << "the leader is demoted";
  }
  ChangeMembers(next->meta, instruction);
  return next;
}

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_CLUSTER_BUILDER_H_
