// `flotilla placement rule`: how many replicas regions have, and where.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/admin/placement_rule_text.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/sdk/key_codec.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"

namespace flotilla::cli {
namespace {

using steering::v1::PlacementRule;

// The region keys of a keyspace, whatever its partitioning.
KeyRange RangeOf(const keyspacepb::KeyspaceMeta& keyspace, bool transactional) {
  const KeyspaceId id(keyspace.id());
  const client::KeyCodec codec =
      transactional ? client::KeyCodec::TxnV2(id) : client::KeyCodec::V2(id);
  return codec.ToRegionRange(codec.WholeRange());
}

std::string RuleName(const PlacementRule& rule) { return rule.group() + "/" + rule.id(); }

// "3 voters on disk=ssd, spread over zone, host".
std::string RuleText(const PlacementRule& rule) {
  std::string text = toolkit::Counted(rule.count(), NameOf(rule.role()));
  for (int i = 0; i < rule.constraints_size(); ++i) {
    text += (i == 0 ? " on " : " and ") + ConstraintText(rule.constraints(i));
  }
  for (int i = 0; i < rule.location_labels_size(); ++i) {
    text += (i == 0 ? ", spread over " : ", ") + rule.location_labels(i);
  }
  if (!rule.isolation_level().empty()) text += ", never two in a " + rule.isolation_level();
  return text;
}

class RuleListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<PlacementRule> rules, admin->steering().PlacementRules());
    ASSIGN_OR_RETURN(const std::vector<keyspacepb::KeyspaceMeta> keyspaces, admin->Keyspaces());
    Json list = Json::array();
    toolkit::Table table({"RULE", ">INDEX", "APPLIES TO", "WHAT"});
    for (const PlacementRule& rule : rules) {
      list.push_back(RuleToJson(rule));
      table.AddRow({RuleName(rule), fmt::format("{}{}", rule.index(), rule.override() ? "!" : ""),
                    RangeText(rule, keyspaces), RuleText(rule)});
    }
    return Result{{{"rules", std::move(list)}}, table.Take()};
  }

  static std::string RangeText(const PlacementRule& rule,
                               const std::vector<keyspacepb::KeyspaceMeta>& keyspaces) {
    if (rule.start_key().empty() && rule.end_key().empty()) return "everything";
    for (const keyspacepb::KeyspaceMeta& keyspace : keyspaces) {
      const KeyRange range{rule.start_key(), rule.end_key()};
      if (RangeOf(keyspace, true) == range) return "transactions of " + keyspace.name();
      if (RangeOf(keyspace, false) == range) {
        return "keyspace " + keyspace.name();
      }
    }
    return "a range of keys";
  }
};

class RuleSetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    root_ = &app;
    while (root_->get_parent() != nullptr) root_ = root_->get_parent();
    auto* id = app.add_option("id", id_, "Name of the rule within its group");
    app.add_option("--group", group_, "Group of the rule")->capture_default_str();
    app.add_option("--index", index_, "Position of the rule in its group");
    app.add_flag("--override", override_,
                 "Override the rules of the same group with a lower index");
    app.add_option("--for", keyspace_, "Keyspace to which the rule applies; default: all keys");
    TakeNumberFrom(app.add_option("--count", count_, "Replicas"), 1)->capture_default_str();
    app.add_option("--role", role_, "Role of the replicas")
        ->check(CLI::IsMember({"voter", "leader", "follower", "learner"}))
        ->capture_default_str();
    app.add_option("--on", constraints_,
                   "Labels required of the stores: zone=a,b or disk!=hdd or ssd or !ssd");
    app.add_option("--spread-over", spread_,
                   "Labels over which replicas are spread, the widest first: zone rack host")
        ->delimiter(',');
    app.add_option("--isolate", isolate_,
                   "The one of these labels whose value no two replicas may share");
    auto* file = app.add_option("--file", file_,
                                "File of rules in JSON, as listed by `--json`; -: standard input")
                     ->type_name(kFileType)
                     ->excludes(id);
    // The file describes each rule completely.
    file->excludes("--group", "--index", "--override", "--for", "--count", "--role", "--on",
                   "--spread-over", "--isolate");
    AddExamples(app, {"placement rule set default --group pd --count 5 --spread-over zone host",
                      "placement rule set reports --for orders --role learner --on zone=east",
                      "placement rule set --file rules.json"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const bool has_keyspaces = context.client_options.api_version == client::ApiVersion::kV2;
    if (root_->count("--transactional") > 0 && has_keyspaces && keyspace_.empty()) {
      return Misuse("--transactional needs --for: it selects the transactional keys of a keyspace");
    }
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<PlacementRule> rules, Rules(context, *admin));
    ASSIGN_OR_RETURN(const std::vector<PlacementRule> before, admin->steering().PlacementRules());
    Json list = Json::array();
    for (const PlacementRule& rule : rules) {
      if (const absl::Status status = admin->steering().SetPlacementRule(rule); !status.ok()) {
        if (list.empty()) return status;
        return absl::Status(status.code(), fmt::format("rule {}: {}; the command had set {} before",
                                                       RuleName(rule), FromAbsl(status.message()),
                                                       toolkit::Counted(list.size(), "rule")));
      }
      list.push_back(RuleToJson(rule));
      // At once: the next one may fail.
      if (!context.console.json) context.console.out << Describe(rule, before);
    }
    Result result{{{"rules", std::move(list)}}, ""};
    if (!keyspace_.empty() && !context.transactional && !context.console.json) {
      result.complaint = fmt::format(
          "the rule covers only the raw keys of {}; transactional keys need a rule with "
          "--transactional",
          keyspace_);
    }
    return result;
  }

  absl::StatusOr<std::vector<PlacementRule>> Rules(const CommandContext& context,
                                                   client::Admin& admin) const {
    if (!file_.empty()) {
      ASSIGN_OR_RETURN(const std::string text,
                       file_ == "-" ? ReadText(&context.console.in) : ReadTextFile(file_));
      return ParseRules(text);
    }
    if (id_.empty()) return absl::InvalidArgumentError("a rule needs an id, or --file");
    PlacementRule rule;
    rule.set_group(group_);
    rule.set_id(id_);
    rule.set_index(index_);
    rule.set_override(override_);
    rule.set_count(count_);
    ASSIGN_OR_RETURN(const PlacementRule::Role role, RoleOf(role_));
    rule.set_role(role);
    for (const std::string& text : constraints_) {
      ASSIGN_OR_RETURN(*rule.add_constraints(), ParseConstraint(text));
    }
    for (const std::string& label : spread_) rule.add_location_labels(label);
    rule.set_isolation_level(isolate_);
    if (!keyspace_.empty()) {
      ASSIGN_OR_RETURN(const keyspacepb::KeyspaceMeta keyspace, admin.KeyspaceByName(keyspace_));
      const KeyRange range = RangeOf(keyspace, context.transactional);
      rule.set_start_key(range.start);
      rule.set_end_key(range.end);
    }
    return std::vector<PlacementRule>{rule};
  }

  static std::string Describe(const PlacementRule& rule, const std::vector<PlacementRule>& before) {
    for (const PlacementRule& old : before) {
      if (RuleName(old) != RuleName(rule)) continue;
      return FormatLine("rule {} was {}, is {}", RuleName(rule), RuleText(old), RuleText(rule));
    }
    return FormatLine("rule {} is new: {}", RuleName(rule), RuleText(rule));
  }

  const CLI::App* root_ = nullptr;
  std::string id_;
  std::string group_ = kOwnGroup;
  int32_t index_ = 0;
  bool override_ = false;
  std::string keyspace_;
  uint32_t count_ = 1;
  std::string role_ = "voter";
  std::vector<std::string> constraints_;
  std::vector<std::string> spread_;
  std::string isolate_;
  std::string file_;
};

class RuleDeleteCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("id", id_, "Name of the rule within its group")->required();
    app.add_option("--group", group_, "Its group")->capture_default_str();
    app.add_flag("--yes", yes_, "Do not ask");
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<PlacementRule> rules, admin->steering().PlacementRules());
    const auto rule = std::find_if(rules.begin(), rules.end(), [this](const PlacementRule& one) {
      return one.group() == group_ && one.id() == id_;
    });
    if (rule == rules.end()) {
      return absl::NotFoundError(fmt::format("there is no placement rule {}/{}", group_, id_));
    }
    RETURN_IF_ERROR(Confirm(context.console, yes_,
                            fmt::format("PD will no longer maintain {}, as required by rule {}.",
                                        RuleText(*rule), RuleName(*rule))));
    RETURN_IF_ERROR(admin->steering().DeletePlacementRule(group_, id_));
    return Result{{{"deleted", RuleToJson(*rule)}},
                  FormatLine("deleted rule {}: {}", RuleName(*rule), RuleText(*rule))};
  }

  std::string id_;
  std::string group_ = kOwnGroup;
  bool yes_ = false;
};

}  // namespace

void DeclarePlacementCommands(CommandTree& tree) {
  CLI::App& placement = tree.AddGroup(tree.root(), "placement", "Number and placement of replicas");
  CLI::App& rule = tree.AddGroup(placement, "rule", "Placement rules");
  tree.Add<RuleListCommand>(rule, "list", "List the rules in the order in which PD applies them");
  tree.Add<RuleSetCommand>(rule, "set", "Add a rule, or replace the one with the same id");
  tree.Add<RuleDeleteCommand>(rule, "delete", "Delete a rule");
}

}  // namespace flotilla::cli
