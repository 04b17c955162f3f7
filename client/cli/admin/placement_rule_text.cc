#include "client/cli/admin/placement_rule_text.h"

#include <spdlog/fmt/fmt.h>

#include <array>
#include <limits>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "client/toolkit/byte_text.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using steering::v1::LabelConstraint;
using steering::v1::PlacementRule;

constexpr std::array<std::pair<std::string_view, PlacementRule::Role>, 4> kRoles = {{
    {"voter", PlacementRule::VOTER},
    {"leader", PlacementRule::LEADER},
    {"follower", PlacementRule::FOLLOWER},
    {"learner", PlacementRule::LEARNER},
}};

// Without the spaces around it.
std::string_view Bare(std::string_view text) {
  return FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text)));
}

// Reads one member of a rule.
absl::Status ReadMember(const std::string& name, const Json& value, PlacementRule& rule) {
  using Limits = std::numeric_limits<int32_t>;
  if (name == "group") {
    ASSIGN_OR_RETURN(*rule.mutable_group(), toolkit::StringIn(name, value));
  } else if (name == "id") {
    ASSIGN_OR_RETURN(*rule.mutable_id(), toolkit::StringIn(name, value));
  } else if (name == "index") {
    ASSIGN_OR_RETURN(const int64_t index,
                     toolkit::IntegerIn(name, value, Limits::min(), Limits::max()));
    rule.set_index(static_cast<int32_t>(index));
  } else if (name == "override") {
    ASSIGN_OR_RETURN(const bool hides, toolkit::BooleanIn(name, value));
    rule.set_override(hides);
  } else if (name == "start_region_key_hex" || name == "end_region_key_hex") {
    ASSIGN_OR_RETURN(const std::string digits, toolkit::StringIn(name, value));
    std::string* const key =
        name.starts_with("start") ? rule.mutable_start_key() : rule.mutable_end_key();
    ASSIGN_OR_RETURN(*key, toolkit::FromText(digits, toolkit::ByteForm::kHex));
  } else if (name == "role") {
    ASSIGN_OR_RETURN(const std::string text, toolkit::StringIn(name, value));
    ASSIGN_OR_RETURN(const PlacementRule::Role role, RoleOf(text));
    rule.set_role(role);
  } else if (name == "count") {
    ASSIGN_OR_RETURN(const int64_t count,
                     toolkit::IntegerIn(name, value, 1, std::numeric_limits<uint32_t>::max()));
    rule.set_count(static_cast<uint32_t>(count));
  } else if (name == "constraints") {
    ASSIGN_OR_RETURN(const std::vector<std::string> texts, toolkit::StringsIn(name, value));
    for (const std::string& text : texts) {
      ASSIGN_OR_RETURN(*rule.add_constraints(), ParseConstraint(text));
    }
  } else if (name == "location_labels") {
    ASSIGN_OR_RETURN(const std::vector<std::string> labels, toolkit::StringsIn(name, value));
    for (const std::string& label : labels) rule.add_location_labels(label);
  } else if (name == "isolation_level") {
    ASSIGN_OR_RETURN(*rule.mutable_isolation_level(), toolkit::StringIn(name, value));
  } else {
    return absl::InvalidArgumentError(fmt::format("a placement rule has no member \"{}\"", name));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<PlacementRule::Role> RoleOf(std::string_view name) {
  for (const auto& [known, role] : kRoles) {
    if (known == name) return role;
  }
  return absl::InvalidArgumentError(
      fmt::format("there is no role '{}'; there are voter, leader, follower and learner", name));
}

std::string_view NameOf(PlacementRule::Role role) {
  for (const auto& [name, known] : kRoles) {
    if (known == role) return name;
  }
  return "unknown";
}

absl::StatusOr<LabelConstraint> ParseConstraint(std::string_view text) {
  LabelConstraint constraint;
  const size_t sign = text.find('=');
  const bool has_values = sign != text.npos;
  std::string_view name = Bare(text.substr(0, sign));
  const bool is_not = has_values ? name.ends_with('!') : name.starts_with('!');
  if (is_not && has_values) name.remove_suffix(1);
  if (is_not && !has_values) name.remove_prefix(1);
  constraint.set_key(std::string(Bare(name)));
  // zone:a is meant as zone=a, and zone==a too.
  bool is_valid = !constraint.key().empty() && (has_values || name.find(':') == name.npos);
  if (has_values) {
    constraint.set_op(is_not ? LabelConstraint::NOT_IN : LabelConstraint::IN);
    std::istringstream values{std::string(text.substr(sign + 1))};
    for (std::string value; std::getline(values, value, ',');) {
      constraint.add_values(std::string(Bare(value)));
      is_valid = is_valid && !constraint.values().rbegin()->empty() && !value.starts_with('=');
    }
    is_valid = is_valid && !constraint.values().empty();
  } else {
    constraint.set_op(is_not ? LabelConstraint::NOT_EXISTS : LabelConstraint::EXISTS);
  }
  if (is_valid) return constraint;
  return absl::InvalidArgumentError(fmt::format(
      "'{}' is not a constraint; use LABEL=A,B or LABEL!=A,B or LABEL or !LABEL", text));
}

std::string ConstraintText(const LabelConstraint& constraint) {
  const std::string values = absl::StrJoin(constraint.values(), ",");
  switch (constraint.op()) {
    case LabelConstraint::IN:
      return constraint.key() + "=" + values;
    case LabelConstraint::NOT_IN:
      return constraint.key() + "!=" + values;
    case LabelConstraint::NOT_EXISTS:
      return "!" + constraint.key();
    default:
      return constraint.key();
  }
}

Json RuleToJson(const PlacementRule& rule) {
  Json constraints = Json::array();
  for (const LabelConstraint& one : rule.constraints()) constraints.push_back(ConstraintText(one));
  return {{"group", rule.group()},
          {"id", rule.id()},
          {"index", rule.index()},
          {"override", rule.override()},
          {"start_region_key_hex", toolkit::ToText(rule.start_key(), toolkit::ByteForm::kHex)},
          {"end_region_key_hex", toolkit::ToText(rule.end_key(), toolkit::ByteForm::kHex)},
          {"role", NameOf(rule.role())},
          {"count", rule.count()},
          {"constraints", std::move(constraints)},
          {"location_labels", rule.location_labels()},
          {"isolation_level", rule.isolation_level()}};
}

absl::StatusOr<PlacementRule> RuleFromJson(const Json& json) {
  RETURN_IF_ERROR(toolkit::CheckObject(json));
  PlacementRule rule;
  rule.set_group(kOwnGroup);
  rule.set_count(1);
  for (const auto& [name, value] : json.items()) RETURN_IF_ERROR(ReadMember(name, value, rule));
  if (rule.id().empty()) return absl::InvalidArgumentError("a placement rule needs an \"id\"");
  return rule;
}

absl::StatusOr<std::vector<PlacementRule>> ParseRules(std::string_view text) {
  ASSIGN_OR_RETURN(Json json, toolkit::ParseJson(text));
  if (json.contains("rules")) {
    RETURN_IF_ERROR(toolkit::CheckObject(json));
    if (json.size() > 1 || !json["rules"].is_array()) {
      return absl::InvalidArgumentError(
          "\"rules\" must be a list of placement rules, and the only JSON member");
    }
    json = Json(std::move(json["rules"]));
  }
  if (!json.is_array()) json = Json::array({std::move(json)});
  std::vector<PlacementRule> rules;
  std::set<std::pair<std::string, std::string>> names;
  for (const Json& one : json) {
    absl::StatusOr<PlacementRule> rule = RuleFromJson(one);
    if (!rule.ok()) {
      return absl::InvalidArgumentError(
          fmt::format("rule {}: {}", rules.size() + 1, FromAbsl(rule.status().message())));
    }
    if (!names.emplace(rule->group(), rule->id()).second) {
      return absl::InvalidArgumentError(fmt::format("rule {}: {}/{} is given twice",
                                                    rules.size() + 1, rule->group(), rule->id()));
    }
    rules.push_back(*std::move(rule));
  }
  if (rules.empty()) return absl::InvalidArgumentError("there is no placement rule in it");
  return rules;
}

}  // namespace flotilla::cli
