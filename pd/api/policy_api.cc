#include "pd/api/policy_api.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/coding.h"
#include "common/base/key_group.h"
#include "common/base/key_text.h"
#include "common/base/proto_text.h"
#include "common/base/status_macros.h"
#include "pd/api/audit.h"
#include "pd/api/store_options.h"
#include "pd/schedule/checker/checker.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr uint64_t kMaxPauseSeconds = 10ull * 365 * 24 * 3600;

// Schedulers and checkers alike, as far as they can be switched.
struct Switchable {
  std::string_view name;
  std::string_view description;
  bool is_usual = true;
};

std::vector<Switchable> AllSwitchable() {
  std::vector<Switchable> all;
  for (const Scheduler& one : AllSchedulers()) {
    all.push_back({one.name, one.description, one.is_usual});
  }
  for (const Checker& one : AllCheckers()) all.push_back({one.name, one.description, true});
  return all;
}

void Fill(const LeaderState& state, const Switchable& one, int64_t now_ms,
          steering::v1::Scheduler* scheduler) {
  const SchedulerSwitch position = state.directives.Get()->SwitchOf(one.name, one.is_usual);
  const ScheduleLog::Entry entry = state.coordinator->log().Get(one.name);
  scheduler->set_name(std::string(one.name));
  scheduler->set_description(std::string(one.description));
  scheduler->set_enabled(position.enabled);
  if (position.paused_until_ms > now_ms) {
    scheduler->set_paused_until_ms(position.paused_until_ms);
    scheduler->set_pause_left_ms(position.paused_until_ms - now_ms);
  }
  scheduler->set_operators_made(entry.operators_made);
  scheduler->set_diagnosis(position.IsOn(now_ms) ? entry.diagnosis : "paused");
}

// The options of a configuration, written as in the file.
std::vector<steering::v1::Option> Write(ScheduleConfig config) {
  config::OptionSet set("flotilla-pd", "Scheduling.");
  AddScheduleOptions(set, config);
  std::vector<steering::v1::Option> options;
  for (const config::Option& one : set.options()) {
    steering::v1::Option& option = options.emplace_back();
    option.set_name(one.name);
    option.set_value(config::FormatValue(one.kind, one.get()));
    const std::string limits = one.LimitsText();
    option.set_description(absl::StrCat(one.description, limits.empty() ? "" : " ",
                                        limits.empty() ? "" : absl::StrCat("[", limits, "]"),
                                        one.unit.empty() ? "" : absl::StrCat(" (", one.unit, ")")));
  }
  return options;
}

// In the order of the configuration; with what holds where nothing was set.
std::vector<steering::v1::Option> Describe(const LeaderState& state, const OptionTexts& set) {
  std::vector<steering::v1::Option> options = Write(state.directives.Get()->config);
  const std::vector<steering::v1::Option> defaults = Write(state.directive_source.config());
  for (size_t i = 0; i < options.size(); ++i) {
    options[i].set_default_value(defaults[i].value());
    options[i].set_is_set(set.contains(options[i].name()));
  }
  for (steering::v1::Option& option : DescribeStoreOptions(set)) {
    options.push_back(std::move(option));
  }
  return options;
}

// Stores take what is theirs as they know it; PD what is left.
absl::Status CheckTexts(const LeaderState& state, OptionTexts texts) {
  RETURN_IF_ERROR(CheckStoreOptions(texts));
  absl::erase_if(texts, [](const auto& text) { return IsStoreOption(text.first); });
  return WithOptions(state.directive_source.config(), texts).status();
}

absl::StatusOr<OptionTexts> Changed(const LeaderState& state, OptionTexts texts,
                                    const steering::v1::SetOptionsRequest& request) {
  const std::vector<steering::v1::Option> known = Describe(state, texts);
  for (const std::string& name : request.reset()) {
    // An option of another version may still be set: it must be possible to remove it.
    const bool exists = texts.contains(name) ||
                        std::any_of(known.begin(), known.end(),
                                    [&name](const auto& one) { return one.name() == name; });
    if (!exists)
      return absl::NotFoundError(
          absl::StrCat("there is no option ", name, " that can be changed without a restart"));
    if (request.values().contains(name)) {
      return absl::InvalidArgumentError(absl::StrCat(name, " is to be both set and reset"));
    }
    texts.erase(name);
  }
  for (const auto& [name, value] : request.values()) {
    texts[name] = StoredOptionText(name, value);
  }
  RETURN_IF_ERROR(CheckTexts(state, texts));
  return texts;
}

// Stores refuse to split inside a key group, and the split that PD would keep asking for holds up
// other operators of the region.
absl::Status CheckBorder(const MetaReader& reader, std::string_view border) {
  std::string key;
  if (!GetMemcomparable(border, key) || !key.starts_with('r')) return absl::OkStatus();
  std::string_view rest = key;
  uint32_t mode_and_id = 0;
  if (!GetBigEndian32(rest, mode_and_id)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto keyspace, reader.Keyspace(mode_and_id & 0xFFFFFF));
  if (!keyspace.has_value()) return absl::OkStatus();
  const KeyGrouping grouping = KeyGrouping::In(keyspace->config());
  const std::string_view start = grouping.StartOf(key);
  if (start.size() == key.size()) return absl::OkStatus();
  constexpr size_t kShown = 64;
  return absl::InvalidArgumentError(
      absl::StrCat("a border of the rule lies inside a key group of keyspace ", keyspace->name(),
                   ", which stays in one region; use the group's start ",
                   QuotedKey(start.substr(grouping.prefix_bytes()), kShown)));
}

std::string SwitchText(const SchedulerSwitch& position, int64_t now_ms) {
  if (!position.enabled) return "off";
  if (position.IsOn(now_ms)) return "on";
  return absl::StrCat("paused for ", (position.paused_until_ms - now_ms + 999) / 1000, " s");
}

bool EndsTemporary(const steering::v1::SetOptionsRequest& request) {
  return request.has_ttl_seconds() && request.ttl_seconds() == 0;
}

// `texts`: the permanent values.
audit::v1::Entry DescribeOptions(const steering::v1::SetOptionsRequest& request,
                                 const std::vector<steering::v1::Option>& before,
                                 const OptionTexts& texts) {
  AuditNote note(request.header(), request.ttl_seconds() > 0 ? "set for a time" : "set",
                 "options of PD");
  for (const steering::v1::Option& option : before) {
    const auto set = request.values().find(option.name());
    if (EndsTemporary(request)) {
      const auto it = texts.find(option.name());
      if (set == request.values().end()) continue;
      note.Add(option.name(), option.value(),
               it == texts.end() ? option.default_value() : it->second);
      continue;
    }
    const bool is_reset = std::find(request.reset().begin(), request.reset().end(),
                                    option.name()) != request.reset().end();
    if (set != request.values().end()) note.Add(option.name(), option.value(), set->second);
    if (is_reset) note.Add(option.name(), option.value(), option.default_value());
  }
  return note.Take();
}

meta::v1::Command ToCommand(const steering::v1::SetOptionsRequest& request, int64_t now_ms) {
  meta::v1::Command command;
  meta::v1::SetOptions& body = *command.mutable_set_options();
  if (EndsTemporary(request)) {
    for (const auto& [name, value] : request.values()) body.add_ended(name);
    return command;
  }
  *body.mutable_reset() = request.reset();
  for (const auto& [name, value] : request.values()) {
    (*body.mutable_values())[name] = StoredOptionText(name, value);
  }
  if (request.has_ttl_seconds()) {
    body.set_expires_at_ms(now_ms + static_cast<int64_t>(request.ttl_seconds()) * 1000);
  }
  return command;
}

// `named` has a group and an id.
template <typename Named>
bool HasName(const PlacementRule& rule, const Named& named) {
  return rule.group() == named.group() && rule.id() == named.id();
}

// `after`: null where the rule is deleted.
template <typename Request, typename Named>
audit::v1::Entry DescribeRule(const Request& request, const Named& named, const RuleList& set,
                              const PlacementRule* after) {
  const auto before =
      std::find_if(set.begin(), set.end(), [&](const auto& rule) { return HasName(rule, named); });
  return AuditNote(request.header(), after == nullptr ? "delete" : "set",
                   absl::StrCat("placement rule ", named.group(), "/", named.id()))
      .Add("rule", before == set.end() ? "" : AuditTextOf(*before),
           after == nullptr ? "" : AuditTextOf(*after))
      .Take();
}

// The requested settings, with the other rules in effect.
absl::Status CheckTogether(const LeaderState& state, const RuleList& set) {
  const std::shared_ptr<const Directives> present = state.directives.Get();
  return PlacementRules(state.directive_source.AllRules(present->config, set),
                        present->rules.groups())
      .Check();
}

absl::Status CheckBundle(const MetaReader& reader, const meta::v1::SetRuleBundles::Bundle& bundle) {
  RETURN_IF_ERROR(CheckRuleGroupId(bundle.group().id()));
  std::set<std::string> ids;
  for (const PlacementRule& rule : bundle.rules()) {
    RETURN_IF_ERROR(CheckRule(rule));
    RETURN_IF_ERROR(CheckBorder(reader, rule.start_key()));
    RETURN_IF_ERROR(CheckBorder(reader, rule.end_key()));
    if (rule.group() != bundle.group().id() || !ids.insert(rule.id()).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("placement rule ", rule.group(), "/", rule.id(),
                       " appears twice, or in the bundle of another group"));
    }
  }
  return absl::OkStatus();
}

std::string BundleText(const RuleGroup& group, const RuleList& rules) {
  std::string text;
  if (group != RuleGroup()) {
    text = absl::StrCat("index: ", group.index, " override: ", group.overrides ? "true" : "false");
  }
  for (const PlacementRule& rule : rules)
    absl::StrAppend(&text, " {", rule.id(), ": ", AuditTextOf(rule), "}");
  return text;
}

// Checks the rules as the request would leave them, and describes the change.
absl::StatusOr<audit::v1::Entry> PlanBundles(const LeaderState& state, const MetaReader& reader,
                                             const meta::v1::SetRuleBundlesRequest& request) {
  const std::shared_ptr<const Directives> present = state.directives.Get();
  RuleGroups groups = present->rules.groups();
  absl::btree_map<std::string, RuleList> by_group;
  ASSIGN_OR_RETURN(RuleList set, reader.PlacementRules());
  for (const PlacementRule& rule : set) by_group[rule.group()].push_back(rule);
  AuditNote note(request.header(), "set", "placement rule groups");
  for (const meta::v1::SetRuleBundles::Bundle& bundle : request.change().bundles()) {
    RETURN_IF_ERROR(CheckBundle(reader, bundle));
    const std::string& id = bundle.group().id();
    RuleList& rules = by_group[id];
    const std::string before = BundleText(groups[id], rules);
    groups[id] = {bundle.group().index(), bundle.group().override()};
    if (bundle.replaces_rules()) rules.assign(bundle.rules().begin(), bundle.rules().end());
    note.Add(id, before, BundleText(groups[id], rules));
    if (groups[id] == RuleGroup()) groups.erase(id);
  }
  set.clear();
  for (const auto& [id, rules] : by_group) set.insert(set.end(), rules.begin(), rules.end());
  RETURN_IF_ERROR(
      PlacementRules(state.directive_source.AllRules(present->config, set), groups).Check());
  return note.Take();
}

}  // namespace

template <typename Response, typename OnResult>
void PolicyApi::Change(const std::shared_ptr<LeaderState>& state, meta::v1::Command command,
                       Response* response, rpc::Done done, OnResult on_result) {
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              [state, on_result = std::move(on_result)](const meta::v1::Result&) {
                state->directive_source.Refresh();
                on_result();
              });
}

void PolicyApi::GetSchedulers(const steering::v1::GetSchedulersRequest& request,
                              steering::v1::GetSchedulersResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  for (const Switchable& one : AllSwitchable()) {
    Fill(*state, one, clock_->WallMillis(), response->add_schedulers());
  }
  std::move(done)(absl::OkStatus());
}

void PolicyApi::SetScheduler(const steering::v1::SetSchedulerRequest& request,
                             steering::v1::SetSchedulerResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const std::vector<Switchable> all = AllSwitchable();
  const auto it = std::find_if(all.begin(), all.end(),
                               [&](const auto& one) { return one.name == request.name(); });
  absl::Status status;
  if (it == all.end()) {
    status = absl::NotFoundError(absl::StrCat("there is no scheduler ", request.name()));
  } else if (!request.resume() && !request.has_pause_seconds()) {
    status = absl::InvalidArgumentError("the request must either pause or resume");
  } else if (request.pause_seconds() > kMaxPauseSeconds) {
    status = absl::InvalidArgumentError(absl::StrCat("a pause of ", request.pause_seconds(),
                                                     " s, at most ", kMaxPauseSeconds,
                                                     ": 0 pauses indefinitely"));
  }
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  const int64_t now_ms = clock_->WallMillis();
  const SchedulerSwitch before = state->directives.Get()->SwitchOf(it->name, it->is_usual);
  SchedulerSwitch position{.enabled = true, .paused_until_ms = 0};
  if (!request.resume()) {
    position.enabled = before.enabled && request.pause_seconds() > 0;
    position.paused_until_ms = now_ms + static_cast<int64_t>(request.pause_seconds()) * 1000;
  }
  meta::v1::Command command;
  meta::v1::SchedulerSwitch* const body =
      command.mutable_set_scheduler_switch()->mutable_scheduler();
  body->set_name(std::string(it->name));
  body->set_enabled(position.enabled);
  body->set_paused_until_ms(position.paused_until_ms);
  *command.mutable_audit() =
      AuditNote(request.header(), "switch", absl::StrCat("scheduler ", request.name()))
          .Add("state", SwitchText(before, now_ms), SwitchText(position, now_ms))
          .Take();
  Change(state, std::move(command), response, std::move(done),
         [state, one = *it, now_ms, response] {
           Fill(*state, one, now_ms, response->mutable_scheduler());
         });
}

void PolicyApi::GetPlacementRules(const steering::v1::GetPlacementRulesRequest& request,
                                  steering::v1::GetPlacementRulesResponse* response,
                                  rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto directives = state->directives.Get();  // Another thread may replace them.
  for (const PlacementRule& rule : directives->rules.all()) *response->add_rules() = rule;
  std::move(done)(absl::OkStatus());
}

void PolicyApi::SetPlacementRule(const steering::v1::SetPlacementRuleRequest& request,
                                 steering::v1::SetPlacementRuleResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::StatusOr<RuleList> set = store_->reader().PlacementRules();
  if (!set.ok()) return std::move(done)(set.status());
  meta::v1::Command command;
  *command.mutable_audit() = DescribeRule(request, request.rule(), *set, &request.rule());
  absl::Status status = CheckRule(request.rule());
  status.Update(CheckBorder(store_->reader(), request.rule().start_key()));
  status.Update(CheckBorder(store_->reader(), request.rule().end_key()));
  if (status.ok()) {
    std::erase_if(*set, [&](const PlacementRule& rule) { return HasName(rule, request.rule()); });
    set->push_back(request.rule());
    status = CheckTogether(*state, *set);
  }
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  *command.mutable_set_placement_rule()->mutable_rule() = request.rule();
  Change(state, std::move(command), response, std::move(done), [] {});
}

void PolicyApi::DeletePlacementRule(const steering::v1::DeletePlacementRuleRequest& request,
                                    steering::v1::DeletePlacementRuleResponse* response,
                                    rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::StatusOr<RuleList> set = store_->reader().PlacementRules();
  if (!set.ok()) return std::move(done)(set.status());
  meta::v1::Command command;
  *command.mutable_audit() = DescribeRule(request, request, *set, nullptr);
  std::erase_if(*set, [&](const PlacementRule& rule) { return HasName(rule, request); });
  if (const absl::Status status = CheckTogether(*state, *set); !status.ok()) {
    return FinishWithError(status, response->mutable_header(), std::move(done));
  }
  command.mutable_delete_placement_rule()->set_group(request.group());
  command.mutable_delete_placement_rule()->set_id(request.id());
  Change(state, std::move(command), response, std::move(done), [] {});
}

void PolicyApi::SetRuleBundles(const meta::v1::SetRuleBundlesRequest& request,
                               steering::v1::SetPlacementRuleResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::StatusOr<audit::v1::Entry> entry = PlanBundles(*state, store_->reader(), request);
  // TiDB sends an empty bundle for every table that it has dropped.
  if (!entry.ok() || entry->changes().empty()) {
    // This may repeat a change that was applied after its proposal had timed out.
    if (entry.ok()) state->directive_source.Refresh();
    return FinishWithError(entry.status(), response->mutable_header(), std::move(done));
  }
  meta::v1::Command command;
  *command.mutable_set_rule_bundles() = request.change();
  *command.mutable_audit() = *std::move(entry);
  Change(state, std::move(command), response, std::move(done), [] {});
}

void PolicyApi::SetRegionLabels(const steering::v1::SetRegionLabelsRequest& request,
                                steering::v1::SetRegionLabelsResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto before = store_->reader().RegionLabels();
  if (!before.ok()) return std::move(done)(before.status());
  AuditNote note(request.header(), "set", "region labels");
  const auto text_of = [&](const std::string& id) {
    const auto it = std::find_if(before->begin(), before->end(),
                                 [&id](const auto& rule) { return rule.id() == id; });
    return it == before->end() ? "" : OneLineText(*it);
  };
  for (const std::string& id : request.deleted()) note.Add(id, text_of(id), "");
  for (const auto& rule : request.rules()) {
    note.Add(rule.id(), text_of(rule.id()), OneLineText(rule));
  }
  meta::v1::Command command;
  *command.mutable_set_region_labels()->mutable_deleted() = request.deleted();
  *command.mutable_set_region_labels()->mutable_rules() = request.rules();
  *command.mutable_audit() = note.Take();
  Change(state, std::move(command), response, std::move(done), [] {});
}

void PolicyApi::GetOptions(const steering::v1::GetOptionsRequest& request,
                           steering::v1::GetOptionsResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const absl::StatusOr<OptionTexts> texts = ReadOptionTexts(store_->reader());
  if (!texts.ok()) return std::move(done)(texts.status());
  for (steering::v1::Option& option : Describe(*state, *texts)) {
    *response->add_options() = std::move(option);
  }
  std::move(done)(absl::OkStatus());
}

absl::Status PolicyApi::CheckSetting(const steering::v1::SetOptionsRequest& request) const {
  if (!request.has_ttl_seconds()) {
    ASSIGN_OR_RETURN(const auto temporary, store_->reader().TemporaryOptions());
    for (const meta::v1::OptionValue& one : temporary) {
      const int64_t left_ms = one.expires_at_ms() - clock_->WallMillis();
      const bool is_meant = request.values().contains(one.name()) ||
                            std::find(request.reset().begin(), request.reset().end(), one.name()) !=
                                request.reset().end();
      if (left_ms <= 0 || !is_meant) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(one.name(), " has a temporary value for another ", (left_ms + 999) / 1000,
                       " s, set over PD's HTTP API: change it afterwards"));
    }
    return absl::OkStatus();
  }
  const bool has_stores = std::any_of(request.values().begin(), request.values().end(),
                                      [](const auto& one) { return IsStoreOption(one.first); });
  if (has_stores || !request.reset().empty()) {
    return absl::InvalidArgumentError("only PD options can be set temporarily");
  }
  if (request.ttl_seconds() > kMaxPauseSeconds) {
    return absl::InvalidArgumentError(absl::StrCat("a time to live of ", request.ttl_seconds(),
                                                   " s, at most ", kMaxPauseSeconds));
  }
  return absl::OkStatus();
}

void PolicyApi::SetOptions(const steering::v1::SetOptionsRequest& request,
                           steering::v1::SetOptionsResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::StatusOr<OptionTexts> texts = ReadOptionTexts(store_->reader());
  if (!texts.ok()) return std::move(done)(texts.status());
  std::vector<steering::v1::Option> before = Describe(*state, *texts);
  absl::Status status = CheckSetting(request);
  if (status.ok() && !EndsTemporary(request)) {
    absl::StatusOr<OptionTexts> changed = Changed(*state, *texts, request);
    status = changed.status();
    if (status.ok() && !request.has_ttl_seconds()) texts = std::move(changed);
  }
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command = ToCommand(request, clock_->WallMillis());
  *command.mutable_audit() = DescribeOptions(request, before, *texts);
  Change(state, std::move(command), response, std::move(done),
         [state, texts = *std::move(texts), before = std::move(before), response] {
           const std::vector<steering::v1::Option> after = Describe(*state, texts);
           for (size_t i = 0; i < after.size(); ++i) {
             const bool changed =
                 after[i].value() != before[i].value() || after[i].is_set() != before[i].is_set();
             if (changed) *response->add_changed() = after[i];
           }
         });
}

}  // namespace flotilla::pd
