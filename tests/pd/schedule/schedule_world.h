// A cluster whose stores do at once what PD's coordinator tells them: for scenarios that run until
// nothing is left to do. Time is virtual, and the seed decides.
#ifndef FLOTILLA_TESTS_PD_SCHEDULE_SCHEDULE_WORLD_H_
#define FLOTILLA_TESTS_PD_SCHEDULE_SCHEDULE_WORLD_H_

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "pd/schedule/coordinator.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {

class ScheduleWorld {
 public:
  explicit ScheduleWorld(ScheduleConfig config = {}, uint64_t seed = 1)
      : config_(config),
        operators_(&clock_, config.limits),
        board_(config),
        coordinator_(
            {&cluster_, &operators_, &streams_, &board_}, env::Random(seed),
            [this](uint32_t count, absl::AnyInvocable<void(absl::StatusOr<uint64_t>) &&> done) {
              next_id_ += count;
              std::move(done)(next_id_ - count);
            },
            [this](StoreId store) { Bury(store); }) {}

  // --- Stores -----------------------------------------------------------------------------------
  void AddStore(uint64_t id, const Labels& labels = {}) {
    metapb::Store store = MakeStore(id);
    for (const auto& [name, value] : labels) {
      metapb::StoreLabel* label = store.add_labels();
      label->set_key(name);
      label->set_value(value);
    }
    cluster_.PutStore(store);
    beating_.insert(id);
    const auto sink = std::make_shared<Sink>();
    sinks_[id] = sink;
    streams_.Bind(StoreId(id), sink);
    Beat();
  }
  void SetWeights(uint64_t id, double leaders, double regions) {
    StoreSettings settings;
    settings.leader_weight = leaders;
    settings.region_weight = regions;
    cluster_.PutSettings(StoreId(id), settings);
  }
  void Cordon(uint64_t id) {
    StoreSettings settings;
    settings.cordoned = true;
    cluster_.PutSettings(StoreId(id), settings);
  }
  void SetState(uint64_t id, metapb::StoreState state) {
    metapb::Store store = cluster_.GetStore(StoreId(id))->meta;
    store.set_state(state);
    cluster_.PutStore(store);
  }
  // It answers nobody any more; its replicas are down.
  void Kill(uint64_t id) { beating_.erase(id); }

  // From now on the stores that run also ping.
  void StartPings() { pings_ = true; }
  void Revive(uint64_t id) { beating_.insert(id); }
  // What a failed store's followers do, a second or two after it has failed.
  void ElectLeaders() { Beat(); }

  void RefuseSplits() { refuses_splits_ = true; }

  // --- Regions ----------------------------------------------------------------------------------
  // `count` neighbours, in order, each with a voter on each of `stores`; the leaders in turn.
  void AddRegions(int count, const std::vector<uint64_t>& stores, uint64_t bytes = 64 * kMiB) {
    for (int i = 0; i < count; ++i) {
      const std::string start = i == 0 ? "" : absl::StrFormat("k%06d", i);
      const std::string end = i + 1 == count ? "" : absl::StrFormat("k%06d", i + 1);
      auto region = MakeRegion(next_region_++, start, end, stores);
      region->leader = region->meta.peers(i % static_cast<int>(stores.size()));
      region->approximate_bytes = bytes;
      region->approximate_keys = bytes / 100;
      Report(region);
    }
  }
  void Report(const RegionPtr& region) {
    const auto update = cluster_.PutRegion(region);
    ASSERT_TRUE(update.ok()) << update.status();
    for (const RegionId removed : update->removed) operators_.OnRegionGone(removed, *region);
    coordinator_.Push(*region);
  }

  // --- Time -------------------------------------------------------------------------------------
  void RunFor(env::Duration duration) {
    const env::Instant end = clock_.Now() + duration;
    while (clock_.Now() < end) Step();
  }
  // Until PD has asked for nothing for five minutes. Returns the instructions that it took, or -1:
  // it did not come to rest in two hours.
  int RunUntilQuiet() {
    const env::Instant limit = clock_.Now() + std::chrono::hours(2);
    const int before = instructions_;
    env::Instant last = clock_.Now();
    while (clock_.Now() < limit) {
      const int so_far = instructions_;
      Step();
      if (instructions_ != so_far || operators_.running_count() > 0) last = clock_.Now();
      if (clock_.Now() - last >= std::chrono::minutes(5)) return instructions_ - before;
    }
    return -1;
  }

  // --- What came of it --------------------------------------------------------------------------
  const Cluster& cluster() const { return cluster_; }
  const OperatorController& operators() const { return operators_; }
  OperatorController& operators() { return operators_; }
  Coordinator& coordinator() { return coordinator_; }
  int Leaders(uint64_t store) const { return cluster_.LeaderCount(StoreId(store)); }
  int Peers(uint64_t store) const { return cluster_.PeerCount(StoreId(store)); }
  std::vector<RegionPtr> Regions() const { return cluster_.ScanRegions({"", ""}, 0); }
  std::string WhyNot(std::string_view scheduler) const {
    return coordinator_.log().Get(scheduler).diagnosis;
  }
  void Put(Directives directives) {
    board_.Put(std::make_shared<const Directives>(std::move(directives)));
  }
  const ScheduleConfig& config() const { return config_; }

 private:
  class Sink final : public HeartbeatSink {
   public:
    void Send(pdpb::RegionHeartbeatResponse instruction) override {
      sent.push_back(std::move(instruction));
    }
    void Acknowledge() override {}
    void Close(absl::Status) override {}
    std::vector<pdpb::RegionHeartbeatResponse> sent;
  };

  void Step() {
    // Longer than in life: what a tick does is the same.
    clock_.Advance(std::chrono::milliseconds(500));
    if (clock_.Now() >= next_beat_) Beat();
    for (const uint64_t store : beating_) {
      if (pings_) cluster_.OnPing(StoreId(store));
    }
    coordinator_.Tick();
    for (auto& [store, sink] : sinks_) {
      for (const auto& instruction : std::exchange(sink->sent, {})) {
        if (beating_.contains(store)) Carry(instruction);
      }
    }
  }
  void Beat() {
    next_beat_ = clock_.Now() + std::chrono::seconds(5);
    for (const uint64_t store : beating_) {
      pdpb::StoreStats stats;
      stats.set_store_id(store);
      ASSERT_TRUE(cluster_.OnStoreHeartbeat(stats).ok());
    }
    // Where the leader is gone the next voter leads.
    for (const RegionPtr& region : Regions()) {
      if (beating_.contains(region->leader.store_id())) continue;
      auto next = std::make_shared<RegionInfo>(*region);
      for (const metapb::Peer& peer : region->meta.peers()) {
        if (peer.role() == metapb::Voter && beating_.contains(peer.store_id())) next->leader = peer;
      }
      ++next->term;
      Report(next);
    }
  }
  void Carry(const pdpb::RegionHeartbeatResponse& instruction) {
    const RegionPtr region = cluster_.GetRegion(RegionId(instruction.region_id()));
    // Told twice, and done the first time.
    if (region == nullptr || region->conf_ver() != instruction.region_epoch().conf_ver() ||
        region->version() != instruction.region_epoch().version()) {
      return;
    }
    ++instructions_;
    if (instruction.has_split_region()) {
      if (!refuses_splits_) Split(*region, instruction.split_region());
    } else if (instruction.has_merge()) {
      Merge(*region, instruction.merge().target());
    } else {
      Report(Obey(*region, instruction));
    }
  }
  void Split(const RegionInfo& region, const pdpb::SplitRegion& split) {
    const uint64_t version = region.version() + static_cast<uint64_t>(split.keys_size());
    std::string start = region.start();
    for (int i = 0; i <= split.keys_size(); ++i) {
      auto piece = std::make_shared<RegionInfo>(region);
      const bool is_last = i == split.keys_size();
      piece->meta.set_start_key(start);
      if (!is_last) {
        piece->meta.set_id(next_id_++);
        piece->meta.set_end_key(split.keys(i));
        for (auto& peer : *piece->meta.mutable_peers()) peer.set_id(next_id_++);
        piece->leader = *piece->PeerOn(region.leader_store());
        start = split.keys(i);
      }
      piece->meta.mutable_region_epoch()->set_version(version);
      Report(piece);
    }
  }
  void Merge(const RegionInfo& source, const metapb::Region& named) {
    const RegionPtr target = cluster_.GetRegion(RegionId(named.id()));
    ASSERT_NE(target, nullptr);
    ASSERT_EQ(target->meta.ShortDebugString(), named.ShortDebugString());
    std::set<uint64_t> stores;
    for (const auto& peer : source.meta.peers()) stores.insert(peer.store_id());
    for (const auto& peer : named.peers()) ASSERT_EQ(stores.erase(peer.store_id()), 1u);
    ASSERT_TRUE(stores.empty());
    auto joined = std::make_shared<RegionInfo>(*target);
    if (!source.end().empty() && target->start() == source.end()) {
      joined->meta.set_start_key(source.start());
    } else {
      joined->meta.set_end_key(source.end());
    }
    joined->meta.mutable_region_epoch()->set_version(std::max(source.version(), target->version()) +
                                                     1);
    joined->approximate_bytes += source.approximate_bytes;
    joined->approximate_keys += source.approximate_keys;
    Report(joined);
  }
  void Bury(StoreId store) { SetState(store.value(), metapb::Tombstone); }

  const ScheduleConfig config_;
  env::ManualClock clock_;
  Cluster cluster_{&clock_};
  OperatorController operators_;
  HeartbeatStreams streams_;
  DirectiveBoard board_;
  uint64_t next_region_ = 1000;
  // Above those of the peers that MakeRegion makes.
  uint64_t next_id_ = 10'000'000;
  Coordinator coordinator_;
  std::map<uint64_t, std::shared_ptr<Sink>> sinks_;
  std::set<uint64_t> beating_;
  env::Instant next_beat_;
  int instructions_ = 0;
  bool refuses_splits_ = false;
  bool pings_ = false;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SCHEDULE_SCHEDULE_WORLD_H_
