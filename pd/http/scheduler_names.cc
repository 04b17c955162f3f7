#include "pd/http/scheduler_names.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr char kSuffix[] = "-scheduler";

struct Names {
  std::string_view ours;
  std::string_view theirs;
};

// Those that differ in more than the suffix.
constexpr Names kSchedulers[] = {{"hot-region", "balance-hot-region-scheduler"},
                                 {"evict-leader", "evict-slow-store-scheduler"}};

constexpr Names kCheckers[] = {{"merge-checker", "merge"},       {"split-checker", "split"},
                               {"joint-checker", "joint-state"}, {"replica-checker", "replica"},
                               {"replica-checker", "rule"},      {"replica-checker", "learner"}};

constexpr std::string_view kAllKeys = R"("ranges":[{"start-key":"","end-key":""}])";

constexpr std::string_view kHotRegionConfig = R"({"min-hot-byte-rate":1048576,
"min-hot-key-rate":1000,"min-hot-query-rate":10,"max-zombie-rounds":3,"max-peer-number":1000,
"byte-rate-rank-step-ratio":0.05,"key-rate-rank-step-ratio":0.05,
"query-rate-rank-step-ratio":0.05,"count-rank-step-ratio":0.01,"great-dec-ratio":0.95,
"minor-dec-ratio":0.99,"src-tolerance-ratio":1.05,"dst-tolerance-ratio":1.05,
"write-leader-priorities":["key","byte"],"write-peer-priorities":["byte","key"],
"read-priorities":["byte","key"],"strict-picking-store":"true","enable-for-tiflash":"true",
"rank-formula-version":"v2","split-thresholds":0.2,"history-sample-duration":"5m0s",
"history-sample-interval":"30s"})";

std::vector<StoreId> EvictedStores(const PageCall& call) {
  std::vector<StoreId> evicted;
  for (const StoreInfo& store : call.state->cluster.Stores()) {
    if (!store.IsTombstone() && store.settings.leader_weight == 0) evicted.push_back(store.id());
  }
  return evicted;
}

absl::Status SetLeaderWeight(const PageCall& call, StoreId store, double weight) {
  steering::v1::UpdateStoreRequest request;
  request.set_store_id(store.value());
  request.set_leader_weight(weight);
  return call.Ask(call.admin.stores, &StoreSteeringApi::UpdateStore, std::move(request)).status();
}

}  // namespace

std::string TheirName(const std::string& name) {
  for (const Names& names : kSchedulers) {
    if (name == names.ours) return std::string(names.theirs);
  }
  return name.ends_with(kSuffix) ? name : name + kSuffix;
}

std::string OurName(const std::string& name) {
  for (const Names& names : kSchedulers) {
    if (name == names.theirs) return std::string(names.ours);
  }
  return std::string(absl::StripSuffix(name, kSuffix));
}

std::string CheckerNamed(std::string_view name) {
  for (const Names& names : kCheckers) {
    if (name == names.theirs || name == names.ours) return std::string(names.ours);
  }
  return "";
}

std::vector<SchedulerState> SchedulersOf(const PageCall& call) {
  const std::shared_ptr<const Directives> directives = call.state->directives.Get();
  const int64_t now_ms = call.admin.on.clock->WallMillis();
  std::vector<SchedulerState> schedulers;
  for (const Scheduler& one : AllSchedulers()) {
    const SchedulerSwitch position = directives->SwitchOf(one.name, one.is_usual);
    if (!position.enabled && !one.is_usual) continue;
    SchedulerState& state = schedulers.emplace_back();
    state.name = TheirName(std::string(one.name));
    state.status = !position.enabled ? "disabled" : position.IsOn(now_ms) ? "normal" : "paused";
    state.diagnosis = call.state->coordinator->log().Get(one.name).diagnosis;
  }
  if (!EvictedStores(call).empty()) {
    schedulers.push_back({kEvictLeaderScheduler, "normal", "stores have a leader weight of 0"});
  }
  return schedulers;
}

absl::Status SwitchScheduler(const PageCall& call, const std::string& name,
                             std::optional<uint64_t> pause_seconds) {
  steering::v1::SetSchedulerRequest request;
  request.set_name(name);
  if (pause_seconds.has_value()) {
    request.set_pause_seconds(*pause_seconds);
  } else {
    request.set_resume(true);
  }
  return call.Ask(call.admin.policies, &PolicyApi::SetScheduler, std::move(request)).status();
}

absl::Status EvictLeadersOf(const PageCall& call, StoreId store) {
  return SetLeaderWeight(call, store, 0);
}

absl::Status StopEvictingLeaders(const PageCall& call, std::string_view name) {
  name.remove_prefix(std::string_view(kEvictLeaderScheduler).size());
  std::vector<StoreId> evicted = EvictedStores(call);
  if (!name.empty()) {
    std::erase_if(evicted,
                  [&](StoreId store) { return ToAbsl(name) != absl::StrCat("-", store.value()); });
  }
  if (evicted.empty()) return absl::NotFoundError("scheduler not found");
  for (const StoreId store : evicted) RETURN_IF_ERROR(SetLeaderWeight(call, store, 1));
  return absl::OkStatus();
}

http::Response DescribeScheduler(const PageCall& call, const std::string& name) {
  if (name == kEvictLeaderScheduler) {
    JsonWriter json;
    json.BeginObject().Key("store-id-ranges").BeginObject();
    for (const StoreId store : EvictedStores(call)) {
      json.Key(absl::StrCat(store.value())).BeginArray().BeginObject();
      json.Key("start-key").String("").Key("end-key").String("").EndObject().EndArray();
    }
    json.EndObject().EndObject();
    return Answer(json);
  }
  const std::string ours = OurName(name);
  const auto all = AllSchedulers();
  const bool is_known = std::any_of(all.begin(), all.end(),
                                    [&ours](const Scheduler& one) { return one.name == ours; });
  if (!is_known) return NotFoundPage();
  if (ours == "hot-region") return {.body = std::string(kHotRegionConfig)};
  JsonWriter json;
  json.BeginObject().Json(kAllKeys);
  json.Key("batch").Number(call.state->directives.Get()->config.limits.leader).EndObject();
  return Answer(json);
}

}  // namespace flotilla::pd
