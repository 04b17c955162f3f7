// Labels of regions by ranges of keys, in the reference PD's form. Each keyspace has one with its
// id; others are set by tools, and "schedule=deny" keeps regions where they are.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"
#include "pd/http/forms.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"
#include "pd/http/region_checks.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

using steering::v1::RegionLabel;
using steering::v1::RegionLabelRule;

constexpr char kKeyspaceRules[] = "keyspaces/";
constexpr char kRuleType[] = "key-range";
// As Go writes times of Unix.
constexpr char kTimeFormat[] = "%a %b %e %H:%M:%S UTC %Y";
constexpr int kMaxRanges = 1000;

RegionLabelRule RuleOf(const keyspacepb::KeyspaceMeta& keyspace) {
  RegionLabelRule rule;
  rule.set_id(absl::StrCat(kKeyspaceRules, keyspace.id()));
  rule.add_labels()->set_key("id");
  rule.mutable_labels(0)->set_value(absl::StrCat(keyspace.id()));
  const std::vector<std::string> borders = KeyspaceBoundaries(KeyspaceId(keyspace.id()));
  for (size_t i = 0; i + 1 < borders.size(); i += 2) {
    auto* const range = rule.add_ranges();
    range->set_start_key(borders[i]);
    range->set_end_key(borders[i + 1]);
  }
  return rule;
}

// With the labels that hold now.
std::vector<RegionLabelRule> RulesInForce(const PageCall& call) {
  std::vector<RegionLabelRule> rules;
  for (const keyspacepb::KeyspaceMeta& keyspace : MustRead(call.admin.reader().Keyspaces(0, 0))) {
    rules.push_back(RuleOf(keyspace));
  }
  const int64_t now_ms = call.admin.on.clock->WallMillis();
  for (RegionLabelRule& rule : MustRead(call.admin.reader().RegionLabels())) {
    auto* const labels = rule.mutable_labels();
    labels->erase(std::remove_if(labels->begin(), labels->end(),
                                 [now_ms](const RegionLabel& label) {
                                   return label.expires_at_ms() != 0 &&
                                          label.expires_at_ms() <= now_ms;
                                 }),
                  labels->end());
    if (!labels->empty()) rules.push_back(std::move(rule));
  }
  return rules;
}

void WriteLabel(const RegionLabel& label, JsonWriter& json) {
  json.BeginObject().Key("key").String(label.key()).Key("value").String(label.value());
  if (!label.ttl().empty()) {
    json.Key("ttl").String(label.ttl()).Key("start_at");
    json.String(
        absl::FormatTime(kTimeFormat, absl::FromUnixMillis(label.since_ms()), absl::UTCTimeZone()));
  }
  json.EndObject();
}

void WriteLabelRule(const RegionLabelRule& rule, JsonWriter& json) {
  json.BeginObject().Key("id").String(rule.id()).Key("index").Signed(rule.index());
  json.Key("labels").BeginArray();
  for (const RegionLabel& label : rule.labels()) WriteLabel(label, json);
  json.EndArray().Key("rule_type").String(kRuleType).Key("data").BeginArray();
  for (const RegionLabelRule::Range& range : rule.ranges()) {
    json.BeginObject().Key("start_key").String(LowerHexKey(range.start_key()));
    json.Key("end_key").String(LowerHexKey(range.end_key())).EndObject();
  }
  json.EndArray().EndObject();
}

Page AllLabelRules(const PageCall& call) { return AnswerAll(RulesInForce(call), WriteLabelRule); }

// The body is a list of ids. Those without a rule are left out: TiDB asks for a table and all its
// partitions at once, and would take an error to mean that none of them has a rule.
Page SomeLabelRules(const PageCall& call) {
  ASSIGN_OR_RETURN(const Json ids, ParseJson(call.request.body));
  const auto is_string = [](const Json& id) { return id.is_string(); };
  if (!(ids.is_array() || ids.is_null()) || !std::all_of(ids.begin(), ids.end(), is_string)) {
    return Say(400, "the body should be a list of ids");
  }
  const std::vector<RegionLabelRule> rules = RulesInForce(call);
  JsonWriter json;
  json.BeginArray();
  for (const Json& id : ids) {
    const auto it = std::find_if(rules.begin(), rules.end(), [&id](const RegionLabelRule& rule) {
      return rule.id() == id.get_ref<const std::string&>();
    });
    if (it != rules.end()) WriteLabelRule(*it, json);
  }
  json.EndArray();
  return Answer(json);
}

Page OneLabelRule(const PageCall& call) {
  for (const RegionLabelRule& rule : RulesInForce(call)) {
    if (rule.id() != call.request.captures.at(0)) continue;
    JsonWriter json;
    WriteLabelRule(rule, json);
    return Answer(json);
  }
  return http::Response{.status = 404, .body = "null"};
}

// ---- Of a region -------------------------------------------------------------------------------

std::vector<RegionLabel> LabelsOf(const PageCall& call, const RegionInfo& region) {
  std::vector<RegionLabel> labels;
  for (const RegionLabelRule& rule : RulesInForce(call)) {
    const bool holds = std::any_of(rule.ranges().begin(), rule.ranges().end(),
                                   [&region](const RegionLabelRule::Range& range) {
                                     return KeyRange{range.start_key(), range.end_key()}.Overlaps(
                                         {region.start(), region.end()});
                                   });
    if (holds) labels.insert(labels.end(), rule.labels().begin(), rule.labels().end());
  }
  return labels;
}

Page RegionLabels(const PageCall& call) {
  const RegionPtr region = call.state->cluster.GetRegion(RegionId(IdIn(call.request)));
  if (region == nullptr) return http::Response{.status = 404, .body = "null"};
  return AnswerAll(LabelsOf(call, *region), WriteLabel);
}

Page ValueOfRegionLabel(const PageCall& call) {
  const RegionPtr region = call.state->cluster.GetRegion(RegionId(IdIn(call.request)));
  if (region == nullptr) return http::Response{.status = 404, .body = "null"};
  for (const RegionLabel& label : LabelsOf(call, *region)) {
    if (label.key() == call.request.captures.at(1)) return Say(200, label.value());
  }
  return Say(200, "");
}

// ---- Changes -----------------------------------------------------------------------------------

absl::StatusOr<RegionLabel> ParseLabel(const Json& value, int64_t now_ms) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::From(value, "key value ttl start_at"));
  RegionLabel label;
  ASSIGN_OR_RETURN(*label.mutable_key(), body.String("key"));
  ASSIGN_OR_RETURN(*label.mutable_value(), body.String("value"));
  if (label.key().empty() || label.value().empty()) {
    return absl::InvalidArgumentError("key and value of a region label should not be empty");
  }
  ASSIGN_OR_RETURN(*label.mutable_ttl(), body.String("ttl", ""));
  if (label.ttl().empty()) return label;
  ASSIGN_OR_RETURN(const std::chrono::nanoseconds ttl, config::ParseDuration(label.ttl()));
  // Tools write back what they have read.
  ASSIGN_OR_RETURN(const std::string start_at, body.String("start_at", ""));
  absl::Time start = absl::FromUnixMillis(now_ms);
  std::string error;
  if (!start_at.empty() && !absl::ParseTime(kTimeFormat, start_at, &start, &error)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "start_at \"", start_at, "\" should be like \"Mon Jan  2 15:04:05 UTC 2006\""));
  }
  label.set_since_ms(absl::ToUnixMillis(start));
  label.set_expires_at_ms(label.since_ms() + env::Millis(ttl));
  if (label.expires_at_ms() > now_ms) return label;
  return absl::InvalidArgumentError("the TTL of a region label has expired");
}

absl::StatusOr<RegionLabelRule> ParseLabelRule(const Json& value, int64_t now_ms) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::From(value, "id index labels rule_type data"));
  RegionLabelRule rule;
  ASSIGN_OR_RETURN(*rule.mutable_id(), body.String("id"));
  if (rule.id().empty() || rule.id().size() > 1000 || absl::StartsWith(rule.id(), kKeyspaceRules)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the id of a rule should have 1 to 1000 bytes and not begin with ", kKeyspaceRules));
  }
  ASSIGN_OR_RETURN(const std::string type, body.String("rule_type"));
  if (type != kRuleType) {
    return absl::InvalidArgumentError(absl::StrCat("invalid rule type: ", type));
  }
  ASSIGN_OR_RETURN(const uint64_t index, body.Id("index", 0));
  if (index > INT64_MAX) return absl::InvalidArgumentError("field \"index\" is above 2^63 - 1");
  rule.set_index(static_cast<int64_t>(index));
  ASSIGN_OR_RETURN(const std::vector<Json> labels, body.List("labels"));
  for (const Json& label : labels) {
    ASSIGN_OR_RETURN(*rule.add_labels(), ParseLabel(label, now_ms));
  }
  ASSIGN_OR_RETURN(const std::vector<Json> data, body.List("data"));
  for (const Json& one : data) {
    ASSIGN_OR_RETURN(const JsonBody ends, JsonBody::From(one, "start_key end_key"));
    ASSIGN_OR_RETURN(const std::string start, ends.String("start_key"));
    ASSIGN_OR_RETURN(const std::string end, ends.String("end_key"));
    ASSIGN_OR_RETURN(const KeyRange range, ParseHexRange(start, end));
    rule.add_ranges()->set_start_key(range.start);
    rule.mutable_ranges()->rbegin()->set_end_key(range.end);
  }
  if (!rule.labels().empty() && !rule.ranges().empty() && rule.ranges_size() <= kMaxRanges) {
    return rule;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("a rule should have labels, and 1 to ", kMaxRanges, " ranges"));
}

absl::Status ChangeLabels(const PageCall& call, const std::vector<Json>& rules,
                          const std::vector<std::string>& deleted) {
  steering::v1::SetRegionLabelsRequest request;
  request.mutable_deleted()->Assign(deleted.begin(), deleted.end());
  for (const Json& rule : rules) {
    ASSIGN_OR_RETURN(*request.add_rules(), ParseLabelRule(rule, call.admin.on.clock->WallMillis()));
  }
  return call.Ask(call.admin.policies, &PolicyApi::SetRegionLabels, std::move(request)).status();
}

Page SetLabelRule(const PageCall& call) {
  const absl::StatusOr<Json> rule = ParseJson(call.request.body);
  return Outcome(rule.ok() ? ChangeLabels(call, std::vector<Json>(1, *rule), {}) : rule.status(),
                 "Update region label rule successfully.");
}

// {"sets": [RULE ...], "deletes": [ID ...]}
Page PatchLabelRules(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "sets deletes"));
  ASSIGN_OR_RETURN(const std::vector<Json> rules, body.List("sets"));
  ASSIGN_OR_RETURN(const std::vector<std::string> deleted, body.Strings("deletes"));
  return Outcome(ChangeLabels(call, rules, deleted), "Update region label rules successfully.");
}

Page DeleteLabelRule(const PageCall& call) {
  const std::string& id = call.request.captures.at(0);
  const std::vector<RegionLabelRule> rules = MustRead(call.admin.reader().RegionLabels());
  if (std::none_of(rules.begin(), rules.end(),
                   [&id](const RegionLabelRule& rule) { return rule.id() == id; })) {
    return Say(404, absl::StrCat("region label rule ", id, " not found"));
  }
  return Outcome(ChangeLabels(call, {}, {id}), "Delete rule successfully.");
}

constexpr LeaderRoute kLabelRoutes[] = {
    {"GET", "/config/region-label/rules", &AllLabelRules},
    {"PATCH", "/config/region-label/rules", &PatchLabelRules},
    {"GET", "/config/region-label/rules/ids", &SomeLabelRules},
    {"POST", "/config/region-label/rule", &SetLabelRule},
    {"GET", "/config/region-label/rule/{id+}", &OneLabelRule},
    {"DELETE", "/config/region-label/rule/{id+}", &DeleteLabelRule},
    {"GET", "/region/id/{id:0-9}/labels", &RegionLabels},
    {"GET", "/region/id/{id:0-9}/label/{key+}", &ValueOfRegionLabel},
};

}  // namespace

std::span<const LeaderRoute> LabelRoutes() { return kLabelRoutes; }

}  // namespace flotilla::pd
