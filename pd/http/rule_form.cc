#include "pd/http/rule_form.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/status_macros.h"
#include "pd/http/forms.h"
#include "pd/http/region_checks.h"

namespace flotilla::pd {
namespace {

using steering::v1::LabelConstraint;

constexpr std::string_view kRoles[] = {"voter", "leader", "follower", "learner"};
constexpr std::string_view kOps[] = {"in", "notIn", "exists", "notExists"};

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
  ASSIGN_OR_RETURN(const std::vector<JsonValue> constraints, body.List("label_constraints"));
  for (const JsonValue& value : constraints) {
    ASSIGN_OR_RETURN(const JsonBody constraint, JsonBody::From(value));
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

}  // namespace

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

absl::StatusOr<PlacementRule> ParseRule(const JsonValue& value) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::From(value));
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

}  // namespace flotilla::pd
