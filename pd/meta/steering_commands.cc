// The commands that configure scheduling; the others are in meta_commands.cc.
#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::UpdateStoreSettings& command) {
  if (!MustRead(reader_->Store(command.store_id())).has_value()) {
    return absl::NotFoundError(absl::StrCat("store ", command.store_id(), " does not exist"));
  }
  steering::v1::StoreSettings settings = MustRead(reader_->StoreSettings(command.store_id()));
  settings.set_store_id(command.store_id());
  if (command.has_leader_weight()) settings.set_leader_weight(command.leader_weight());
  if (command.has_region_weight()) settings.set_region_weight(command.region_weight());
  if (command.has_cordoned()) settings.set_cordoned(command.cordoned());
  if (command.has_hidden()) settings.set_hidden(command.hidden());
  for (const std::string& label : command.reset_labels()) settings.mutable_labels()->erase(label);
  for (const auto& [label, value] : command.labels()) (*settings.mutable_labels())[label] = value;
  Put(StoreSettingsKey(command.store_id()), settings);
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::RemoveStore& command) {
  std::optional<metapb::Store> store = MustRead(reader_->Store(command.store_id()));
  if (!store.has_value()) {
    return absl::NotFoundError(absl::StrCat("store ", command.store_id(), " does not exist"));
  }
  if (store->physically_destroyed() || store->state() == metapb::Tombstone) {
    return absl::FailedPreconditionError(
        absl::StrCat("store ", command.store_id(), " is already removed or declared lost"));
  }
  store->set_state(command.cancel() ? metapb::Up : metapb::Offline);
  store->set_node_state(command.cancel() ? metapb::Serving : metapb::Removing);
  Put(StoreKey(store->id()), *store);
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SetSchedulerSwitch& command) {
  Put(SchedulerKey(command.scheduler().name()), command.scheduler());
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SetPlacementRule& command) {
  Put(PlacementRuleKey(command.rule().group(), command.rule().id()), command.rule());
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::DeletePlacementRule& command) {
  if (!MustRead(reader_->PlacementRule(command.group(), command.id())).has_value()) {
    return absl::NotFoundError(absl::StrCat("there is no placement rule ", command.group(), "/",
                                            command.id(), " that was set"));
  }
  batch_->Delete(engine::ColumnFamily::kMeta, PlacementRuleKey(command.group(), command.id()));
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SetRuleBundles& command) {
  std::set<std::string> replaced;
  for (const meta::v1::SetRuleBundles::Bundle& bundle : command.bundles()) {
    if (bundle.replaces_rules()) replaced.insert(bundle.group().id());
  }
  for (const steering::v1::PlacementRule& rule : MustRead(reader_->PlacementRules())) {
    if (replaced.contains(rule.group())) {
      batch_->Delete(kMeta, PlacementRuleKey(rule.group(), rule.id()));
    }
  }
  for (const meta::v1::SetRuleBundles::Bundle& bundle : command.bundles()) {
    const meta::v1::RuleGroup& group = bundle.group();
    if (group.index() != 0 || group.override()) {
      Put(RuleGroupKey(group.id()), group);
    } else {
      batch_->Delete(kMeta, RuleGroupKey(group.id()));
    }
    for (const steering::v1::PlacementRule& rule : bundle.rules()) {
      Put(PlacementRuleKey(rule.group(), rule.id()), rule);
    }
  }
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SetRegionLabels& command) {
  std::set<std::string> gone(command.deleted().begin(), command.deleted().end());
  std::set<std::string> ids;
  for (const steering::v1::RegionLabelRule& rule : MustRead(reader_->RegionLabels())) {
    ids.insert(rule.id());
    const auto has_expired = [this](const steering::v1::RegionLabel& label) {
      return label.expires_at_ms() != 0 && label.expires_at_ms() <= now_ms_;
    };
    if (std::all_of(rule.labels().begin(), rule.labels().end(), has_expired))
      gone.insert(rule.id());
  }
  for (const std::string& id : gone) ids.erase(id);
  for (const steering::v1::RegionLabelRule& rule : command.rules()) ids.insert(rule.id());
  if (ids.size() > kMaxRegionLabelRules) {
    return absl::ResourceExhaustedError(
        absl::StrCat("more than ", kMaxRegionLabelRules, " rules of region labels"));
  }
  for (const std::string& id : gone) {
    batch_->Delete(engine::ColumnFamily::kMeta, RegionLabelKey(id));
  }
  for (const steering::v1::RegionLabelRule& rule : command.rules()) {
    Put(RegionLabelKey(rule.id()), rule);
  }
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SetOptions& command) {
  for (const std::string& name : command.reset()) {
    batch_->Delete(engine::ColumnFamily::kMeta, OptionKey(name));
  }
  const auto end = [this](const std::string& name) {
    batch_->Delete(engine::ColumnFamily::kMeta, TemporaryOptionKey(name));
  };
  for (const meta::v1::OptionValue& option : MustRead(reader_->TemporaryOptions())) {
    if (option.expires_at_ms() <= now_ms_) end(option.name());
  }
  for (const std::string& name : command.ended()) end(name);
  for (const auto& [name, value] : command.values()) {
    meta::v1::OptionValue option;
    option.set_name(name);
    option.set_value(value);
    option.set_expires_at_ms(command.expires_at_ms());
    Put(command.expires_at_ms() == 0 ? OptionKey(name) : TemporaryOptionKey(name), option);
  }
  return meta::v1::Result();
}

}  // namespace flotilla::pd
