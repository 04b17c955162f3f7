#include "store/quorum_loss/survivors_api.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/mutex.h"
#include "store/operation/erase.h"
#include "store/resolve/store_caller.h"

namespace flotilla::store {
namespace {

namespace proto = recovery::v1;

KeyRange RangeOf(const pdpb::KeyRange& range) { return {range.start_key(), range.end_key()}; }

// Answers of many regions, each on its own thread. The last one to release it answers the call.
class Gathering {
 public:
  explicit Gathering(rpc::Done done) : done_(std::move(done)) {}
  ~Gathering() { std::move(done_)(absl::OkStatus()); }

  // One at a time.
  template <typename Change>
  void Update(Change change) {
    MutexLock lock(mutex_);
    change();
  }

 private:
  Mutex mutex_;
  rpc::Done done_;
};

RevivalOrder OrderOf(const proto::Revival& revival, const std::set<StoreId>& lost,
                     uint64_t lost_at) {
  return {.region_id = RegionId(revival.region_id()),
          .peer_id = PeerId(revival.peer_id()),
          .lost = lost,
          .known_epoch = {revival.known_epoch().conf_ver(), revival.known_epoch().version()},
          .known_term = Term(revival.known_term()),
          .range = RangeOf(revival.range()),
          .lost_at = lost_at};
}

// `stores`: those that PD has, but for tombstones.
absl::Status CheckGivenUp(const std::vector<metapb::Store>& stores, const std::set<StoreId>& lost) {
  for (const metapb::Store& store : stores) {
    if (!lost.contains(StoreId(store.id())) || store.physically_destroyed()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("store ", store.id(), " is not declared lost: PD would accept it again"));
  }
  return absl::OkStatus();
}

}  // namespace

void SurvivorsApi::Bind(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.recovery.v1.Survivors/Survey", auth::kAdmins}, &SurvivorsApi::Survey,
              this);
  binder.Bind({"flotilla.recovery.v1.Survivors/Revive", auth::kAdmins}, &SurvivorsApi::Revive,
              this);
  binder.Bind({"flotilla.recovery.v1.Survivors/CreateEmpty", auth::kAdmins},
              &SurvivorsApi::CreateEmpty, this);
}

absl::Status SurvivorsApi::CheckCluster(uint64_t cluster_id) const {
  if (ClusterId(cluster_id) == parts_.cluster_id) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the request is for cluster ", cluster_id,
                                                 ", this is cluster ", parts_.cluster_id.value()));
}

// --- What is here -------------------------------------------------------------------------------

void SurvivorsApi::Survey(const proto::SurveyRequest& request, proto::SurveyResponse* response,
                          rpc::Done done) {
  if (absl::Status status = CheckCluster(request.cluster_id()); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  if (absl::Status status = CheckAddressee(request.to_store_id(), parts_.store_id); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  std::map<std::string, RegionViewPtr> views;
  for (const pdpb::KeyRange& range : request.ranges()) {
    // One more than fits, to know where the next answer begins.
    for (RegionViewPtr& view :
         parts_.manager->index().Overlapping(RangeOf(range), kMaxReplicas + 1)) {
      views.emplace(view->region.meta().start_key(), std::move(view));
    }
    while (views.size() > kMaxReplicas + 1) views.erase(std::prev(views.end()));
  }
  if (views.size() > kMaxReplicas) {
    response->set_more_from(std::prev(views.end())->first);
    views.erase(std::prev(views.end()));
  }
  // In order, independent of which one answers first.
  for (size_t i = 0; i < views.size(); ++i) response->add_replicas();
  const auto gathering = std::make_shared<Gathering>(std::move(done));
  int place = 0;
  for (const auto& [start, view] : views) {
    proto::Replica* const replica = response->mutable_replicas(place++);
    // Where the peer has just gone, the entry stays without a region.
    parts_.host->WithPeer(view->region.id(),
                          [this, gathering, replica, view = view](multiraft::PeerDelegate&,
                                                                  multiraft::PeerHandle& peer) {
                            *replica = Describe(*view, peer.node());
                          });
  }
}

proto::Replica SurvivorsApi::Describe(const RegionView& view, const raft::RawNode& node) const {
  const raft::NodeStatus status = node.Status();
  proto::Replica replica;
  *replica.mutable_region() = view.region.meta();
  replica.set_peer_id(view.self.id());
  replica.set_term(status.hard_state.term.value());
  replica.set_commit_index(status.hard_state.commit.value());
  replica.set_applied_index(status.applied.value());
  const auto removal = FindOwnRemoval(*parts_.log_engine, view.region.id(), status.id,
                                      status.applied, status.last_index);
  // It may have been truncated since, or not be durable yet: then it is read another time.
  Index last = status.last_index;
  if (removal.ok() && removal->has_value()) last = **removal - 1;
  replica.set_last_index(last.value());
  replica.set_last_term(node.TermAt(last).value());
  const uint64_t led = view.peer->led_term.load();
  replica.set_led_last(led != 0 && led == replica.term() && led == replica.last_term());
  if (view.region.merge().IsSource()) {
    replica.set_merges_into(view.region.merge().other_id().value());
  }
  return replica;
}

// --- Revival ------------------------------------------------------------------------------------

void SurvivorsApi::Revive(const proto::ReviveRequest& request, proto::ReviveResponse* response,
                          rpc::Done done) {
  if (absl::Status status = CheckCluster(request.cluster_id()); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  std::set<StoreId> lost;
  for (const uint64_t id : request.lost_store_ids()) lost.insert(StoreId(id));
  parts_.pd->GetAllStores(
      /*exclude_tombstones=*/true,
      [this, &request, response, lost = std::move(lost),
       done = std::move(done)](absl::StatusOr<std::vector<metapb::Store>> stores) mutable {
        absl::Status status = stores.status();
        if (status.ok()) status = CheckGivenUp(*stores, lost);
        if (!status.ok()) return std::move(done)(std::move(status));
        ReviveAll(request, lost, response, std::move(done));
      });
}

void SurvivorsApi::ReviveAll(const proto::ReviveRequest& request, const std::set<StoreId>& lost,
                             proto::ReviveResponse* response, rpc::Done done) {
  parts_.pd->GetTimestamps(1, [this, &request, lost, response, done = std::move(done)](
                                  const absl::StatusOr<uint64_t>& lost_at) mutable {
    if (!lost_at.ok()) return std::move(done)(lost_at.status());
    const auto gathering = std::make_shared<Gathering>(std::move(done));
    for (const proto::Revival& revival : request.revivals()) {
      const uint64_t id = revival.region_id();
      ReviveOne(OrderOf(revival, lost, *lost_at),
                [gathering, response, id](const absl::Status& refusal) {
                  if (refusal.ok()) return;
                  gathering->Update([&] {
                    proto::ReviveResponse::Refusal* const one = response->add_refusals();
                    one->set_region_id(id);
                    one->set_reason(std::string(refusal.message()));
                  });
                });
    }
  });
}

absl::Status SurvivorsApi::CheckOrder(const RevivalOrder& order, const RegionView& view) const {
  const Region& region = view.region;
  if (PeerId(view.self.id()) != order.peer_id) {
    return absl::FailedPreconditionError(
        absl::StrCat("its peer here is ", view.self.id(), ", not ", order.peer_id.value()));
  }
  if (order.range.IsEmpty() || !region.range().ContainsRange(order.range)) {
    return absl::FailedPreconditionError("its range has changed");
  }
  if (!region.merge().IsSource()) return absl::OkStatus();
  // Its log may hold the merge, and would not find this region's keys as they have to be.
  const RegionViewPtr target = parts_.manager->index().Find(region.merge().other_id());
  if (target == nullptr || HasMajorityWithout(target->region, order.lost)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("it merges into region ", target->region.id().value(), ", which comes first"));
}

void SurvivorsApi::ReviveOne(RevivalOrder order, StatusDone done) {
  const RegionViewPtr view = parts_.manager->index().Find(order.region_id);
  if (view == nullptr)
    return std::move(done)(absl::NotFoundError("it has no replica on this store"));
  // Done already.
  if (HasMajorityWithout(view->region, order.lost)) return std::move(done)(absl::OkStatus());
  if (absl::Status status = CheckOrder(order, *view); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  const RegionId id = order.region_id;
  parts_.host->Inspect(id, [this, order = std::move(order), done = std::move(done)](
                               absl::StatusOr<multiraft::GroupStatus> status) mutable {
    if (!status.ok()) return std::move(done)(status.status());
    const raft::NodeStatus& node = status->node;
    if (node.soft_state.role == raft::Role::kLeader) {
      return std::move(done)(absl::FailedPreconditionError("it still has a leader, on this store"));
    }
    // What is committed is being applied.
    if (node.applied < node.hard_state.commit) return std::move(done)(absl::OkStatus());
    const RegionId id = order.region_id;
    // There is no response if it is being stopped or started: the request will be repeated.
    parts_.manager->Restart(id, [this, order = std::move(order), done = std::move(done)]() mutable {
      ChangeLog(order);
      std::move(done)(absl::OkStatus());
    });
  });
}

void SurvivorsApi::ChangeLog(const RevivalOrder& order) {
  const auto data = LoadRegion(*parts_.engine, order.region_id);
  CHECK_OK(data.status());
  // It may have learned of its removal, or of new members, at the last moment.
  if (!data->has_value() || (*data)->state.kind != RegionState::Kind::kNormal ||
      HasMajorityWithout(Region((*data)->state.region), order.lost)) {
    return;
  }
  auto change = NextLogChange(order, **data, *parts_.log_engine);
  if (!change.ok()) return env::StopForDisk(parts_.fail_stop, change.status());
  LOG_WARN(
      "region {} peer {}: {} entries appended without a quorum, committed up to {}, because the "
      "majority of replicas was declared lost",
      order.region_id, order.peer_id, change->entries.size(), change->hard_state->commit);
  raftlog::LogBatch batch;
  batch.changes.push_back(*std::move(change));
  const absl::Status written = parts_.log_engine->Write(batch);
  if (!written.ok()) env::StopForDisk(parts_.fail_stop, written);
}

// --- Regions of which nothing is left -----------------------------------------------------------

void SurvivorsApi::CreateEmpty(const proto::CreateEmptyRequest& request,
                               proto::CreateEmptyResponse*, rpc::Done done) {
  absl::Status status = CheckCluster(request.cluster_id());
  const metapb::Region& region = request.region();
  if (status.ok() && (region.id() == 0 || region.peers_size() != 1 || region.peers(0).id() == 0 ||
                      StoreId(region.peers(0).store_id()) != parts_.store_id ||
                      KeyRange{region.start_key(), region.end_key()}.IsEmpty())) {
    status = absl::InvalidArgumentError(
        "the region must have a range and exactly one peer, on this store");
  }
  if (!status.ok()) return std::move(done)(std::move(status));
  parts_.pd->GetTimestamps(1, [this, &region, done = std::move(done)](
                                  const absl::StatusOr<uint64_t>& lost_at) mutable {
    if (!lost_at.ok()) return std::move(done)(lost_at.status());
    auto start = [this, &region, at = *lost_at, done = std::move(done)](absl::Status turn) mutable {
      std::move(done)(turn.ok() ? StartEmpty(region, at) : std::move(turn));
    };
    parts_.executor->Run(env::Instant::max(), nullptr, std::move(start));
  });
}

absl::Status SurvivorsApi::StartEmpty(const metapb::Region& meta, uint64_t lost_at) {
  const Region region(meta);
  RegionIndex& index = parts_.manager->index();
  if (index.Find(region.id()) != nullptr) return absl::OkStatus();
  if (!index.Reserve(region.id(), region.range())) {
    return absl::FailedPreconditionError(
        absl::StrCat("store ", parts_.store_id.value(), " has a replica in the range of region ",
                     meta.id(), ", which was to be recreated empty"));
  }
  const metapb::Peer& self = meta.peers(0);
  const auto batch = parts_.engine->NewBatch();
  DeleteData(*batch, region.range());
  Erase(*batch, *parts_.engine, {{Erasure::Kind::kUnknown, lost_at, region.range()}},
        parts_.safe_points);
  PutRegionState(*batch, StateOf(region, PeerId(self.id())));
  PutApplied(*batch, region.id(), kInitialPosition);
  absl::Status status = parts_.engine->Write(*batch);
  // No other log has this region: it must be durable before it votes or acknowledges anything.
  if (status.ok()) status = parts_.engine->Flush();
  if (!status.ok()) {
    env::StopForDisk(parts_.fail_stop, status);
    return status;
  }
  LOG_WARN("region {}: recreated without data, because all its replicas are lost", region.id());
  auto published = std::make_shared<PublishedPeer>();
  published->Publish(region.version());
  const auto view =
      std::make_shared<const RegionView>(RegionView{region, self, std::move(published)});
  index.Put({view});
  index.Release(region.id());
  parts_.manager->StartChild(view, /*campaign=*/true);
  return absl::OkStatus();
}

}  // namespace flotilla::store
