// Stores: what is known of them, their labels and limits, and changes.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/status_macros.h"
#include "pd/http/config_form.h"
#include "pd/http/forms.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"

namespace flotilla::pd {
namespace {

using IsWanted = absl::FunctionRef<bool(const StoreInfo& store, env::Instant now)>;

Page Stores(const PageCall& call, IsWanted is_wanted) {
  JsonWriter json;
  call.state->coordinator->Look([&](const ScheduleView& view) {
    std::vector<const StoreInfo*> stores;
    for (const auto& [id, store] : view.cluster.stores) {
      if (!store.settings.hidden && is_wanted(store, view.now())) stores.push_back(&store);
    }
    json.BeginObject().Key("count").Number(stores.size()).Key("stores").BeginArray();
    for (const StoreInfo* store : stores) WriteStore(view, *store, json);
    json.EndArray().EndObject();
  });
  return Answer(json);
}

// ?state=0 Up, 1 Offline, 2 Tombstone, also several.
Page AllStores(const PageCall& call) {
  const std::vector<std::string> states = Parameters(call.request, "state");
  for (const std::string& state : states) {
    if (state != "0" && state != "1" && state != "2") {
      return Say(400, absl::StrCat("unknown StoreState: ", state, ", should be 0, 1 or 2"));
    }
  }
  return Stores(call, [&states](const StoreInfo& store, env::Instant) {
    if (states.empty()) return !store.IsTombstone();
    return std::count(states.begin(), states.end(), absl::StrCat(store.meta.state())) > 0;
  });
}

// ?state=up, also several: what stores are called, or what they do (Serving, Removing ...).
Page StoresInState(const PageCall& call) {
  constexpr std::string_view kStates[] = {"up",       "disconnected", "down",      "offline",
                                          "lost",     "tombstone",    "preparing", "serving",
                                          "removing", "removed"};
  std::vector<std::string> states = Parameters(call.request, "state");
  for (std::string& state : states) {
    absl::AsciiStrToLower(&state);
    if (std::ranges::count(kStates, state) > 0) continue;
    return Say(400, absl::StrCat("unknown state, should be one of ",
                                 absl::StrJoin(kStates, ", ", absl::StreamFormatter())));
  }
  return Stores(call, [&states](const StoreInfo& store, env::Instant now) {
    if (states.empty()) return !store.IsTombstone();
    return std::ranges::any_of(states, [&](const std::string& state) {
      return absl::EqualsIgnoreCase(state, StateName(store, now)) ||
             absl::EqualsIgnoreCase(state, metapb::StoreState_Name(store.meta.state())) ||
             absl::EqualsIgnoreCase(state, metapb::NodeState_Name(store.meta.node_state()));
    });
  });
}

Page OneStore(const PageCall& call) {
  const StoreId id(IdIn(call.request));
  JsonWriter json;
  call.state->coordinator->Look([&](const ScheduleView& view) {
    const StoreInfo* const store = view.Store(id);
    if (store != nullptr && !store->settings.hidden) WriteStore(view, *store, json);
  });
  if (!json.text().empty()) return Answer(json);
  return Say(404, absl::StrCat("store ", call.request.captures.at(0), " not found"));
}

Page LabelsInUse(const PageCall& call) {
  absl::btree_set<std::pair<std::string, std::string>> labels;
  for (const StoreInfo& store : call.state->cluster.Stores()) {
    if (!store.IsTombstone()) labels.insert(store.labels.begin(), store.labels.end());
  }
  JsonWriter json;
  if (labels.empty()) return Answer(json.Null());
  json.BeginArray();
  for (const auto& [name, value] : labels) {
    json.BeginObject().Key("key").String(name).Key("value").String(value).EndObject();
  }
  json.EndArray();
  return Answer(json);
}

Page StoresWithLabel(const PageCall& call) {
  const std::string name = Parameter(call.request, "name");
  const std::string value = Parameter(call.request, "value");
  return Stores(call, [&](const StoreInfo& store, env::Instant) {
    const std::string_view found = store.Label(name);
    return !store.IsTombstone() && !found.empty() && (value.empty() || found == value);
  });
}

Page Limits(const PageCall& call) {
  ASSIGN_OR_RETURN(const bool with_tombstones, SwitchIn(call.request, "include_tombstone"));
  const std::shared_ptr<const Directives> directives = call.state->directives.Get();
  JsonWriter json;
  json.BeginObject();
  for (const StoreInfo& store : call.state->cluster.Stores()) {
    if (store.IsTombstone() && !with_tombstones) continue;
    json.Key(absl::StrCat(store.meta.id()));
    WriteStoreLimit(directives->config.limits, store.id(), json);
  }
  json.EndObject();
  return Answer(json);
}

// ---- Changes -----------------------------------------------------------------------------------

Page Update(const PageCall& call, steering::v1::UpdateStoreRequest request, std::string_view text) {
  request.set_store_id(IdIn(call.request));
  const auto response =
      call.Ask(call.admin.stores, &StoreSteeringApi::UpdateStore, std::move(request));
  return Outcome(response.status(), text);
}

// {"zone": "z1"}; with ?force=true other labels that were set are removed.
Page SetLabels(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body));
  steering::v1::UpdateStoreRequest request;
  for (const auto& [name, value] : body.fields()) {
    ASSIGN_OR_RETURN((*request.mutable_labels())[name], body.String(name));
  }
  ASSIGN_OR_RETURN(const bool force, SwitchIn(call.request, "force"));
  const auto store = call.state->cluster.GetStore(StoreId(IdIn(call.request)));
  if (force && store.has_value()) {
    for (const auto& [name, value] : store->settings.labels) {
      if (!request.labels().contains(name)) request.add_reset_labels(name);
    }
  }
  return Update(call, std::move(request), "The store's label is updated.");
}

// The name of the label, as a JSON string.
Page DeleteLabel(const PageCall& call) {
  ASSIGN_OR_RETURN(const Json name, ParseJson(call.request.body));
  if (!name.is_string()) {
    return Say(400, "the body should be the label's name as a JSON string");
  }
  steering::v1::UpdateStoreRequest request;
  request.add_reset_labels(name.get<std::string>());
  return Update(call, std::move(request),
                absl::StrCat("The label ", name.get<std::string>(), " is deleted for store ",
                             call.request.captures.at(0), "."));
}

Page SetWeight(const PageCall& call) {
  steering::v1::UpdateStoreRequest request;
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "leader region"));
  ASSIGN_OR_RETURN(const double leader, body.Number("leader"));
  ASSIGN_OR_RETURN(const double region, body.Number("region"));
  request.set_leader_weight(leader);
  request.set_region_weight(region);
  return Update(call, std::move(request), "The store's weight is updated.");
}

absl::Status Remove(const PageCall& call, bool cancel) {
  steering::v1::RemoveStoreRequest request;
  request.set_store_id(IdIn(call.request));
  request.set_cancel(cancel);
  return call.Ask(call.admin.stores, &StoreSteeringApi::RemoveStore, std::move(request)).status();
}

// With ?force the store is declared lost, and its replicas are rebuilt from the others.
Page DeleteStore(const PageCall& call) {
  ASSIGN_OR_RETURN(const bool force, SwitchIn(call.request, "force"));
  if (!force) {
    return Outcome(Remove(call, false), "The store is set as Offline.");
  }
  repair::v1::DeclareLostRequest request;
  request.set_store_id(IdIn(call.request));
  const auto response = call.Ask(call.admin.repairs, &RepairApi::DeclareLost, std::move(request));
  return Outcome(response.status(), "The store is set as Offline.");
}

Page SetState(const PageCall& call) {
  const std::string state = Parameter(call.request, "state");
  if (state != "Up" && state != "Offline") {
    return Say(400, "invalid state, should be Up or Offline");
  }
  return Outcome(Remove(call, state == "Up"), "The store's state is updated.");
}

// They stay known, so that a store with the data of a removed one is refused.
Page RemoveTombstones(const PageCall& call) {
  for (const StoreInfo& store : call.state->cluster.Stores()) {
    if (!store.IsTombstone() || store.settings.hidden) continue;
    steering::v1::UpdateStoreRequest request;
    request.set_store_id(store.meta.id());
    request.set_hidden(true);
    RETURN_IF_ERROR(
        call.Ask(call.admin.stores, &StoreSteeringApi::UpdateStore, std::move(request)).status());
  }
  return Say(200, "Remove tombstone successfully.");
}

// {"rate": 30, "type": "add-peer" or "remove-peer"}; without a type both. `store`: 0 for all.
absl::Status SetLimit(const PageCall& call, uint64_t store) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "rate type"));
  ASSIGN_OR_RETURN(const double rate, body.Number("rate"));
  ASSIGN_OR_RETURN(const std::string type, body.String("type", ""));
  if (!type.empty() && type != "add-peer" && type != "remove-peer") {
    return absl::InvalidArgumentError(
        absl::StrCat("unknown type ", type, ", should be add-peer or remove-peer"));
  }
  if (store != 0 && !call.state->cluster.GetStore(StoreId(store)).has_value()) {
    return absl::NotFoundError(absl::StrCat("store ", store, " not found"));
  }
  return SetStoreLimit(call, store, rate, type);
}

Page SetLimitOfOne(const PageCall& call) {
  // SetLimit would take 0 for all stores.
  if (IdIn(call.request) == 0)
    return Say(404, absl::StrCat("store ", call.request.captures.at(0), " not found"));
  return Outcome(SetLimit(call, IdIn(call.request)), "The store's limit is updated.");
}

Page SetLimitOfAll(const PageCall& call) {
  return Outcome(SetLimit(call, 0), "Set store limit successfully.");
}

constexpr LeaderRoute kStoreRoutes[] = {
    {"GET", "/stores", &AllStores, "state..."},
    {"GET", "/stores/check", &StoresInState, "state..."},
    {"GET", "/stores/limit", &Limits, "include_tombstone"},
    {"POST", "/stores/limit", &SetLimitOfAll, "ttlSecond"},
    {"DELETE", "/stores/remove-tombstone", &RemoveTombstones},
    {"GET", "/store/{id:0-9}", &OneStore},
    {"DELETE", "/store/{id:0-9}", &DeleteStore, "force"},
    {"POST", "/store/{id:0-9}/state", &SetState, "state"},
    {"POST", "/store/{id:0-9}/label", &SetLabels, "force"},
    {"DELETE", "/store/{id:0-9}/label", &DeleteLabel, "", /*reads_body=*/true},
    {"POST", "/store/{id:0-9}/weight", &SetWeight},
    {"POST", "/store/{id:0-9}/limit", &SetLimitOfOne, "ttlSecond"},
    {"GET", "/labels", &LabelsInUse},
    {"GET", "/labels/stores", &StoresWithLabel, "name value"},
};

}  // namespace

std::span<const LeaderRoute> StoreRoutes() { return kStoreRoutes; }

}  // namespace flotilla::pd
