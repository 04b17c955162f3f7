// Builds the leader's scheduling directives from this member's configuration and from the stored
// options, placement rules, keyspaces and pauses.
//
// Thread-safe.
#ifndef FLOTILLA_PD_LEADER_DIRECTIVE_SOURCE_H_
#define FLOTILLA_PD_LEADER_DIRECTIVE_SOURCE_H_

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "pd/cluster/cluster.h"
#include "pd/meta/meta_store.h"
#include "pd/schedule/directives.h"

namespace flotilla::pd {

// The options that are set permanently, as they are stored. Errors are the reader's.
absl::StatusOr<OptionTexts> ReadOptionTexts(const MetaReader& reader);

class DirectiveSource {
 public:
  // `config` is this member's configuration; all others must outlive the source.
  DirectiveSource(const ScheduleConfig& config, const MetaStore* store, const env::Clock* clock,
                  DirectiveBoard* board)
      : config_(config), store_(store), clock_(clock), board_(board) {}

  // Returns the values that apply where no option was set.
  const ScheduleConfig& config() const { return config_; }
  // All rules if users have set some: first the default one and those of keyspaces, which are valid
  // until users set others of the same names.
  RuleList AllRules(const ScheduleConfig& config, const RuleList& set) const;

  // Registers a keyspace, whose configuration may specify its layout. Call Refresh afterwards.
  // Returns the keys at which regions must be split for it.
  std::vector<std::string> AddKeyspace(const keyspacepb::KeyspaceMeta& keyspace);
  // A keyspace was deleted. Refresh comes afterwards. Returns where regions need not be cut any
  // more.
  std::vector<std::string> RemoveKeyspace(const keyspacepb::KeyspaceMeta& keyspace);
  // The ids of the registered keyspaces whose history is not what their id says.
  absl::btree_set<uint32_t> SwitchedKeyspaces() const;
  // Publishes the stored state to the board: at the start, and after each command that changes it.
  void Refresh();
  // Refreshes if a temporary option or label has ended since.
  void FollowTime();
  // Refreshes if the stores now differ in other labels for locations. These apply unless
  // `schedule.location-labels` is set.
  void FollowStores(const Cluster& cluster);

 private:
  // Adds the unexpired temporary options to `texts`, and notes when the first of them expires.
  void AddTemporary(OptionTexts& texts) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Ranges that labels keep out of balance and merges. REQUIRES: AddTemporary was called.
  void AddLabels(Directives& directives) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  RuleList RulesWith(const ScheduleConfig& config, const RuleList& set) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const ScheduleConfig config_;
  const MetaStore* const store_;
  const env::Clock* const clock_;
  DirectiveBoard* const board_;
  // Held while the state is read, so that what was read last is put on the board last.
  mutable Mutex mutex_;
  // When the first temporary option or label expires; the maximum if there is none.
  int64_t expires_at_ms_ ABSL_GUARDED_BY(mutex_) = std::numeric_limits<int64_t>::max();
  // The keyspaces that have a layout of their own.
  absl::btree_map<KeyspaceId, KeyspaceLayout> keyspaces_ ABSL_GUARDED_BY(mutex_);
  absl::btree_set<uint32_t> switched_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> locations_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_LEADER_DIRECTIVE_SOURCE_H_
