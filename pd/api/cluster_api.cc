#include "pd/api/cluster_api.h"

#include <re2/re2.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "pd/api/barrier_change.h"
#include "pd/api/store_options.h"
#include "pd/gc/gc_rules.h"
#include "pd/leader/gc_status.h"
#include "pd/meta/cluster_version.h"

namespace flotilla::pd {
namespace {

constexpr char kClusterVersion[] = "8.5.0";
constexpr size_t kMaxAddressBytes = 512;

// Only a full stop raises the version past a store. If it still runs, it must not get replicas.
absl::Status CheckUpgraded(const LeaderState& state, const std::optional<StoreInfo>& store) {
  if (!store.has_value()) return absl::OkStatus();
  return CheckStoreRelease(store->meta, /*is_ours=*/false, state.version);
}

absl::Status CheckFirstRegion(const metapb::Store& store, const metapb::Region& region) {
  if (!region.start_key().empty() || !region.end_key().empty()) {
    return absl::InvalidArgumentError("the first region must span all keys");
  }
  if (region.id() == 0 || region.peers_size() != 1 || region.peers(0).id() == 0 ||
      region.peers(0).store_id() != store.id()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the first region must have an id and one peer, on store ", store.id()));
  }
  return absl::OkStatus();
}

metapb::Store Describe(const StoreInfo& info) {
  metapb::Store store = info.meta;
  store.set_last_heartbeat(info.last_heartbeat_wall_ms * 1'000'000);
  return store;
}

}  // namespace

absl::Status CheckStore(const metapb::Store& store) {
  if (store.id() == 0) return absl::InvalidArgumentError("store id must not be 0");
  if (store.address().empty() || store.address().size() > kMaxAddressBytes) {
    return absl::InvalidArgumentError(absl::StrCat("store ", store.id(), ": address of ",
                                                   store.address().size(),
                                                   " bytes, should be 1 to ", kMaxAddressBytes));
  }
  return CheckStoreVersion(store.version());
}

absl::Status CheckStoreVersion(const std::string& version) {
  if (version.empty() || RE2::FullMatch(version, R"((?s)v?\d{1,9}(\.\d{1,9}){2}([-+].*)?)")) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("version \"", version, "\" is not of the form 1.2.3 or 1.2.3-suffix"));
}

void FinishUnregistered(const absl::Status& status, pdpb::ResponseHeader* header, rpc::Done done) {
  if (absl::IsFailedPrecondition(status)) {
    SetHeaderError(header, pdpb::STORE_TOMBSTONE, FromAbsl(status.message()));
  } else if (absl::IsOutOfRange(status)) {
    SetHeaderError(header, pdpb::INCOMPATIBLE_VERSION, FromAbsl(status.message()));
  } else {
    return FinishWithError(status, header, std::move(done));
  }
  std::move(done)(absl::OkStatus());
}

void ClusterApi::Bootstrap(const pdpb::BootstrapRequest& request, pdpb::BootstrapResponse* response,
                           rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  if (state->bootstrapped) {
    SetHeaderError(response->mutable_header(), pdpb::ALREADY_BOOTSTRAPPED,
                   "cluster is already bootstrapped");
    return std::move(done)(absl::OkStatus());
  }
  absl::Status status = CheckStore(request.store());
  if (status.ok()) status = CheckFirstRegion(request.store(), request.region());
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  meta::v1::Bootstrap* body = command.mutable_bootstrap();
  *body->mutable_store() = request.store();
  body->mutable_store()->set_state(metapb::Up);
  body->mutable_store()->set_node_state(metapb::Serving);
  *body->mutable_region() = request.region();
  auto on_done = [state, store = body->store(), region = body->region(), response,
                  done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
    if (absl::IsAlreadyExists(result.status())) {
      SetHeaderError(response->mutable_header(), pdpb::ALREADY_BOOTSTRAPPED,
                     FromAbsl(result.status().message()));
      std::move(done)(absl::OkStatus());
    } else if (!result.ok()) {
      FinishWithError(result.status(), response->mutable_header(), std::move(done));
    } else {
      state->cluster.PutStore(store);
      state->cluster.LoadRegion(RegionFromMeta(std::move(region)));
      state->bootstrapped = true;
      std::move(done)(absl::OkStatus());
    }
  };
  store_->Propose(state->term, std::move(command), std::move(on_done));
}

void ClusterApi::IsBootstrapped(const pdpb::IsBootstrappedRequest& request,
                                pdpb::IsBootstrappedResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  response->set_bootstrapped(state->bootstrapped);
  std::move(done)(absl::OkStatus());
}

void ClusterApi::AllocID(const pdpb::AllocIDRequest& request, pdpb::AllocIDResponse* response,
                         rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const uint32_t count = std::max<uint32_t>(1, request.count());
  state->ids->Allocate(
      count, [response, count, done = std::move(done)](absl::StatusOr<uint64_t> first) mutable {
        if (!first.ok()) {
          return FinishWithError(first.status(), response->mutable_header(), std::move(done));
        }
        response->set_id(*first + count - 1);
        response->set_count(count);
        std::move(done)(absl::OkStatus());
      });
}

void ClusterApi::GetStore(const pdpb::GetStoreRequest& request, pdpb::GetStoreResponse* response,
                          rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const std::optional<StoreInfo> store = state->cluster.GetStore(StoreId(request.store_id()));
  if (store.has_value()) {
    *response->mutable_store() = Describe(*store);
    *response->mutable_stats() = store->stats;
  } else {
    SetHeaderError(response->mutable_header(), pdpb::UNKNOWN,
                   absl::StrCat("invalid store ID ", request.store_id(), ", not found"));
  }
  std::move(done)(absl::OkStatus());
}

void ClusterApi::GetAllStores(const pdpb::GetAllStoresRequest& request,
                              pdpb::GetAllStoresResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  for (const StoreInfo& store : state->cluster.Stores()) {
    if (request.exclude_tombstone_stores() && store.meta.state() == metapb::Tombstone) continue;
    *response->add_stores() = Describe(store);
  }
  std::move(done)(absl::OkStatus());
}

void ClusterApi::PutStore(const pdpb::PutStoreRequest& request, pdpb::PutStoreResponse* response,
                          rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::Status status = CheckStore(request.store());
  if (status.ok()) status = state->cluster.CheckAddress(request.store());
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  *command.mutable_put_store()->mutable_store() = request.store();
  auto on_done = [this, state, id = request.store().id(), response,
                  done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
    absl::Status status = result.status();
    // As it was stored: registering does not change the store's state.
    if (status.ok()) status = state->ReloadStore(store_->reader(), id);
    if (status.ok()) return std::move(done)(absl::OkStatus());
    FinishUnregistered(status, response->mutable_header(), std::move(done));
  };
  store_->Propose(state->term, std::move(command), std::move(on_done));
}

void ClusterApi::StoreHeartbeat(const pdpb::StoreHeartbeatRequest& request,
                                pdpb::StoreHeartbeatResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const StoreId id(request.stats().store_id());
  const std::optional<StoreInfo> store = state->cluster.GetStore(id);
  if (store.has_value() && (store->meta.physically_destroyed() || store->IsTombstone())) {
    // The store stops by itself when it gets this response.
    response->set_state(metapb::Removed);
  } else if (const absl::Status old = CheckUpgraded(*state, store); !old.ok()) {
    SetHeaderError(response->mutable_header(), pdpb::INCOMPATIBLE_VERSION, FromAbsl(old.message()));
  } else if (const absl::Status status = state->cluster.OnStoreHeartbeat(request.stats());
             !status.ok()) {
    SetHeaderError(response->mutable_header(), pdpb::UNKNOWN, FromAbsl(status.message()));
  } else {
    response->set_cluster_version(kClusterVersion);
    response->set_state(store->meta.node_state());
  }
  std::move(done)(absl::OkStatus());
}

void ClusterApi::Ping(const liveness::v1::PingRequest& request,
                      liveness::v1::PingResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  for (const uint64_t id : state->cluster.OnSymptoms(request)) response->add_missed_stores(id);
  state->cluster.OnPing(StoreId(request.store_id()));
  if (state->clocks != nullptr) {
    state->clocks->Hear({.is_store = true, .id = request.store_id()},
                        request.health().symptoms().wall_ms());
  }
  response->set_agreed_ms(state->AgreedMillis());
  if (response->agreed_ms() == 0) {
    response->set_once_agreed_ms(MustRead(store_->reader().Cluster()).agreed_ms());
  }
  std::move(done)(absl::OkStatus());
}

void ClusterApi::GetClusterConfig(const pdpb::GetClusterConfigRequest& request,
                                  pdpb::GetClusterConfigResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  response->mutable_cluster()->set_id(state->cluster_id.value());
  response->mutable_cluster()->set_max_peer_count(
      state->directives.Get()->config.replica.max_replicas);
  std::move(done)(absl::OkStatus());
}

void ClusterApi::PutClusterConfig(const pdpb::PutClusterConfigRequest& request,
                                  pdpb::PutClusterConfigResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const uint32_t replicas = state->directives.Get()->config.replica.max_replicas;
  if (request.cluster().id() != state->cluster_id.value() ||
      request.cluster().max_peer_count() != replicas) {
    SetHeaderError(response->mutable_header(), pdpb::INVALID_VALUE,
                   absl::StrCat("cluster ", state->cluster_id.value(), " keeps ", replicas,
                                " replicas by its option schedule.max-replicas"));
  }
  std::move(done)(absl::OkStatus());
}

void StoreRegistryApi::Register(const registry::v1::RegisterRequest& request,
                                registry::v1::RegisterResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::Status status = CheckStore(request.store());
  if (status.ok() && request.nonce() == 0) {
    status = absl::InvalidArgumentError("the store start request has no nonce");
  }
  // Before anything is remembered: a copy that is tried out beside the store is not its next start.
  if (status.ok()) status = state->cluster.CheckAddress(request.store());
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  meta::v1::RegisterStore* const body = command.mutable_register_store();
  *body->mutable_store() = request.store();
  body->set_generation(request.generation());
  body->set_nonce(request.nonce());
  body->set_position(request.position());
  body->set_takes_address(state->version.load() >= kNewestClusterVersion &&
                          state->cluster.MayTakeAddress(request.store()));
  auto on_done = [this, state, id = request.store().id(), response,
                  done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
    absl::Status status = result.status();
    if (status.ok() && result->register_store().accepted()) {
      // As it was stored: registering does not change the store's state.
      status = state->ReloadStore(store_->reader(), id);
      response->set_generation(result->register_store().memory().generation());
    }
    if (!status.ok())
      return FinishUnregistered(status, response->mutable_header(), std::move(done));
    response->set_agreed_ms(state->AgreedMillis());
    *response->mutable_remembered() = result->register_store().memory();
    std::move(done)(absl::OkStatus());
  };
  store_->Propose(state->term, std::move(command), std::move(on_done));
}

void StoreRegistryApi::SavePosition(const registry::v1::SavePositionRequest& request,
                                    registry::v1::SavePositionResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto memory = store_->reader().StoreMemory(request.store_id());
  if (!memory.ok()) return std::move(done)(memory.status());
  if (memory->generation() > request.generation()) {
    response->set_superseded_by(memory->generation());
    return std::move(done)(absl::OkStatus());
  }
  if (memory->position() >= request.position()) return std::move(done)(absl::OkStatus());
  meta::v1::Command command;
  meta::v1::SaveStorePosition* const body = command.mutable_save_store_position();
  body->set_store_id(request.store_id());
  body->set_generation(request.generation());
  body->set_position(request.position());
  store_->Propose(state->term, std::move(command),
                  [response, done = std::move(done)](absl::StatusOr<meta::v1::Result> r) mutable {
                    FinishWithError(r.status(), response->mutable_header(), std::move(done));
                  });
}

void StoreRegistryApi::Sync(const registry::v1::SyncRequest& request,
                            registry::v1::SyncResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  auto deleted = store_->reader().DeletedKeyspaces();
  if (!deleted.ok()) return std::move(done)(deleted.status());
  response->set_cluster_version(state->version.load().ToString());
  state->cluster.OnPurged(StoreId(request.store_id()), request.purged_version());
  state->cluster.OnSafeTs(StoreId(request.store_id()), request.safe_ts());
  if (request.is_catching_up()) {
    if (absl::Status status = CheckHasRegions(*state); !status.ok()) return std::move(done)(status);
    for (const RegionId id : state->cluster.LaggingOn(StoreId(request.store_id()))) {
      response->add_lagging_regions(id.value());
    }
  }
  state->hot_keys.OnReport(request);
  state->spare_cpu.OnReport(StoreId(request.store_id()), !request.lacks_cpu());
  response->set_others_lack_cpu(!state->spare_cpu.AnyBesides(StoreId(request.store_id())));
  state->gc.OnReport(StoreId(request.store_id()), request.gc());
  const meta::v1::GcState points = MustRead(store_->reader().Gc());
  state->gc_readers.OnReport(StoreId(request.store_id()), request.gc(), TxnPointOf(points));
  gc::v1::Orders& orders = *response->mutable_gc() = state->gc.OrdersFor(points);
  orders.set_wants_keyspaces(MayHoldKeyspaces(store_->reader()));
  orders.set_now(TimestampAgo(*state, env::Duration(0)));
  orders.set_lock_grace_ms(
      static_cast<uint64_t>(env::Millis(state->directives.Get()->config.gc.lock_grace)));
  if (deleted->version() != request.refused_version()) {
    *response->mutable_deleted() = *std::move(deleted);
  }
  const absl::StatusOr<OptionTexts> texts = ReadOptionTexts(store_->reader());
  if (!texts.ok()) return std::move(done)(texts.status());
  for (const auto& [name, text] : StoreOptionsIn(*texts)) {
    (*response->mutable_options())[name] = text;
  }
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
