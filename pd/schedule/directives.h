// The configuration of scheduling, as one value: options, placement rules, keyspaces on rings, and
// what is paused. Immutable; a change puts a new value on the board.
#ifndef FLOTILLA_PD_SCHEDULE_DIRECTIVES_H_
#define FLOTILLA_PD_SCHEDULE_DIRECTIVES_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/btree_map.h"
#include "common/base/mutex.h"
#include "pd/keyspace/hash_ring.h"
#include "pd/schedule/placement/placement_rules.h"
#include "pd/schedule/schedule_config.h"

namespace flotilla::pd {

// The state of a scheduler or checker that an administrator has changed.
struct SchedulerSwitch {
  bool enabled = true;
  // By the wall clock; 0: not paused.
  int64_t paused_until_ms = 0;

  bool IsOn(int64_t wall_ms) const { return enabled && wall_ms >= paused_until_ms; }
};

struct Directives {
  explicit Directives(ScheduleConfig schedule = {}, const RuleList& more_rules = {},
                      const RuleGroups& groups = {})
      : config(std::move(schedule)), rules([&] {
          RuleList all = {DefaultRule(config.replica)};
          all.insert(all.end(), more_rules.begin(), more_rules.end());
          return PlacementRules(all, groups);
        }()) {}

  // Schedulers and checkers without an entry have their defaults.
  SchedulerSwitch SwitchOf(std::string_view name, bool is_usually_on) const {
    const auto it = switches.find(std::string(name));
    return it == switches.end() ? SchedulerSwitch{is_usually_on, 0} : it->second;
  }

  // There can be no keys between these region boundaries.
  bool IsUnused(const std::string& start, const std::string& end) const {
    auto it = unused.upper_bound(start);
    if (it == unused.begin() || end.empty()) return false;
    return end <= (--it)->second;
  }

  // A region label denies balance and merges where the region has keys.
  bool IsStill(const std::string& start, const std::string& end) const {
    auto it = end.empty() ? still.end() : still.lower_bound(end);
    if (it == still.begin()) return false;
    --it;
    return it->second.empty() || it->second > start;
  }

  ScheduleConfig config;
  PlacementRules rules;
  // Maps the start of each range of deleted keyspaces to its end.
  absl::btree_map<std::string, std::string> unused;
  // The same for ranges in which a label denies balance and merges. They do not overlap.
  absl::btree_map<std::string, std::string> still;
  absl::btree_map<std::string, SchedulerSwitch> switches;
  absl::btree_map<KeyspaceId, HashRing> rings;
};

// Thread-safe.
class DirectiveBoard {
 public:
  explicit DirectiveBoard(const ScheduleConfig& config)
      : present_(std::make_shared<const Directives>(config)) {}

  std::shared_ptr<const Directives> Get() const {
    MutexLock lock(mutex_);
    return present_;
  }
  void Put(std::shared_ptr<const Directives> directives) {
    MutexLock lock(mutex_);
    present_ = std::move(directives);
  }

 private:
  mutable Mutex mutex_;
  std::shared_ptr<const Directives> present_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_DIRECTIVES_H_
