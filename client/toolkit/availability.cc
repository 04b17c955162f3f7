#include "client/toolkit/availability.h"

#include <nlohmann/json.hpp>
#include <utility>

namespace flotilla::toolkit {

void OutageWatch::OnLoad(uint64_t store,
                         const absl::StatusOr<inspection::v1::GetLoadResponse>& load) {
  reports_.erase(store);
  if (!load.ok()) return;
  reports_[store].insert(load->leaderless().ids().begin(), load->leaderless().ids().end());
}

bool OutageWatch::LacksLeader(const pdpb::Region& region, const std::set<uint64_t>& running) const {
  std::set<uint64_t> following;
  bool has_report = false;
  for (const metapb::Peer& peer : region.region().peers()) {
    if (!running.contains(peer.store_id())) continue;
    const auto report = reports_.find(peer.store_id());
    has_report = has_report || report != reports_.end();
    if (report == reports_.end() || !report->second.contains(region.region().id())) {
      following.insert(peer.store_id());
    }
  }
  if (!HasQuorum(region.region(), following)) return true;
  // The replicas know better than PD, which learns the leaders anew after its own election.
  return !has_report && !running.contains(region.leader().store_id());
}

RegionScope OutageWatch::NextScope() const {
  RegionScope scope;
  for (const auto& [store, regions] : reports_)
    scope.regions.insert(regions.begin(), regions.end());
  return scope;
}

void OutageWatch::Observe(ClusterState& state, env::Instant asked_at, env::Instant now) {
  is_settled_ = true;
  std::map<uint64_t, env::Instant> failing;
  for (StoreState& store : state.stores) {
    store.failing_ms = 0;
    if (store.health.ok()) continue;
    const uint64_t id = store.store.id();
    failing[id] = failing_since_.try_emplace(id, now).first->second;
    store.failing_ms = env::Millis(asked_at - failing[id]);
    if (!store.IsDown() && !store.IsReachedOnlyByPd()) is_settled_ = false;
  }
  failing_since_ = std::move(failing);

  const std::set<uint64_t> running = RunningStores(state);
  std::map<uint64_t, env::Instant> leaderless;
  state.leaderless.clear();
  std::set<uint64_t> unseen = NextScope().regions;
  for (const pdpb::Region& region : state.regions) {
    if (state.CountLike(region.region().id()) == 1) unseen.erase(region.region().id());
    if (!LacksLeader(region, running)) continue;
    const uint64_t id = region.region().id();
    leaderless[id] = leaderless_since_.try_emplace(id, now).first->second;
    if (!HasQuorum(region.region(), running)) continue;
    if (now - leaderless[id] >= kLongestElection) {
      state.leaderless.insert(id);
    } else {
      is_settled_ = false;
    }
  }
  if (state.summary.has_value() && !unseen.empty()) is_settled_ = false;
  leaderless_since_ = std::move(leaderless);
}

Outage FindOutage(const ClusterState& state, const KeySpaces& spaces) {
  const std::set<uint64_t> running = RunningStores(state);
  Outage outage;
  std::vector<KeyRange> runs;
  for (const pdpb::Region& one : state.regions) {
    const metapb::Region& region = one.region();
    const bool has_quorum =
        HealthOf(state, one, running).service != RegionHealth::Service::kNoMajority;
    if (has_quorum && !state.leaderless.contains(region.id())) continue;
    (has_quorum ? outage.no_leader : outage.no_quorum).push_back(region.id());
    for (const metapb::Peer& peer : region.peers()) {
      if (peer.role() == metapb::Learner || running.contains(peer.store_id())) continue;
      outage.stores.insert(peer.store_id());
    }
    if (runs.empty() || runs.back().end != region.start_key()) {
      runs.push_back({region.start_key(), ""});
    }
    runs.back().end = region.end_key();
  }
  const auto add = [&outage](KeySpaces::Range range) {
    outage.has_more_ranges = outage.ranges.size() == Outage::kMaxRanges;
    if (!outage.has_more_ranges) outage.ranges.push_back(std::move(range));
    return !outage.has_more_ranges;
  };
  for (const KeyRange& run : runs) {
    for (KeySpaces::Range& range : spaces.RangesIn(run, Outage::kMaxRanges + 1)) {
      if (!add(std::move(range))) return outage;
    }
  }
  // These come last, because most clusters have none.
  for (const KeyRange& run : runs) {
    std::optional<KeySpaces::Range> plain = spaces.PlainKeysIn(run);
    if (plain.has_value() && !add(*std::move(plain))) break;
  }
  return outage;
}

Json OutageToJson(const Outage& outage) {
  Json ranges = Json::array();
  for (const KeySpaces::Range& range : outage.ranges) {
    Json json{{"keyspace", range.keyspace}, {"transactional", range.is_transactional}};
    if (!range.from.empty()) json["from"] = range.from;
    if (!range.to.empty()) json["to"] = range.to;
    json["text"] = range.ToText();
    ranges.push_back(std::move(json));
  }
  return {{"no_quorum", outage.no_quorum},
          {"no_leader", outage.no_leader},
          {"stores", outage.stores},
          {"ranges", std::move(ranges)},
          {"more_ranges", outage.has_more_ranges}};
}

}  // namespace flotilla::toolkit
