#include "pd/http/config_form.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/config/option_set.h"
#include "common/config/value.h"
#include "pd/etcd/meta_storage_api.h"
#include "pd/http/forms.h"

namespace flotilla::pd {

const std::string_view kPdServerConfig = R"({"use-region-storage":"true",
"max-gap-reset-ts":"24h0m0s","key-type":"table","runtime-services":"","metric-storage":"",
"dashboard-address":"none","flow-round-by-digit":3,"min-resolved-ts-persistence-interval":"5s",
"server-memory-limit":0,"server-memory-limit-gc-trigger":0.7,"enable-gogc-tuner":"false",
"gc-tuner-threshold":0.6,"block-safe-point-v1":"false"})";

const std::string_view kReplicationModeConfig = R"({"replication-mode":"majority",
"dr-auto-sync":{"label-key":"","primary":"","dr":"","primary-replicas":0,"dr-replicas":0,
"wait-store-timeout":"1m0s","wait-recover-timeout":"0s","pause-region-split":"false"}})";

namespace {

// Without its braces. Flotilla's scheduling has no options for these.
constexpr std::string_view kFixedSchedule = R"("max-snapshot-count":64,
"max-pending-peer-count":64,"switch-witness-interval":"1h0m0s","enable-one-way-merge":"false",
"enable-cross-table-merge":"true","max-store-preparing-time":"48h0m0s",
"leader-schedule-policy":"count","witness-schedule-limit":4,"hot-region-schedule-limit":4,
"hot-region-cache-hits-threshold":3,"tolerant-size-ratio":0,"low-space-ratio":0.8,
"high-space-ratio":0.7,"region-score-formula-version":"v2","scheduler-max-waiting-operator":5,
"enable-remove-down-replica":"true","enable-replace-offline-replica":"true",
"enable-make-up-replica":"true","enable-remove-extra-replica":"true",
"enable-location-replacement":"true","enable-debug-metrics":"false",
"enable-joint-consensus":"true","enable-tikv-split-region":"true",
"enable-heartbeat-breakdown-metrics":"true","enable-heartbeat-concurrent-runner":"true",
"hot-regions-write-interval":"10m0s","hot-regions-reserved-days":0,
"max-movable-hot-peer-size":512,"enable-diagnostic":"true","enable-witness":"false",
"slow-store-evicting-affected-store-ratio-threshold":0.3,"store-limit-version":"v1",
"patrol-region-worker-count":1)";

constexpr std::string_view kFixedServer = R"("force-new-cluster":false,
"enable-grpc-gateway":false,"initial-cluster-state":"new","initial-cluster-token":"pd-cluster",
"lease":3,"max-concurrent-tso-proxy-streamings":5000,
"tso-proxy-recv-from-client-timeout":"1h0m0s","tso-save-interval":"3s",
"tso-update-physical-interval":"50ms","enable-local-tso":false,"labels":{},
"quota-backend-bytes":"8GiB","auto-compaction-mode":"periodic",
"auto-compaction-retention-v2":"1h","enable-prevote":true,"max-request-bytes":157286400,
"label-property":{},"dashboard":{"tidb-cacert-path":"",
"tidb-cert-path":"","tidb-key-path":"","public-path-prefix":"","internal-proxy":false,
"enable-telemetry":false,"enable-experimental":false,"disable-custom-prom-addr":false},
"keyspace":{"pre-alloc":null,"wait-region-split":true,"wait-region-split-timeout":"30s",
"check-region-split-interval":"50ms"},"micro-service":{"enable-scheduling-fallback":"true"})";

constexpr std::string_view kFixedLog = R"("format":"text","disable-timestamp":false,
"development":false,"disable-caller":false,"disable-stacktrace":false,
"disable-error-verbose":true,"sampling":null,"error-output-path":"")";

constexpr std::string_view kFixedSecurity = R"("cert-allowed-cn":null,"SSLCABytes":null,
"SSLCertBytes":null,"SSLKEYBytes":null,"redact-info-log":false,
"encryption":{"data-encryption-method":"plaintext","data-key-rotation-period":"168h0m0s",
"master-key":{"type":"plaintext","key-id":"","region":"","endpoint":"","path":""}})";

void WriteMemberOptions(const MemberOptions& options, JsonWriter& json) {
  json.Key("join").String(options.join);
  json.Key("tick-interval").String(config::FormatDuration(options.tick));
  json.Key("election-interval").String(config::FormatDuration(options.election_timeout));
  const auto level = spdlog::level::to_string_view(base::Logger()->level());
  json.Key("log").BeginObject().Key("level").String({level.data(), level.size()});
  const base::LogOptions log;
  json.Key("file").BeginObject().Key("filename").String(options.log_file);
  json.Key("max-size").Number(log.max_file_bytes / kMiB).Key("max-days").Number(0);
  json.Key("max-backups").Number(log.max_files).EndObject().Json(kFixedLog).EndObject();
  json.Key("security").BeginObject().Key("cacert-path").String(options.ca);
  json.Key("cert-path").String(options.cert).Key("key-path").String(options.key);
  json.Json(kFixedSecurity).EndObject();
}

// Under the reference PD's names. A limit of 0 turns the scheduling off.
void WriteReferenceSchedule(const PageCall& call, const ScheduleConfig& config, JsonWriter& json) {
  const OperatorLimits& limits = config.limits;
  json.Key("max-merge-region-size").Number(config.merge.max_bytes / kMiB);
  json.Key("max-merge-region-keys").Number(config.merge.max_keys);
  json.Key("split-merge-interval");
  json.String(DurationText(
      std::chrono::duration_cast<std::chrono::seconds>(config.merge.interval).count()));
  json.Key("patrol-region-interval").String(config::FormatDuration(config.tick_interval));
  json.Key("leader-schedule-limit").Number(config.balance_leaders ? limits.leader : 0);
  json.Key("region-schedule-limit").Number(config.balance_regions ? limits.region : 0);
  json.Key("replica-schedule-limit").Number(limits.replica);
  json.Key("merge-schedule-limit").Number(config.merge.enabled ? limits.merge : 0);
  json.Key("store-limit").BeginObject();
  for (const StoreInfo& store : call.state->cluster.Stores()) {
    if (store.IsTombstone()) continue;
    json.Key(absl::StrCat(store.meta.id()));
    WriteStoreLimit(limits, store.id(), json);
  }
  json.EndObject().Key("schedulers-v2").BeginArray();
  const std::shared_ptr<const Directives> directives = call.state->directives.Get();
  for (const std::string_view type :
       {"balance-region", "balance-leader", "hot-region", "evict-slow-store"}) {
    const std::string_view ours = type == "evict-slow-store" ? "evict-leader" : type;
    json.BeginObject().Key("type").String(type).Key("args").Null();
    json.Key("disable")
        .Bool(!directives->SwitchOf(ours, true).enabled)
        .Key("args-payload")
        .String("")
        .EndObject();
  }
  json.EndArray();
}

struct Translation {
  std::string_view theirs;
  std::string_view ours;
  // Turned off by a limit of 0, and on by any other; empty: 0 is refused.
  std::string_view enabled;
  std::string_view unit;
};

constexpr Translation kTranslations[] = {
    {"leader-schedule-limit", "schedule.max-leader-operators", "schedule.balance-leaders", ""},
    {"region-schedule-limit", "schedule.max-region-operators", "schedule.balance-regions", ""},
    {"merge-schedule-limit", "schedule.max-merge-operators", "schedule.merge-regions", ""},
    {"replica-schedule-limit", "schedule.max-replica-operators", "", ""},
    {"max-merge-region-size", "schedule.merge-max-size", "", "MiB"},
    {"max-merge-region-keys", "schedule.merge-max-keys", "", ""},
    {"split-merge-interval", "schedule.merge-interval", "", ""},
};

// The value that the configuration has under this name, in whichever part; null: there is none.
const Json* FindOption(const Json& config, const std::string& name) {
  if (const auto it = config.find(name); it != config.end()) return &*it;
  for (const Json& part : config) {
    if (!part.is_object()) continue;
    if (const Json* found = FindOption(part, name)) return found;
  }
  return nullptr;
}

// What has one value here may be "set" to it: tools write back what they have read.
absl::Status CheckFixed(const PageCall& call, const std::string& name, const std::string& value) {
  JsonWriter json;
  WriteConfig(call, call.state->directives.Get()->config, json);
  ASSIGN_OR_RETURN(const Json config, ParseJson(json.text()));
  const Json* const present = FindOption(config, name);
  if (present == nullptr) {
    return absl::NotFoundError(absl::StrCat("config item ", name, " not found"));
  }
  const std::string text = TextOf(*present).value_or("");
  if (text == value) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("config item ", name, " cannot be changed here: it is always \"", text, "\""));
}

// False: it is none of ours. `names_all`: also of an option that the value leaves as it is.
bool Translate(const std::string& name, const std::string& value, bool names_all,
               google::protobuf::Map<std::string, std::string>& options,
               const steering::v1::GetOptionsResponse& known) {
  const auto* const found =
      std::find_if(std::begin(kTranslations), std::end(kTranslations),
                   [&name](const Translation& one) { return name == one.theirs; });
  if (found != std::end(kTranslations)) {
    const bool turns_off = !found->enabled.empty() && value == "0";
    if (!found->enabled.empty())
      options[std::string(found->enabled)] = turns_off ? "false" : "true";
    if (!turns_off || names_all) {
      options[std::string(found->ours)] = absl::StrCat(value, ToAbsl(found->unit));
    }
    return true;
  }
  const std::string ours = absl::StrCat("schedule.", name);
  const bool is_ours = std::any_of(known.options().begin(), known.options().end(),
                                   [&ours](const auto& option) { return option.name() == ours; });
  if (is_ours) options[ours] = value;
  return is_ours;
}

// `own` with another limit for `store`.
std::string WithOwnLimit(const std::vector<std::string>& own, uint64_t store, uint64_t limit) {
  std::vector<std::string> changed;
  const std::string prefix = absl::StrCat(store, "=");
  for (const std::string& text : own) {
    if (!absl::StartsWith(text, prefix)) changed.push_back(text);
  }
  changed.push_back(absl::StrCat(prefix, limit));
  return absl::StrJoin(changed, ",");
}

}  // namespace

void WriteStoreLimit(const OperatorLimits& limits, StoreId store, JsonWriter& json) {
  json.BeginObject().Key("add-peer");
  json.Number(StoreLimitOf(limits.own_store_adds, store, limits.store_adds));
  json.Key("remove-peer");
  json.Number(StoreLimitOf(limits.own_store_removals, store, limits.store_removals)).EndObject();
}

void WriteScheduleConfig(const PageCall& call, ScheduleConfig schedule, JsonWriter& json) {
  constexpr size_t kPrefix = std::string_view("schedule.").size();
  config::OptionSet options("flotilla-pd", "Scheduling.");
  AddScheduleOptions(options, schedule);
  json.BeginObject();
  for (const config::Option& option : options.options()) {
    if (!option.name.starts_with("schedule.")) continue;
    json.Key(option.name.substr(kPrefix)).Json(config::ToJson(option.kind, option.get()));
  }
  WriteReferenceSchedule(call, schedule, json);
  json.Json(kFixedSchedule).EndObject();
}

void WriteReplicationConfig(const ReplicaConfig& replica, JsonWriter& json) {
  json.BeginObject().Key("max-replicas").Number(replica.max_replicas);
  json.Key("location-labels").String(absl::StrJoin(replica.location_labels, ","));
  json.Key("strictly-match-label").String("false").Key("enable-placement-rules").String("true");
  json.Key("enable-placement-rules-cache").String("false");
  json.Key("isolation-level").String("").EndObject();
}

void WriteConfig(const PageCall& call, const ScheduleConfig& schedule, JsonWriter& json) {
  const Member& self = call.admin.on.members->self();
  const std::string url = absl::StrCat(call.admin.on.scheme, "://", self.address);
  std::string founders;
  for (const Member& member : call.admin.on.members->All()) {
    absl::StrAppend(&founders, founders.empty() ? "" : ",", member.name, "=", call.admin.on.scheme,
                    "://", member.address);
  }
  json.BeginObject();
  for (const char* name :
       {"client-urls", "peer-urls", "advertise-client-urls", "advertise-peer-urls"}) {
    json.Key(name).String(url);
  }
  json.Key("name").String(self.name).Key("data-dir").String(call.admin.on.data_dir);
  json.Key("initial-cluster").String(founders);
  json.Key("metric").BeginObject().Key("job").String(self.name).Key("address").String("");
  json.Key("interval").String("15s").EndObject();
  WriteMemberOptions(call.admin.on.options, json);
  json.Json(kFixedServer).Key("schedule");
  WriteScheduleConfig(call, schedule, json);
  json.Key("replication");
  WriteReplicationConfig(schedule.replica, json);
  json.Key("pd-server").Json(kPdServerConfig);
  json.Key("replication-mode").Json(kReplicationModeConfig);
  json.Key("controller").Json(kControllerConfig);
  json.Key("cluster-version").String(kProtocolVersion).EndObject();
}

absl::StatusOr<std::optional<uint64_t>> TtlOf(const PageCall& call) {
  if (http::FindParameter(call.request.query, "ttlSecond") == nullptr) return std::nullopt;
  const std::string text = Parameter(call.request, "ttlSecond");
  int64_t seconds = 0;
  if (!absl::SimpleAtoi(text, &seconds)) {
    return absl::InvalidArgumentError(absl::StrCat("ttlSecond \"", text, "\" is not a number"));
  }
  return static_cast<uint64_t>(std::max<int64_t>(seconds, 0));
}

absl::StatusOr<steering::v1::SetOptionsRequest> ToOptions(const PageCall& call,
                                                          const JsonBody& body,
                                                          std::optional<uint64_t> ttl_seconds) {
  ASSIGN_OR_RETURN(
      const steering::v1::GetOptionsResponse known,
      call.Ask(call.admin.policies, &PolicyApi::GetOptions, steering::v1::GetOptionsRequest()));
  steering::v1::SetOptionsRequest request;
  if (ttl_seconds.has_value()) request.set_ttl_seconds(*ttl_seconds);
  for (const auto& [full_name, value] : body.fields()) {
    const std::string name = full_name.substr(full_name.rfind('.') + 1);
    const std::optional<std::string> text = TextOf(value);
    if (!text.has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat("config item ", full_name, " should be a number or a string"));
    }
    const bool ends = ttl_seconds == 0;
    if (Translate(name, *text, ends, *request.mutable_values(), known)) continue;
    const absl::Status status = CheckFixed(call, name, *text);
    if (!ttl_seconds.has_value() || !absl::IsInvalidArgument(status)) RETURN_IF_ERROR(status);
  }
  return request;
}

absl::Status SetStoreLimit(const PageCall& call, uint64_t store, double rate,
                           std::string_view type) {
  if (!(rate > 0) || rate > 1'000'000) {
    return absl::InvalidArgumentError("rate should be larger than 0 and at most 1000000");
  }
  const auto limit = static_cast<uint64_t>(std::ceil(rate));
  const std::shared_ptr<const Directives> directives = call.state->directives.Get();
  const OperatorLimits& limits = directives->config.limits;
  steering::v1::SetOptionsRequest request;
  ASSIGN_OR_RETURN(const std::optional<uint64_t> ttl_seconds, TtlOf(call));
  if (ttl_seconds.has_value()) request.set_ttl_seconds(*ttl_seconds);
  const auto set = [&](const char* usual, const char* own, const std::vector<std::string>& owns) {
    if (store != 0) {
      (*request.mutable_values())[own] = WithOwnLimit(owns, store, limit);
    } else {
      (*request.mutable_values())[usual] = absl::StrCat(limit);
      (*request.mutable_values())[own] = "";
    }
  };
  if (type != "remove-peer") {
    set("schedule.store-add-limit", "schedule.own-store-add-limits", limits.own_store_adds);
  }
  if (type != "add-peer") {
    set("schedule.store-remove-limit", "schedule.own-store-remove-limits",
        limits.own_store_removals);
  }
  return call.Ask(call.admin.policies, &PolicyApi::SetOptions, std::move(request)).status();
}

}  // namespace flotilla::pd
