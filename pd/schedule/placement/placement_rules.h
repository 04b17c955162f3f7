// Which replicas the regions of each range of keys shall have: the rules that operators set, those
// that keyspaces bring along, and the default one, resolved once for all ranges.
//
// Pure; never changed once made.
#ifndef FLOTILLA_PD_SCHEDULE_PLACEMENT_PLACEMENT_RULES_H_
#define FLOTILLA_PD_SCHEDULE_PLACEMENT_PLACEMENT_RULES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "common/base/ids.h"
#include "flotilla/steering.pb.h"
#include "pd/schedule/schedule_config.h"

namespace flotilla::pd {

using PlacementRule = steering::v1::PlacementRule;
using RuleList = std::vector<PlacementRule>;

// The settings of a group of rules.
struct RuleGroup {
  int32_t index = 0;
  // Where one of its rules holds, it hides the rules of groups with a lower index.
  bool overrides = false;

  bool operator==(const RuleGroup&) const = default;
};
// By their ids; without those that have the defaults.
using RuleGroups = absl::btree_map<std::string, RuleGroup>;

// The group of the default rule: a rule of this group that overrides takes its place.
inline constexpr char kDefaultRuleGroup[] = "pd";
inline constexpr char kDefaultRuleId[] = "default";
inline constexpr size_t kMaxPlacementRules = 10'000;

// `schedule.max-replicas` voters anywhere, spread over `schedule.location-labels`.
PlacementRule DefaultRule(const ReplicaConfig& config);
// Makes the rule that overrides `usual` for a keyspace with its own number of replicas.
PlacementRule KeyspaceRule(const PlacementRule& usual, KeyspaceId keyspace, uint32_t replicas);
// The same rule for the keyspace's transactional keys, which are another range.
PlacementRule KeyspaceTxnRule(const PlacementRule& usual, KeyspaceId keyspace, uint32_t replicas);

// InvalidArgument: it is empty or too long.
absl::Status CheckRuleGroupId(const std::string& id);
// InvalidArgument: the rule is invalid.
absl::Status CheckRule(const PlacementRule& rule);

class PlacementRules {
 public:
  // If several rules have the same group and id, the last one counts.
  explicit PlacementRules(const RuleList& rules, RuleGroups groups = {});

  // In the order in which they are looked at.
  const RuleList& all() const { return all_; }
  const RuleGroups& groups() const { return groups_; }
  RuleGroup GroupOf(const std::string& id) const;
  // Returns the rules that apply at `key`, without overridden ones.
  const RuleList& At(const std::string& key) const;
  // Every range by its start.
  const absl::btree_map<std::string, RuleList>& ranges() const { return ranges_; }
  // Where other rules begin to hold: regions begin there.
  const absl::btree_set<std::string>& borders() const { return borders_; }

  // InvalidArgument: somewhere the rules together want no voter, or too much.
  absl::Status Check() const;

 private:
  // Without the rules that another one, or its group, overrides. `rules` are in order.
  RuleList Effective(const std::vector<const PlacementRule*>& rules) const;

  RuleGroups groups_;
  RuleList all_;
  absl::btree_map<std::string, RuleList> ranges_;
  absl::btree_set<std::string> borders_;
};

// Voters, leader included, that the rules want together.
uint32_t VotersOf(const RuleList& rules);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PLACEMENT_PLACEMENT_RULES_H_
