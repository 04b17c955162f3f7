#include "pd/leader/directive_source.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "common/base/history_keyspace.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

// The label by which tools of the reference PD keep regions where they are.
constexpr std::string_view kScheduleLabel = "schedule";
constexpr std::string_view kDeny = "deny";

// Options that do not fit this member's own are left out, one by one.
ScheduleConfig Effective(const ScheduleConfig& base, OptionTexts texts) {
  // The other options belong to the stores.
  absl::erase_if(texts, [](const auto& text) {
    return !text.first.starts_with("schedule.") && !text.first.starts_with("gc.");
  });
  if (absl::StatusOr<ScheduleConfig> all = WithOptions(base, texts); all.ok()) return *all;
  ScheduleConfig config = base;
  for (const auto& option : texts) {
    absl::StatusOr<ScheduleConfig> with_it = WithOptions(config, {option});
    if (with_it.ok()) {
      config = *std::move(with_it);
    } else {
      LOG_WARN("PD leader: ignored a stored option: {}", with_it.status().ToString());
    }
  }
  return config;
}

// Has it taken the place of the default rule, everywhere?
bool IsUsual(const PlacementRule& rule) {
  return rule.group() == kDefaultRuleGroup && rule.id() == kDefaultRuleId &&
         rule.role() == PlacementRule::VOTER && rule.start_key().empty() && rule.end_key().empty();
}

// Layouts were not always validated, so an invalid one is taken for the client's own settings.
KeyspaceLayout LayoutOrNone(const keyspacepb::KeyspaceMeta& keyspace) {
  return LayoutOf({keyspace.config().begin(), keyspace.config().end()}).value_or(KeyspaceLayout());
}

std::vector<std::string> BordersOf(const keyspacepb::KeyspaceMeta& keyspace,
                                   const KeyspaceLayout& layout) {
  const KeyspaceId id(keyspace.id());
  std::vector<std::string> borders = KeyspaceBoundaries(id);
  if (layout.arcs > 0) {
    const std::vector<std::string> arcs = HashRing{id, layout.arcs}.Borders();
    borders.insert(borders.end(), arcs.begin(), arcs.end());
  }
  return borders;
}

}  // namespace

absl::StatusOr<OptionTexts> ReadOptionTexts(const MetaReader& reader) {
  OptionTexts texts;
  ASSIGN_OR_RETURN(const std::vector<meta::v1::OptionValue> options, reader.Options());
  for (const meta::v1::OptionValue& option : options) texts[option.name()] = option.value();
  return texts;
}

std::vector<std::string> DirectiveSource::AddKeyspace(const keyspacepb::KeyspaceMeta& keyspace) {
  const KeyspaceLayout layout = LayoutOrNone(keyspace);
  MutexLock lock(mutex_);
  if (layout.arcs > 0 || layout.replicas > 0) keyspaces_[KeyspaceId(keyspace.id())] = layout;
  switched_.erase(keyspace.id());
  if (keyspace.config().contains(kHistoryEntry) != HasHistoryBit(keyspace.id())) {
    switched_.insert(keyspace.id());
  }
  return BordersOf(keyspace, layout);
}

absl::btree_set<uint32_t> DirectiveSource::SwitchedKeyspaces() const {
  MutexLock lock(mutex_);
  return switched_;
}

std::vector<std::string> DirectiveSource::RemoveKeyspace(const keyspacepb::KeyspaceMeta& keyspace) {
  std::vector<std::string> borders = BordersOf(keyspace, LayoutOrNone(keyspace));
  // A keyspace ends where the next one begins. The default one is not cut out.
  for (const uint32_t neighbour : {keyspace.id() - 1, keyspace.id() + 1}) {
    if (neighbour == 0 || !MustRead(store_->reader().Keyspace(neighbour)).has_value()) continue;
    for (const std::string& border : KeyspaceBoundaries(KeyspaceId(neighbour))) {
      std::erase(borders, border);
    }
  }
  MutexLock lock(mutex_);
  keyspaces_.erase(KeyspaceId(keyspace.id()));
  switched_.erase(keyspace.id());
  return borders;
}

RuleList DirectiveSource::AllRules(const ScheduleConfig& config, const RuleList& set) const {
  MutexLock lock(mutex_);
  return RulesWith(config, set);
}

RuleList DirectiveSource::RulesWith(const ScheduleConfig& config, const RuleList& set) const {
  RuleList rules = {DefaultRule(config.replica)};
  // A constraint on the stores of all keys also applies to these keyspaces.
  const auto it = std::find_if(set.begin(), set.end(), IsUsual);
  const PlacementRule usual = it == set.end() ? rules[0] : *it;
  for (const auto& [id, layout] : keyspaces_) {
    if (layout.replicas == 0) continue;
    rules.push_back(KeyspaceRule(usual, id, layout.replicas));
    // Keyspaces that are partitioned by hash hold only raw keys.
    if (layout.arcs == 0) rules.push_back(KeyspaceTxnRule(usual, id, layout.replicas));
  }
  rules.insert(rules.end(), set.begin(), set.end());
  return rules;
}

void DirectiveSource::AddTemporary(OptionTexts& texts) {
  const int64_t now_ms = clock_->WallMillis();
  expires_at_ms_ = std::numeric_limits<int64_t>::max();
  for (const meta::v1::OptionValue& option : MustRead(store_->reader().TemporaryOptions())) {
    if (option.expires_at_ms() <= now_ms) continue;
    texts[option.name()] = option.value();
    expires_at_ms_ = std::min(expires_at_ms_, option.expires_at_ms());
  }
}

void DirectiveSource::AddLabels(Directives& directives) {
  const int64_t now_ms = clock_->WallMillis();
  std::vector<std::pair<std::string, std::string>> ranges;
  for (const steering::v1::RegionLabelRule& rule : MustRead(store_->reader().RegionLabels())) {
    for (const steering::v1::RegionLabel& label : rule.labels()) {
      const bool is_over = label.expires_at_ms() != 0 && label.expires_at_ms() <= now_ms;
      if (label.key() != kScheduleLabel || label.value() != kDeny || is_over) continue;
      if (label.expires_at_ms() != 0) {
        expires_at_ms_ = std::min(expires_at_ms_, label.expires_at_ms());
      }
      for (const auto& range : rule.ranges()) {
        ranges.emplace_back(range.start_key(), range.end_key());
      }
    }
  }
  std::sort(ranges.begin(), ranges.end());
  auto last = directives.still.end();
  for (const auto& [start, end] : ranges) {
    if (last == directives.still.end() || (!last->second.empty() && last->second < start)) {
      last = directives.still.emplace(start, end).first;
    } else if (end.empty() || (!last->second.empty() && last->second < end)) {
      last->second = end;
    }
  }
}

void DirectiveSource::FollowTime() {
  {
    MutexLock lock(mutex_);
    if (clock_->WallMillis() < expires_at_ms_) return;
  }
  Refresh();
}

void DirectiveSource::FollowStores(const Cluster& cluster) {
  std::vector<std::string> locations;
  cluster.WithView([&locations](const ClusterView& view) {
    for (const char* const label : {"zone", "rack", "host"}) {
      std::string_view first;
      for (const auto& [id, store] : view.stores) {
        const std::string_view value = store.IsTombstone() ? "" : store.Label(label);
        if (first.empty()) first = value;
        if (value.empty() || value == first) continue;
        locations.emplace_back(label);
        break;
      }
    }
  });
  {
    MutexLock lock(mutex_);
    if (std::exchange(locations_, locations) == locations) return;
  }
  Refresh();
}

void DirectiveSource::Refresh() {
  const MetaReader reader = store_->reader();
  MutexLock lock(mutex_);
  OptionTexts texts = MustRead(ReadOptionTexts(reader));
  AddTemporary(texts);
  ScheduleConfig config = Effective(config_, std::move(texts));
  if (config.replica.location_labels.empty()) config.replica.location_labels = locations_;
  const RuleList rules = RulesWith(config, MustRead(reader.PlacementRules()));
  RuleGroups groups;
  for (const meta::v1::RuleGroup& group : MustRead(reader.RuleGroups())) {
    groups[group.id()] = {group.index(), group.override()};
  }
  auto directives = std::make_shared<Directives>(std::move(config), rules, groups);
  for (const auto& [id, layout] : keyspaces_) {
    if (layout.arcs > 0) directives->rings[id] = {id, layout.arcs};
  }
  AddLabels(*directives);
  for (const meta::v1::SchedulerSwitch& one : MustRead(reader.SchedulerSwitches())) {
    directives->switches[one.name()] = {one.enabled(), one.paused_until_ms()};
  }
  const keyspace::v1::DeletedKeyspaces gone = MustRead(reader.DeletedKeyspaces());
  for (const keyspace::v1::DeletedKeyspaces::Range& deleted : gone.ranges()) {
    const std::vector<std::string> first = KeyspaceBoundaries(KeyspaceId(deleted.first()));
    const std::vector<std::string> last = KeyspaceBoundaries(KeyspaceId(deleted.last()));
    // Raw keys, and those of transactions.
    for (const size_t mode : {size_t{0}, size_t{2}}) {
      directives->unused[first[mode]] = last[mode + 1];
    }
  }
  board_->Put(std::move(directives));
}

}  // namespace flotilla::pd
