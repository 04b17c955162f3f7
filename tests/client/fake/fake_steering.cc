#include "tests/client/fake/fake_steering.h"

#include <algorithm>

#include "common/base/key_range.h"

namespace flotilla::client::testing {
namespace {

namespace v1 = steering::v1;

template <typename T>
const T& To(const google::protobuf::Message& message) {
  return dynamic_cast<const T&>(message);
}
template <typename T>
T* To(google::protobuf::Message* message) {
  return dynamic_cast<T*>(message);
}

bool IsOn(const pdpb::Region& region, uint64_t store) {
  return std::any_of(region.region().peers().begin(), region.region().peers().end(),
                     [store](const metapb::Peer& peer) { return peer.store_id() == store; });
}

v1::Option MakeOption(std::string name, const std::string& value, std::string description) {
  v1::Option option;
  option.set_name(std::move(name));
  option.set_value(value);
  option.set_default_value(value);
  option.set_description(std::move(description));
  return option;
}

}  // namespace

FakeSteering::FakeSteering(FakeCluster* cluster) : cluster_(cluster) {
  for (const char* name : {"balance-leader", "balance-region", "hot-region"}) {
    v1::Scheduler& scheduler = schedulers[name];
    scheduler.set_name(name);
    scheduler.set_description("what it does");
    scheduler.set_enabled(true);
    scheduler.set_operators_made(3);
    scheduler.set_diagnosis("all stores have the same");
  }
  for (const v1::Option& option :
       {MakeOption("schedule.max-replicas", "3", "Replicas of a region, 1 to 7"),
        MakeOption("schedule.balance-region-tolerance", "0.03", "Share of the mean")}) {
    options[option.name()] = option;
  }
  v1::PlacementRule& rule = rules[{"pd", "default"}];
  rule.set_group("pd");
  rule.set_id("default");
  rule.set_count(3);
}

void FakeSteering::LoseOperators() {
  ++term_;
  next_id_ = 1;
  running_.clear();
  ended_.clear();
}

absl::Status FakeSteering::Call(std::string_view method, const Message& request,
                                Message* response) {
  method.remove_prefix(std::string_view("flotilla.steering.v1.Steering/").size());
  const auto& header = To<pdpb::RequestHeader>(request.GetReflection()->GetMessage(
      request, request.GetDescriptor()->FindFieldByName("header")));
  if (!header.caller_id().empty()) claims.push_back(std::string(method) + " " + header.caller_id());
  if (method == "StartOperator") {
    return Start(To<v1::StartOperatorRequest>(request),
                 To<v1::StartOperatorResponse>(response)->mutable_operator_());
  }
  if (method == "GetOperatorPreview") {
    if (preview.ok()) *To<v1::StartOperatorResponse>(response)->mutable_operator_() = *preview;
    return preview.status();
  }
  if (method == "GetOperators") {
    const auto& asked = To<v1::GetOperatorsRequest>(request);
    Look(asked, To<v1::GetOperatorsResponse>(response));
    if (asked.with_plan()) *To<v1::GetOperatorsResponse>(response)->mutable_plan() = plan;
    return absl::OkStatus();
  }
  if (method == "CancelOperator") {
    const auto it = running_.find(To<v1::CancelOperatorRequest>(request).region_id());
    if (it == running_.end()) return absl::NotFoundError("the region has no operator");
    it->second.op.set_status(pdpb::CANCEL);
    *To<v1::CancelOperatorResponse>(response)->mutable_operator_() = it->second.op;
    ended_.push_back(it->second.op);
    running_.erase(it);
    return absl::OkStatus();
  }
  if (method == "GetRegionSizes") {
    Sizes(To<v1::GetRegionSizesResponse>(response));
    return absl::OkStatus();
  }
  if (method == "GetHotKeys") {
    auto* const keys = To<v1::GetHotKeysResponse>(response)->mutable_keys();
    keys->Assign(hot_keys.begin(), hot_keys.end());
    return absl::OkStatus();
  }
  if (method == "GetRingPlan") {
    ring_plan_request = To<v1::GetRingPlanRequest>(request);
    response->MergeFrom(ring_plan);
    return absl::OkStatus();
  }
  if (method.find("Store") != method.npos) return CallStores(method, request, response);
  return CallSettings(method, request, response);
}

void FakeSteering::GetAuditEntries(const audit::v1::GetEntriesRequest& request,
                                   audit::v1::GetEntriesResponse* response) const {
  if (!audit_log.empty()) {
    response->set_last_id(audit_log.back().id());
    response->set_dropped_id(audit_log.front().id() - 1);
  }
  for (auto entry = audit_log.rbegin(); entry != audit_log.rend(); ++entry) {
    if (entry->id() <= request.after_id()) break;
    // Two a page; PD's has 1,000.
    if (response->entries_size() == 2) break;
    if (request.limit() > 0 && response->entries_size() == static_cast<int>(request.limit())) break;
    if (request.before_id() == 0 || entry->id() < request.before_id()) {
      *response->add_entries() = *entry;
    }
  }
}

absl::Status FakeSteering::Start(const v1::StartOperatorRequest& request, v1::Operator* answer) {
  started.push_back(request.region_id());
  if (!refusals.empty()) {
    absl::Status refusal = refusals.front();
    refusals.pop_front();
    return refusal;
  }
  if (running_.contains(request.region_id())) {
    return absl::AlreadyExistsError("another person's operator is under way");
  }
  for (const pdpb::Region& region : cluster_->regions()) {
    if (region.region().id() != request.region_id()) continue;
    Running running;
    running.op.set_id(next_id_++);
    running.op.set_desc("steered");
    running.op.set_priority("high");
    running.op.set_region_id(request.region_id());
    running.op.set_status(pdpb::RUNNING);
    running.fails = std::exchange(fail_next_, "");
    Plan(request, region, running);
    *answer = running.op;
    if (!running.op.steps().empty()) running_[request.region_id()] = std::move(running);
    return absl::OkStatus();
  }
  return absl::NotFoundError("no such region");
}

void FakeSteering::Plan(const v1::StartOperatorRequest& request, const pdpb::Region& region,
                        Running& running) {
  const uint64_t id = request.region_id();
  const auto plan = [&](std::vector<std::string> steps, std::function<void()> effect) {
    for (std::string& step : steps) running.op.add_steps(std::move(step));
    running.effect = std::move(effect);
  };
  if (request.has_transfer_leader()) {
    const uint64_t to = request.transfer_leader().to_store();
    if (region.leader().store_id() == to) return;
    plan({"transfer the leader"}, [=, this] { cluster_->TransferLeader(id, to); });
  } else if (request.has_add_peer()) {
    const uint64_t to = request.add_peer().store();
    if (IsOn(region, to)) return;
    plan({"add a learner", "promote it"}, [=, this] { cluster_->MovePeer(id, 0, to); });
  } else if (request.has_remove_peer()) {
    const uint64_t from = request.remove_peer().store();
    if (!IsOn(region, from)) return;
    plan({"remove the replica"}, [=, this] { cluster_->MovePeer(id, from, 0); });
  } else if (request.has_move_peer()) {
    const uint64_t from = request.move_peer().from_store();
    const uint64_t to = request.move_peer().to_store();
    plan({"add a learner", "promote it, demote the other", "remove the other"},
         [=, this] { cluster_->MovePeer(id, from, to); });
  } else if (request.has_merge()) {
    plan({"merge"}, [=, this] { cluster_->Merge(id); });
  } else if (region.leader().store_id() == 1) {
    plan({"transfer the leader"}, [=, this] { cluster_->TransferLeader(id, 2); });
  }
}

void FakeSteering::Advance(Running& running) {
  v1::Operator& op = running.op;
  op.set_steps_done(op.steps_done() + 1);
  if (!running.fails.empty()) {
    op.set_status(pdpb::TIMEOUT);
    op.set_end_reason(running.fails);
  } else if (static_cast<int>(op.steps_done()) == op.steps_size()) {
    op.set_status(pdpb::SUCCESS);
    running.effect();
    if (op.steps(0) != "merge") {
      for (const pdpb::Region& region : cluster_->regions()) {
        if (region.region().id() == op.region_id()) *op.mutable_result() = region;
      }
    }
    if (after_success) after_success();
  }
}

void FakeSteering::Look(const v1::GetOperatorsRequest& request,
                        v1::GetOperatorsResponse* response) {
  if (before_look) before_look();
  response->set_leadership_term(term_);
  for (auto it = running_.begin(); it != running_.end();) {
    Advance(it->second);
    if (it->second.op.status() == pdpb::RUNNING) {
      ++it;
    } else {
      ended_.push_back(it->second.op);
      it = running_.erase(it);
    }
  }
  const auto is_meant = [&](const v1::Operator& op) {
    return (request.region_id() == 0 || request.region_id() == op.region_id()) &&
           (request.operator_id() == 0 || request.operator_id() == op.id());
  };
  for (const auto& [region, running] : running_) {
    if (is_meant(running.op)) *response->add_running() = running.op;
  }
  for (auto op = ended_.rbegin(); op != ended_.rend(); ++op) {
    if (response->ended_size() >= static_cast<int>(request.history())) break;
    if (is_meant(*op)) *response->add_ended() = *op;
  }
}

v1::StoreDetail FakeSteering::Detail(const metapb::Store& store) const {
  v1::StoreDetail detail;
  *detail.mutable_store() = store;
  if (const auto it = settings.find(store.id()); it != settings.end()) {
    *detail.mutable_settings() = it->second;
    for (const auto& [name, value] : std::map<std::string, std::string>(
             it->second.labels().begin(), it->second.labels().end())) {
      metapb::StoreLabel* const label = detail.mutable_store()->add_labels();
      label->set_key(name);
      label->set_value(value);
    }
  }
  const auto state = store_states.find(store.id());
  detail.set_state(state == store_states.end() ? "up" : state->second);
  if (const auto it = silent_ms.find(store.id()); it != silent_ms.end()) {
    detail.set_silent_ms(it->second);
  }
  for (const pdpb::Region& region : cluster_->regions()) {
    if (IsOn(region, store.id())) detail.set_peers(detail.peers() + 1);
    if (region.leader().store_id() == store.id()) detail.set_leaders(detail.leaders() + 1);
  }
  if (const auto left = replicas_left.find(store.id()); left != replicas_left.end()) {
    detail.set_peers(left->second);
  }
  return detail;
}

absl::Status FakeSteering::CallStores(std::string_view method, const Message& request,
                                      Message* response) {
  const std::vector<metapb::Store> stores = cluster_->stores();
  const auto find = [&stores](uint64_t id) {
    return std::find_if(stores.begin(), stores.end(),
                        [id](const metapb::Store& store) { return store.id() == id; });
  };
  if (method == "GetStores") {
    if (before_look) before_look();
    const uint64_t id = To<v1::GetStoresRequest>(request).store_id();
    if (id != 0 && find(id) == stores.end()) return absl::NotFoundError("no such store");
    if (id == 0) *To<v1::GetStoresResponse>(response)->mutable_health() = health;
    // A store that is being removed loses a replica each time somebody looks.
    if (const auto left = replicas_left.find(id); left != replicas_left.end()) {
      if (left->second > 0) --left->second;
      if (left->second == 0) store_states[id] = "tombstone";
    }
    for (const metapb::Store& store : stores) {
      if (id == 0 || id == store.id()) {
        *To<v1::GetStoresResponse>(response)->add_stores() = Detail(store);
      }
    }
    return absl::OkStatus();
  }
  if (method == "UpdateStore") {
    const auto& asked = To<v1::UpdateStoreRequest>(request);
    if (find(asked.store_id()) == stores.end()) return absl::NotFoundError("no such store");
    v1::StoreSettings& now = settings[asked.store_id()];
    if (asked.has_leader_weight()) now.set_leader_weight(asked.leader_weight());
    if (asked.has_region_weight()) now.set_region_weight(asked.region_weight());
    if (asked.has_cordoned()) now.set_cordoned(asked.cordoned());
    for (const auto& [name, value] : asked.labels()) (*now.mutable_labels())[name] = value;
    for (const std::string& name : asked.reset_labels()) now.mutable_labels()->erase(name);
    *To<v1::UpdateStoreResponse>(response)->mutable_store() = Detail(*find(asked.store_id()));
    return absl::OkStatus();
  }
  const auto& asked = To<v1::RemoveStoreRequest>(request);
  replicas_left.erase(asked.store_id());
  store_states[asked.store_id()] = asked.cancel() ? "up" : "removing";
  const uint64_t peers = Detail(*find(asked.store_id())).peers();
  if (!asked.cancel()) replicas_left[asked.store_id()] = peers;
  To<v1::RemoveStoreResponse>(response)->set_peers(peers);
  return absl::OkStatus();
}

void FakeSteering::Sizes(v1::GetRegionSizesResponse* response) const {
  const auto entries = cluster_->entries();
  for (const pdpb::Region& region : cluster_->regions()) {
    if (unheard.contains(region.region().id())) continue;
    v1::RegionSize* const size = response->add_regions();
    size->set_region_id(region.region().id());
    size->set_wanted_voters(wanted_voters);
    const KeyRange bounds = *cluster_->codec().ToRequestBounds(
        {region.region().start_key(), region.region().end_key()});
    for (const auto& [key, entry] : entries) {
      if (!bounds.Contains(key)) continue;
      size->set_approximate_keys(size->approximate_keys() + 1);
      size->set_approximate_bytes(size->approximate_bytes() + key.size() + entry.value.size());
    }
  }
}

absl::Status FakeSteering::SetOptions(const v1::SetOptionsRequest& request,
                                      v1::SetOptionsResponse* response) {
  std::map<std::string, std::string> values(request.values().begin(), request.values().end());
  for (const std::string& name : request.reset()) {
    if (options.contains(name)) values[name] = options[name].default_value();
  }
  for (const auto& [name, value] : values) {
    if (!options.contains(name)) return absl::NotFoundError("there is no option " + name);
    if (value == "none") return absl::InvalidArgumentError(name + " is a number");
  }
  for (const auto& [name, value] : values) {
    if (options[name].value() == value) continue;
    options[name].set_value(value);
    *response->add_changed() = options[name];
  }
  return absl::OkStatus();
}

absl::Status FakeSteering::CallSettings(std::string_view method, const Message& request,
                                        Message* response) {
  if (method == "GetSchedulers") {
    for (const auto& [name, scheduler] : schedulers) {
      *To<v1::GetSchedulersResponse>(response)->add_schedulers() = scheduler;
    }
  } else if (method == "SetScheduler") {
    const auto& asked = To<v1::SetSchedulerRequest>(request);
    v1::Scheduler& scheduler = schedulers[asked.name()];
    const int64_t pause_ms = static_cast<int64_t>(asked.pause_seconds()) * 1000;
    // One that is off stays so when the pause is over.
    scheduler.set_enabled(asked.resume() || (scheduler.enabled() && pause_ms > 0));
    scheduler.set_pause_left_ms(pause_ms);
    scheduler.set_paused_until_ms(pause_ms > 0 ? wall_ms + pause_ms : 0);
    *To<v1::SetSchedulerResponse>(response)->mutable_scheduler() = scheduler;
  } else if (method == "GetPlacementRules") {
    for (const auto& [name, rule] : rules) {
      *To<v1::GetPlacementRulesResponse>(response)->add_rules() = rule;
    }
  } else if (method == "SetPlacementRule") {
    const v1::PlacementRule& rule = To<v1::SetPlacementRuleRequest>(request).rule();
    rules[{rule.group(), rule.id()}] = rule;
  } else if (method == "DeletePlacementRule") {
    const auto& asked = To<v1::DeletePlacementRuleRequest>(request);
    if (asked.group() == "pd") return absl::NotFoundError("nobody has set that placement rule");
    rules.erase({asked.group(), asked.id()});
  } else if (method == "GetOptions") {
    for (const auto& [name, option] : options) {
      *To<v1::GetOptionsResponse>(response)->add_options() = option;
    }
  } else if (method == "SetOptions") {
    return SetOptions(To<v1::SetOptionsRequest>(request), To<v1::SetOptionsResponse>(response));
  } else {
    return absl::UnimplementedError(std::string(method));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::client::testing
