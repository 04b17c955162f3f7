// Placement rules, in the reference PD's form.
#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/json_writer.h"
#include "common/base/status_macros.h"
#include "pd/http/forms.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"
#include "pd/http/region_checks.h"
#include "pd/schedule/placement/placement_rules.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

using steering::v1::LabelConstraint;

constexpr std::string_view kRoles[] = {"voter", "leader", "follower", "learner"};
constexpr std::string_view kOps[] = {"in", "notIn", "exists", "notExists"};

// The reference PD sets version and create_timestamp itself, whatever a client writes back.
constexpr char kRuleFields[] =
    "group_id id index override start_key end_key role is_witness count label_constraints "
    "location_labels isolation_level version create_timestamp";

// Both enumerations count from 0 in the order of their names.
template <typename Enum, size_t count>
absl::StatusOr<Enum> ParseWord(const std::string_view (&words)[count], const std::string& field,
                               const std::string& word) {
  const auto* const found = std::find(std::begin(words), std::end(words), word);
  if (found != std::end(words)) return static_cast<Enum>(found - std::begin(words));
  const std::string known = absl::StrJoin(words, ", ", absl::StreamFormatter());
  return absl::InvalidArgumentError(
      absl::StrCat("field \"", field, "\" is \"", word, "\", should be one of ", known));
}

void WriteStrings(const char* name, const google::protobuf::RepeatedPtrField<std::string>& strings,
                  JsonWriter& json) {
  if (strings.empty()) return;
  json.Key(name).BeginArray();
  for (const std::string& one : strings) json.String(one);
  json.EndArray();
}

absl::Status ParseConstraints(const JsonBody& body, PlacementRule& rule) {
  ASSIGN_OR_RETURN(const std::vector<Json> constraints, body.List("label_constraints"));
  for (const Json& value : constraints) {
    ASSIGN_OR_RETURN(const JsonBody constraint, JsonBody::From(value, "key op values"));
    LabelConstraint* const parsed = rule.add_constraints();
    ASSIGN_OR_RETURN(*parsed->mutable_key(), constraint.String("key"));
    ASSIGN_OR_RETURN(const std::string op, constraint.String("op"));
    ASSIGN_OR_RETURN(const auto kind, ParseWord<LabelConstraint::Op>(kOps, "op", op));
    parsed->set_op(kind);
    ASSIGN_OR_RETURN(const std::vector<std::string> values, constraint.Strings("values"));
    parsed->mutable_values()->Assign(values.begin(), values.end());
  }
  return absl::OkStatus();
}

absl::Status ParsePlace(const JsonBody& body, PlacementRule& rule) {
  ASSIGN_OR_RETURN(const std::string start, body.String("start_key", ""));
  ASSIGN_OR_RETURN(const std::string end, body.String("end_key", ""));
  ASSIGN_OR_RETURN(const KeyRange range, ParseHexRange(start, end));
  rule.set_start_key(range.start);
  rule.set_end_key(range.end);
  ASSIGN_OR_RETURN(const std::vector<std::string> labels, body.Strings("location_labels"));
  rule.mutable_location_labels()->Assign(labels.begin(), labels.end());
  ASSIGN_OR_RETURN(*rule.mutable_isolation_level(), body.String("isolation_level", ""));
  return ParseConstraints(body, rule);
}

void WriteRule(const PlacementRule& rule, JsonWriter& json) {
  json.BeginObject().Key("group_id").String(rule.group()).Key("id").String(rule.id());
  if (rule.index() != 0) json.Key("index").Signed(rule.index());
  if (rule.override()) json.Key("override").Bool(true);
  json.Key("start_key").String(LowerHexKey(rule.start_key()));
  json.Key("end_key").String(LowerHexKey(rule.end_key()));
  json.Key("role").String(kRoles[rule.role()]);
  json.Key("is_witness").Bool(false).Key("count").Number(rule.count());
  if (!rule.constraints().empty()) {
    json.Key("label_constraints").BeginArray();
    for (const LabelConstraint& constraint : rule.constraints()) {
      json.BeginObject().Key("key").String(constraint.key());
      json.Key("op").String(kOps[constraint.op()]);
      WriteStrings("values", constraint.values(), json);
      json.EndObject();
    }
    json.EndArray();
  }
  WriteStrings("location_labels", rule.location_labels(), json);
  if (!rule.isolation_level().empty()) {
    json.Key("isolation_level").String(rule.isolation_level());
  }
  json.EndObject();
}

// InvalidArgument, naming the field: it is missing, of another type, or has a value that Flotilla
// does not support. Whether the rule makes sense is not checked.
absl::StatusOr<PlacementRule> ParseRule(const JsonBody& body) {
  PlacementRule rule;
  ASSIGN_OR_RETURN(*rule.mutable_group(), body.String("group_id"));
  ASSIGN_OR_RETURN(*rule.mutable_id(), body.String("id"));
  ASSIGN_OR_RETURN(const uint64_t index, body.Id("index", 0));
  ASSIGN_OR_RETURN(const uint64_t count, body.Id("count"));
  if (index > INT32_MAX || count > INT32_MAX) {
    return absl::InvalidArgumentError("fields \"index\" and \"count\" are too large");
  }
  rule.set_index(static_cast<int32_t>(index));
  rule.set_count(static_cast<uint32_t>(count));
  ASSIGN_OR_RETURN(const bool overrides, body.Bool("override", false));
  rule.set_override(overrides);
  ASSIGN_OR_RETURN(const bool is_witness, body.Bool("is_witness", false));
  if (is_witness) return absl::InvalidArgumentError("there are no witnesses: is_witness is true");
  ASSIGN_OR_RETURN(const std::string role, body.String("role"));
  ASSIGN_OR_RETURN(const auto kind, ParseWord<PlacementRule::Role>(kRoles, "role", role));
  rule.set_role(kind);
  RETURN_IF_ERROR(ParsePlace(body, rule));
  return rule;
}

RuleList AllRules(const PageCall& call) { return call.state->directives.Get()->rules.all(); }

http::Response Rules(const RuleList& rules) { return AnswerAll(rules, WriteRule); }

Page EveryRule(const PageCall& call) { return Rules(AllRules(call)); }

RuleList RulesOfGroup(const PageCall& call, const std::string& group) {
  RuleList rules = AllRules(call);
  std::erase_if(rules, [&group](const PlacementRule& rule) { return rule.group() != group; });
  return rules;
}

Page GroupRules(const PageCall& call) {
  return Rules(RulesOfGroup(call, call.request.captures.at(0)));
}

Page RegionRules(const PageCall& call) {
  const RegionPtr region = call.state->cluster.GetRegion(RegionId(IdIn(call.request)));
  if (region == nullptr) {
    return Say(404, absl::StrCat("region ", call.request.captures.at(0), " not found"));
  }
  return Rules(call.state->directives.Get()->rules.At(region->start()));
}

Page KeyRules(const PageCall& call) {
  ASSIGN_OR_RETURN(const std::string key, ParseHexKey(call.request.captures.at(0)));
  return Rules(call.state->directives.Get()->rules.At(key));
}

Page OneRule(const PageCall& call) {
  for (const PlacementRule& rule : RulesOfGroup(call, call.request.captures.at(0))) {
    if (rule.id() != call.request.captures.at(1)) continue;
    JsonWriter json;
    WriteRule(rule, json);
    return Answer(json);
  }
  return http::Response{.status = 404, .body = "null"};
}

RuleGroups AllGroups(const PageCall& call) {
  const auto directives = call.state->directives.Get();
  RuleGroups groups = directives->rules.groups();
  for (const PlacementRule& rule : directives->rules.all()) groups.try_emplace(rule.group());
  return groups;
}

void WriteGroup(const RuleGroups::value_type& group, JsonWriter& json) {
  json.BeginObject().Key("id").String(group.first);
  if (group.second.index != 0) json.Key("index").Signed(group.second.index);
  if (group.second.overrides) json.Key("override").Bool(true);
  json.EndObject();
}

Page Groups(const PageCall& call) { return AnswerAll(AllGroups(call), WriteGroup); }

Page OneGroup(const PageCall& call) {
  const RuleGroups groups = AllGroups(call);
  const auto group = groups.find(call.request.captures.at(0));
  if (group == groups.end()) return http::Response{.status = 404, .body = "null"};
  JsonWriter json;
  WriteGroup(*group, json);
  return Answer(json);
}

void WriteBundle(const PlacementRules& rules, const std::string& id, JsonWriter& json) {
  const RuleGroup group = rules.GroupOf(id);
  json.BeginObject().Key("group_id").String(id).Key("group_index").Signed(group.index);
  json.Key("group_override").Bool(group.overrides).Key("rules").BeginArray();
  for (const PlacementRule& rule : rules.all()) {
    if (rule.group() == id) WriteRule(rule, json);
  }
  json.EndArray().EndObject();
}

Page Bundles(const PageCall& call) {
  JsonWriter json;
  json.BeginArray();
  const auto directives = call.state->directives.Get();
  for (const auto& [id, group] : AllGroups(call)) WriteBundle(directives->rules, id, json);
  json.EndArray();
  return Answer(json);
}

Page OneBundle(const PageCall& call) {
  JsonWriter json;
  WriteBundle(call.state->directives.Get()->rules, call.request.captures.at(0), json);
  return Answer(json);
}

// ---- Changes -----------------------------------------------------------------------------------

// As in the reference PD. TiDB then refuses the policy, instead of promising a place for the data.
absl::Status CheckHasStore(const PageCall& call, const PlacementRule& rule) {
  const std::vector<StoreInfo> stores = call.state->cluster.Stores();
  const auto can_hold = [&rule](const StoreInfo& store) {
    return store.meta.state() == metapb::Up && Matches(store, rule);
  };
  if (rule.constraints().empty() || std::ranges::any_of(stores, can_hold)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("rule '", rule.id(), "' from rule group '", rule.group(),
                   "' can not match any store; `flotilla store list` shows the stores' labels"));
}

absl::Status Set(const PageCall& call, const PlacementRule& rule) {
  steering::v1::SetPlacementRuleRequest request;
  *request.mutable_rule() = rule;
  return call.Ask(call.admin.policies, &PolicyApi::SetPlacementRule, std::move(request)).status();
}

absl::Status Delete(const PageCall& call, const std::string& group, const std::string& id) {
  steering::v1::DeletePlacementRuleRequest request;
  request.set_group(group);
  request.set_id(id);
  return call.Ask(call.admin.policies, &PolicyApi::DeletePlacementRule, std::move(request))
      .status();
}

Page SetRule(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, kRuleFields));
  ASSIGN_OR_RETURN(const PlacementRule rule, ParseRule(body));
  RETURN_IF_ERROR(CheckHasStore(call, rule));
  return Outcome(Set(call, rule), "Update rule successfully.");
}

Page DeleteRule(const PageCall& call) {
  const std::string& group = call.request.captures.at(0);
  absl::Status status = Delete(call, group, call.request.captures.at(1));
  // TiDB deletes a rule of this group for every dropped table, and logs an error if it was absent.
  if (group == "tiflash" && absl::IsNotFound(status)) status = absl::OkStatus();
  return Outcome(status, "Delete rule successfully.");
}

// [{"action": "add" or "del", ... the rule}]: one after the other, up to the first error.
Page ChangeRules(const PageCall& call) {
  ASSIGN_OR_RETURN(const Json list, ParseJson(call.request.body));
  if (!list.is_array()) {
    return absl::InvalidArgumentError("the body should be a list of rules");
  }
  std::vector<PlacementRule> added;
  absl::btree_set<std::pair<std::string, std::string>> deleted;
  const std::string fields = absl::StrCat(kRuleFields, " action delete_by_id_prefix");
  // All are read before the first is changed. Of two actions on one rule, the later one counts.
  for (const Json& value : list) {
    ASSIGN_OR_RETURN(const JsonBody body, JsonBody::From(value, fields));
    ASSIGN_OR_RETURN(const std::string action, body.String("action", "add"));
    ASSIGN_OR_RETURN(const bool by_prefix, body.Bool("delete_by_id_prefix", false));
    if (action == "add") {
      ASSIGN_OR_RETURN(PlacementRule rule, ParseRule(body));
      RETURN_IF_ERROR(CheckHasStore(call, rule));
      deleted.erase(std::pair(rule.group(), rule.id()));
      added.push_back(std::move(rule));
      continue;
    }
    if (action != "del") return absl::InvalidArgumentError("action should be add or del");
    ASSIGN_OR_RETURN(const std::string group, body.String("group_id"));
    ASSIGN_OR_RETURN(const std::string id, body.String("id"));
    const auto is_meant = [&](const PlacementRule& rule) {
      return rule.group() == group && (by_prefix ? rule.id().starts_with(id) : rule.id() == id);
    };
    std::erase_if(added, is_meant);
    for (const PlacementRule& rule : AllRules(call)) {
      if (is_meant(rule)) deleted.emplace(group, rule.id());
    }
  }
  for (const PlacementRule& rule : added) RETURN_IF_ERROR(Set(call, rule));
  for (const auto& [group, id] : deleted) RETURN_IF_ERROR(Delete(call, group, id));
  return Say(200, "Batch operations successfully.");
}

// Bundles have the fields of a group with the prefix "group_".
absl::Status ParseGroup(const JsonBody& body, const std::string& prefix,
                        meta::v1::RuleGroup& group) {
  ASSIGN_OR_RETURN(*group.mutable_id(), body.String(prefix + "id"));
  ASSIGN_OR_RETURN(const uint64_t index, body.Id(prefix + "index", 0));
  if (index > INT32_MAX) {
    return absl::InvalidArgumentError(absl::StrCat("field \"", prefix, "index\" is too large"));
  }
  group.set_index(static_cast<int32_t>(index));
  ASSIGN_OR_RETURN(const bool overrides, body.Bool(prefix + "override", false));
  group.set_override(overrides);
  return absl::OkStatus();
}

Page SetGroup(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "id index override"));
  meta::v1::SetRuleBundlesRequest request;
  RETURN_IF_ERROR(ParseGroup(body, "", *request.mutable_change()->add_bundles()->mutable_group()));
  return Outcome(call.Ask(call.admin.policies, &PolicyApi::SetRuleBundles, request).status(),
                 "Update rule group successfully.");
}

// [{"group_id", "group_index", "group_override", "rules"}]: replaces these groups together.
Page SetBundles(const PageCall& call) {
  ASSIGN_OR_RETURN(const bool is_partial, SwitchIn(call.request, "partial"));
  if (!is_partial) {
    return absl::InvalidArgumentError(
        "replacing all rule groups at once is not supported: add partial=true");
  }
  ASSIGN_OR_RETURN(const Json list, ParseJson(call.request.body));
  if (!list.is_array()) {
    return absl::InvalidArgumentError("the body should be a list of bundles");
  }
  // Of two bundles of one group, the later one counts.
  absl::btree_map<std::string, meta::v1::SetRuleBundles::Bundle> bundles;
  for (const Json& value : list) {
    ASSIGN_OR_RETURN(const JsonBody body,
                     JsonBody::From(value, "group_id group_index group_override rules"));
    meta::v1::SetRuleBundles::Bundle bundle;
    RETURN_IF_ERROR(ParseGroup(body, "group_", *bundle.mutable_group()));
    bundle.set_replaces_rules(true);
    ASSIGN_OR_RETURN(const std::vector<Json> rules, body.List("rules"));
    for (const Json& rule : rules) {
      ASSIGN_OR_RETURN(const JsonBody fields, JsonBody::From(rule, kRuleFields));
      ASSIGN_OR_RETURN(*bundle.add_rules(), ParseRule(fields));
      RETURN_IF_ERROR(CheckHasStore(call, *bundle.rules().rbegin()));
    }
    bundles[bundle.group().id()] = bundle;
  }
  meta::v1::SetRuleBundlesRequest request;
  for (const auto& [id, bundle] : bundles) *request.mutable_change()->add_bundles() = bundle;
  return Outcome(call.Ask(call.admin.policies, &PolicyApi::SetRuleBundles, request).status(),
                 "Update rules and groups successfully.");
}

constexpr LeaderRoute kRuleRoutes[] = {
    {"GET", "/config/rules", &EveryRule},
    {"POST", "/config/rules/batch", &ChangeRules},
    {"GET", "/config/rules/group/{group}", &GroupRules},
    {"GET", "/config/rules/region/{id:0-9}", &RegionRules},
    {"GET", "/config/rules/key/{hex...:0-9a-fA-F}", &KeyRules},
    {"POST", "/config/rule", &SetRule},
    {"GET", "/config/rule/{group}/{id}", &OneRule},
    {"DELETE", "/config/rule/{group}/{id}", &DeleteRule},
    {"GET", "/config/rule_groups", &Groups},
    {"GET", "/config/rule_group/{group}", &OneGroup},
    {"POST", "/config/rule_group", &SetGroup},
    {"GET", "/config/placement-rule", &Bundles},
    {"POST", "/config/placement-rule", &SetBundles, "partial"},
    {"GET", "/config/placement-rule/{group}", &OneBundle},
};

}  // namespace

std::span<const LeaderRoute> RuleRoutes() { return kRuleRoutes; }

}  // namespace flotilla::pd
