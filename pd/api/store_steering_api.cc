#include "pd/api/store_steering_api.h"

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "pd/api/audit.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/store_loss.h"

namespace flotilla::pd {
namespace {

constexpr double kMinWeight = 0.01;
constexpr double kMaxWeight = 100;
constexpr size_t kMaxLabels = 64;
constexpr size_t kMaxLabelBytes = 128;

const char* StateOf(const StoreInfo& store, env::Instant now) {
  if (store.IsTombstone()) return "tombstone";
  if (store.meta.physically_destroyed()) return "lost";
  if (store.IsRemoving()) return "removing";
  if (store.IsLost(now)) return "down";
  return store.IsDisconnected(now) ? "disconnected" : "up";
}

void Fill(const ScheduleView& view, const StoreInfo& store, steering::v1::StoreDetail* detail) {
  *detail->mutable_store() = store.meta;
  detail->mutable_store()->set_last_heartbeat(store.last_heartbeat_wall_ms * 1'000'000);
  detail->mutable_store()->clear_labels();
  for (const auto& [name, value] : store.labels) {
    metapb::StoreLabel* label = detail->mutable_store()->add_labels();
    label->set_key(name);
    label->set_value(value);
  }
  *detail->mutable_stats() = store.stats;
  *detail->mutable_settings() = ToProto(store.meta.id(), store.settings);
  detail->set_state(StateOf(store, view.now()));
  const StoreRegions& regions = view.cluster.regions.On(store.id());
  detail->set_leaders(regions.led.size());
  detail->set_peers(regions.led.size() + regions.followed.size());
  detail->set_region_bytes(regions.bytes);
  detail->set_leader_score(LeaderScore(view, store));
  detail->set_region_score(RegionScore(view, store));
  if (store.last_ping.has_value()) detail->set_ping_age_ms(env::Millis(store.PingAge(view.now())));
  detail->set_silent_ms(-1);
  if (store.last_heartbeat.has_value()) {
    const auto silent = view.now() - *store.last_heartbeat;
    detail->set_silent_ms(env::Millis(silent));
  }
}

absl::Status CheckWeight(const char* what, double weight) {
  // Written this way so that NaN is rejected.
  if (weight == 0 || (weight >= kMinWeight && weight <= kMaxWeight)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(what, " is ", weight, ", should be ", kMinWeight,
                                                 " to ", kMaxWeight, ", or 0 for nothing"));
}

// `labels` are those that were set before.
absl::Status CheckUpdate(const steering::v1::UpdateStoreRequest& request, Labels labels) {
  absl::Status status;
  if (request.has_leader_weight()) status = CheckWeight("leader weight", request.leader_weight());
  if (status.ok() && request.has_region_weight()) {
    status = CheckWeight("region weight", request.region_weight());
  }
  if (!status.ok()) return status;
  for (const std::string& name : request.reset_labels()) labels.erase(name);
  for (const auto& [name, value] : request.labels()) {
    if (name.empty() || name.size() > kMaxLabelBytes || value.size() > kMaxLabelBytes) {
      return absl::InvalidArgumentError(
          absl::StrCat("label \"", name, "\": name and value should have at most ", kMaxLabelBytes,
                       " bytes, and a name at least one"));
    }
    labels[name] = value;
  }
  if (labels.size() <= kMaxLabels) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the store would have ", labels.size(), " labels, at most ", kMaxLabels));
}

audit::v1::Entry DescribeUpdate(const steering::v1::UpdateStoreRequest& request,
                                const StoreSettings& known) {
  AuditNote note(request.header(), "change", absl::StrCat("store ", request.store_id()));
  const auto text = [](double weight) { return absl::StrCat(weight); };
  if (request.has_leader_weight()) {
    note.Add("leader weight", text(known.leader_weight), text(request.leader_weight()));
  }
  if (request.has_region_weight()) {
    note.Add("data weight", text(known.region_weight), text(request.region_weight()));
  }
  if (request.has_cordoned()) {
    note.Add("cordoned", known.cordoned ? "yes" : "no", request.cordoned() ? "yes" : "no");
  }
  if (request.has_hidden()) {
    note.Add("tombstone", known.hidden ? "hidden" : "listed",
             request.hidden() ? "hidden" : "listed");
  }
  Labels labels = known.labels;
  for (const std::string& name : request.reset_labels()) {
    if (!request.labels().contains(name)) note.Add("label " + name, labels[name], "");
  }
  for (const auto& [name, value] : request.labels()) {
    note.Add("label " + name, labels[name], value);
  }
  return note.Take();
}

// Held from the check of a removal until all can see it.
class RemovalTurn {
 public:
  explicit RemovalTurn(std::shared_ptr<std::atomic<bool>> taken)
      : taken_(taken->exchange(true) ? nullptr : std::move(taken)) {}
  ~RemovalTurn() {
    if (taken_ != nullptr) *taken_ = false;
  }
  RemovalTurn(const RemovalTurn&) = delete;
  RemovalTurn& operator=(const RemovalTurn&) = delete;
  bool is_ours() const { return taken_ != nullptr; }

 private:
  const std::shared_ptr<std::atomic<bool>> taken_;
};

}  // namespace

void StoreSteeringApi::GetStores(const steering::v1::GetStoresRequest& request,
                                 steering::v1::GetStoresResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  state->coordinator->Look([&](const ScheduleView& view) {
    for (const auto& [id, store] : view.cluster.stores) {
      const bool wanted =
          request.store_id() == 0 ? !store.IsTombstone() : id.value() == request.store_id();
      if (wanted) Fill(view, store, response->add_stores());
    }
  });
  if (request.store_id() == 0) {
    liveness::v1::HealthReport& health = *response->mutable_health() = state->cluster.Health();
    for (auto& note : state->coordinator->log().backlog().notes)
      *health.add_placement() = std::move(note);
  }
  if (request.store_id() != 0 && response->stores().empty()) {
    SetHeaderError(response->mutable_header(), pdpb::ENTRY_NOT_FOUND,
                   absl::StrCat("store ", request.store_id(), " does not exist"));
  }
  std::move(done)(absl::OkStatus());
}

void StoreSteeringApi::UpdateStore(const steering::v1::UpdateStoreRequest& request,
                                   steering::v1::UpdateStoreResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const StoreId id(request.store_id());
  const StoreInfo known = state->cluster.GetStore(id).value_or(StoreInfo());
  absl::Status status = CheckUpdate(request, known.settings.labels);
  if (status.ok() && request.has_hidden() && !known.IsTombstone()) {
    status = absl::FailedPreconditionError("only a tombstone can be hidden");
  }
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  meta::v1::UpdateStoreSettings* const body = command.mutable_update_store_settings();
  body->set_store_id(id.value());
  if (request.has_leader_weight()) body->set_leader_weight(request.leader_weight());
  if (request.has_region_weight()) body->set_region_weight(request.region_weight());
  if (request.has_cordoned()) body->set_cordoned(request.cordoned());
  if (request.has_hidden()) body->set_hidden(request.hidden());
  *body->mutable_reset_labels() = request.reset_labels();
  *body->mutable_labels() = request.labels();
  *command.mutable_audit() = DescribeUpdate(request, known.settings);
  auto on_result = [this, state, id, response](const meta::v1::Result&) {
    const auto settings = store_->reader().StoreSettings(id.value());
    // The store may have been registered through another leader a moment ago.
    if (!settings.ok() || !state->cluster.GetStore(id).has_value()) return;
    state->cluster.PutSettings(id, FromProto(*settings));
    state->coordinator->Look(
        [&](const ScheduleView& view) { Fill(view, *view.Store(id), response->mutable_store()); });
  };
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              std::move(on_result));
}

void StoreSteeringApi::RemoveStore(const steering::v1::RemoveStoreRequest& request,
                                   steering::v1::RemoveStoreResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const StoreId id(request.store_id());
  const auto turn = std::make_shared<RemovalTurn>(is_removing_);
  absl::Status status;
  if (!turn->is_ours()) {
    status = absl::FailedPreconditionError(
        "the removal of another store is just being decided; try again");
  } else if (!request.cancel()) {
    state->coordinator->Look([&](const ScheduleView& view) { status = CheckMayRemove(view, id); });
  }
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  command.mutable_remove_store()->set_store_id(id.value());
  command.mutable_remove_store()->set_cancel(request.cancel());
  if (const std::optional<StoreInfo> store = state->cluster.GetStore(id); store.has_value()) {
    *command.mutable_audit() =
        AuditNote(request.header(), request.cancel() ? "take back" : "remove",
                  absl::StrCat("store ", id.value(), " at ", store->meta.address()))
            .Add("state", store->IsRemoving() ? "removing" : "up",
                 request.cancel() ? "up" : "removing")
            .Take();
  }
  auto on_result = [this, state, turn, id, cancel = request.cancel(),
                    response](const meta::v1::Result&) {
    state->ReloadStore(store_->reader(), id.value()).IgnoreError();
    response->set_peers(static_cast<uint64_t>(state->cluster.PeerCount(id)));
    LOG_INFO("store {}: {}, it has {} replicas", id,
             cancel ? "removal cancelled" : "removal started", response->peers());
  };
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              std::move(on_result));
}

}  // namespace flotilla::pd
