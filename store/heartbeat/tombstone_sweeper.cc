#include "store/heartbeat/tombstone_sweeper.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/base/check.h"

namespace flotilla::store {
namespace {

constexpr size_t kTombstonePageBytes = 256 << 10;
constexpr env::Duration kFindNeededTimeout = std::chrono::seconds(10);
constexpr env::Duration kStoreListRetry = std::chrono::seconds(1);

bool IsRetired(const metapb::Store& store) {
  return store.state() == metapb::Tombstone || store.physically_destroyed();
}

}  // namespace

struct TombstoneSweeper::Round {
  // The answer owns the round from here on, so the round must not own its way to the answer.
  static void End(const std::shared_ptr<Round>& round) {
    std::exchange(round->done, nullptr)(round);
  }

  tombstone::v1::FindNeededRequest request;
  std::vector<metapb::Store> stores;
  // The stores before it have answered.
  size_t asked = 0;
  bool is_complete = false;
  std::set<uint64_t> needed;
  std::function<void(std::shared_ptr<Round>)> done;
};

std::vector<uint64_t> FindNeededPeers(
    const google::protobuf::RepeatedPtrField<tombstone::v1::Tombstone>& tombstones,
    const RegionIndex& replicas) {
  absl::flat_hash_set<uint64_t> known;
  for (const RegionViewPtr& view : replicas.All()) {
    for (const metapb::Region* region : {&view->region.meta(), &view->region.merge().other}) {
      for (const metapb::Peer& peer : region->peers()) known.insert(peer.id());
    }
  }
  std::vector<uint64_t> needed;
  for (const tombstone::v1::Tombstone& tombstone : tombstones) {
    const metapb::Region& removed = tombstone.region();
    const auto is_older = [&removed](const RegionViewPtr& view) {
      return view->region.version() < removed.region_epoch().version() ||
             (view->region.id().value() == removed.id() &&
              view->region.epoch().conf_ver < removed.region_epoch().conf_ver());
    };
    if (known.contains(tombstone.peer_id()) ||
        std::ranges::any_of(replicas.Overlapping({removed.start_key(), removed.end_key()}),
                            is_older)) {
      needed.push_back(tombstone.peer_id());
    }
  }
  return needed;
}

TombstoneSweeper::TombstoneSweeper(const Parts& parts, env::Duration interval)
    : PdPoller("tombstones", parts.clock, interval),
      parts_(parts),
      interval_(interval),
      figures_(parts.metrics, [manager = parts.manager](metrics::Samples& samples) {
        samples.AddGauge("flotilla_store_tombstones", "Removed replicas that this store remembers",
                         static_cast<double>(manager->tombstone_count()));
      }) {
  parts_.manager->SetRetiredStores(std::nullopt);
}

void TombstoneSweeper::Bind(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.tombstone.v1.Tombstones/FindNeeded", auth::kStores},
              &TombstoneSweeper::FindNeeded, this);
}

void TombstoneSweeper::FindNeeded(const tombstone::v1::FindNeededRequest& request,
                                  tombstone::v1::FindNeededResponse* response, rpc::Done done) {
  if (absl::Status status = CheckAddressee(request.to_store_id(), parts_.store_id); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  for (const uint64_t peer : FindNeededPeers(request.tombstones(), parts_.manager->index())) {
    response->add_peer_ids(peer);
  }
  std::move(done)(absl::OkStatus());
}

void TombstoneSweeper::Poll() {
  const auto round = std::make_shared<Round>();
  round->done = OnAnswer(std::bind_front(&TombstoneSweeper::Finish, this));
  // No peer is created until the first round has ended, so that one only lists the stores.
  const bool may_ask = knows_stores_ && parts_.cluster_version->Get() >= kNewestClusterVersion;
  for (const RegionState& state :
       parts_.manager->ListTombstones(last_asked_, may_ask ? kTombstonePageBytes : 0)) {
    tombstone::v1::Tombstone& tombstone = *round->request.add_tombstones();
    tombstone.set_peer_id(state.peer_id.value());
    *tombstone.mutable_region() = state.region;
  }
  parts_.pd->GetAllStores(/*exclude_tombstones=*/false, [parts = parts_, round](auto stores) {
    if (!stores.ok()) return Round::End(round);
    round->stores = *std::move(stores);
    if (round->request.tombstones().empty()) round->asked = round->stores.size();
    AskStores(parts, round);
  });
}

// One store is asked at a time, because nothing waits for the result.
void TombstoneSweeper::AskStores(const Parts& parts, const std::shared_ptr<Round>& round) {
  while (round->asked < round->stores.size() && IsRetired(round->stores[round->asked])) {
    ++round->asked;
  }
  round->is_complete = round->asked == round->stores.size();
  if (round->is_complete) return Round::End(round);
  parts.caller->CallStore<tombstone::v1::FindNeededResponse>(
      StoreId(round->stores[round->asked].id()), "flotilla.tombstone.v1.Tombstones/FindNeeded",
      round->request, kFindNeededTimeout,
      [parts, round](const absl::StatusOr<tombstone::v1::FindNeededResponse>& answer) {
        if (!answer.ok()) return Round::End(round);
        round->needed.insert(answer->peer_ids().begin(), answer->peer_ids().end());
        ++round->asked;
        AskStores(parts, round);
      });
}

void TombstoneSweeper::Finish(const std::shared_ptr<Round>& round) {
  if (round->stores.empty()) return PollWithin(kStoreListRetry);
  std::set<StoreId> retired;
  for (const metapb::Store& store : round->stores) {
    if (IsRetired(store)) retired.emplace(store.id());
  }
  parts_.manager->SetRetiredStores(std::move(retired));
  knows_stores_ = true;
  const env::Instant now = parts_.clock->Now();
  last_asked_ = RegionId();
  if (!round->is_complete) return;
  std::vector<const tombstone::v1::Tombstone*> dropped;
  for (const tombstone::v1::Tombstone& tombstone : round->request.tombstones()) {
    last_asked_ = RegionId(tombstone.region().id());
    const bool is_needed = round->needed.contains(tombstone.peer_id());
    const env::Instant since = unneeded_since_.try_emplace(tombstone.peer_id(), now).first->second;
    if (!is_needed && now < since + interval_) continue;
    unneeded_since_.erase(tombstone.peer_id());
    if (!is_needed) dropped.push_back(&tombstone);
  }
  if (last_asked_ != RegionId()) PollWithin(kMinInterval);
  // A later peer of the same region may have replaced a tombstone.
  std::erase_if(unneeded_since_, [&](const auto& one) { return now > one.second + 4 * interval_; });
  if (dropped.empty()) return;
  // A restart must not find the peers' states, nor replay the splits that have created them.
  CHECK_OK(parts_.engine->Flush()) << "the data engine refuses to flush";
  for (const tombstone::v1::Tombstone* tombstone : dropped) {
    parts_.manager->DropTombstone(RegionId(tombstone->region().id()), PeerId(tombstone->peer_id()));
  }
}

}  // namespace flotilla::store
