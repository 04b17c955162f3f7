// Placement rules as JSON, as text, and from both.
#ifndef FLOTILLA_CLIENT_CLI_ADMIN_PLACEMENT_RULE_TEXT_H_
#define FLOTILLA_CLIENT_CLI_ADMIN_PLACEMENT_RULE_TEXT_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/toolkit/json.h"
#include "flotilla/steering.pb.h"

namespace flotilla::cli {

using toolkit::Json;

// A rule that is given no group belongs to this one.
inline constexpr char kOwnGroup[] = "user";

// "voter", "leader", "follower" or "learner".
absl::StatusOr<steering::v1::PlacementRule::Role> RoleOf(std::string_view name);
std::string_view NameOf(steering::v1::PlacementRule::Role role);

// "zone=a,b" (one of these), "disk!=hdd" (none of these), "ssd" (any value), "!ssd" (no such
// label).
absl::StatusOr<steering::v1::LabelConstraint> ParseConstraint(std::string_view text);
std::string ConstraintText(const steering::v1::LabelConstraint& constraint);

// Keys of regions are hexadecimal digits there.
Json RuleToJson(const steering::v1::PlacementRule& rule);
// What RuleToJson writes; what is left out has the value of a new rule: one voter anywhere.
// InvalidArgument names the member that is wrong or not known.
absl::StatusOr<steering::v1::PlacementRule> RuleFromJson(const Json& json);
// One rule, a list of them, or {"rules":[...]} as `placement rule list --json` writes it.
absl::StatusOr<std::vector<steering::v1::PlacementRule>> ParseRules(std::string_view text);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_ADMIN_PLACEMENT_RULE_TEXT_H_
