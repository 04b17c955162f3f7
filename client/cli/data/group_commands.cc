// `flotilla kv group-get` and `group-write`: atomic operations on the keys of one group.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/data/kv_keys.h"
#include "client/cli/data/left_out.h"
#include "client/cli/option_values.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

absl::StatusOr<std::vector<std::string>> GroupArguments(const std::vector<std::string>& texts,
                                                        toolkit::ByteForm form) {
  std::vector<std::string> bytes;
  for (const std::string& text : texts) {
    ASSIGN_OR_RETURN(bytes.emplace_back(), toolkit::FromText(text, form));
  }
  return bytes;
}

Json GroupValueToJson(const Console& console, const std::string& key,
                      const client::RawClient::Value& value) {
  Json json = Json::object();
  toolkit::AddBytes(json, "key", key, console.form);
  json["found"] = value.has_value();
  if (value) toolkit::AddBytes(json, "value", *value, console.form);
  return json;
}

class GroupGetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("keys", keys_, "Keys of one group; with --transactional, any keys")->required();
    DeclareAtOption(app, at_);
    hint_.Declare(app);
    AddExamples(app, {"kv group-get cart7:items cart7:total --keyspace carts"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    if (at_ != 0 && !context.transactional) return Misuse(kAtNeedsTxn);
    ASSIGN_OR_RETURN(const std::vector<std::string> keys, GroupArguments(keys_, console.form));
    ASSIGN_OR_RETURN(const KeyView view,
                     KeyView::Open(context, {.at = at_, .is_long_lived = false}));
    ASSIGN_OR_RETURN(const std::vector<client::RawClient::Value> values, view.GetAll(keys));
    LeftOutHint::Query missing{.heading = "missing keys exist among other keys", .is_quick = true};
    Json list = Json::array();
    std::string text;
    for (size_t i = 0; i < keys.size(); ++i) {
      const client::RawClient::Value& value = values[i];
      list.push_back(GroupValueToJson(console, keys[i], value));
      if (value) text += fmt::format("{}\t{}\n", console.Text(keys[i]), console.Text(*value));
      if (!value) missing.keys.push_back(keys[i]);
    }
    Json json{{"values", std::move(list)}};
    view.AddTimestamp(json);
    if (!missing.keys.empty()) hint_.Report(context, missing, json);
    return Result{std::move(json), std::move(text)};
  }

  std::vector<std::string> keys_;
  client::Timestamp at_ = 0;
  LeftOutHint hint_;
};

class GroupWriteCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    const auto add = [&app](const char* name, std::vector<std::string>& words, int count,
                            const char* description) {
      app.add_option(name, words, description)
          ->type_size(count)
          ->type_name(count == 1 ? "KEY" : "KEY VALUE")
          ->allow_extra_args(false);
    };
    add("--put", puts_, 2, "Write the key; may be repeated");
    add("--delete", deletes_, 1, "Delete the key; may be repeated");
    add("--expect", expected_, 2, "Write only if the key has this value; may be repeated");
    add("--absent", absent_, 1, "Write only if the key does not exist; may be repeated");
    TakeTime(app.add_option("--ttl", ttl_seconds_,
                            "Time until the written raw keys expire, such as 90s or 5m; 0: never"),
             0, kMaxTtlSeconds, Seconds::kWhole);
    AddExamples(
        app, {"kv group-write --expect cart7:total 3 --put cart7:total 5 --delete cart7:coupon"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    if (puts_.empty() && deletes_.empty()) return Misuse("kv group-write needs --put or --delete");
    if (puts_.size() % 2 != 0 || expected_.size() % 2 != 0)
      return Misuse("--put and --expect take a key and a value");
    if (ttl_seconds_ != 0 && context.transactional)
      return Misuse(fmt::format("--ttl: {}", kNoTxnTtl));
    if (ttl_seconds_ != 0 && puts_.empty()) return Misuse("--ttl applies only to keys of --put");
    ASSIGN_OR_RETURN(const std::vector<client::GroupCondition> conditions,
                     Conditions(console.form));
    ASSIGN_OR_RETURN(std::vector<client::GroupMutation> mutations, Mutations(console.form));
    ASSIGN_OR_RETURN(client::RawClient* const raw, context.session.raw());
    Json written{{"written", true}};
    ASSIGN_OR_RETURN(const client::GroupCasResult result,
                     context.transactional
                         ? WriteInTransaction(context, conditions, mutations, written)
                         : raw->GroupCompareAndSwap(conditions, std::move(mutations)));
    if (result.swapped) return Result{std::move(written), ""};
    Json list = Json::array();
    std::string text;
    for (size_t i = 0; i < conditions.size(); ++i) {
      const client::RawClient::Value& value = result.current[i];
      list.push_back(GroupValueToJson(console, conditions[i].key, value));
      if (value == conditions[i].expected) continue;
      text += fmt::format("not written: {} {}\n", console.Text(conditions[i].key),
                          value ? "holds " + console.Text(*value) : "does not exist");
    }
    return Result{
        {{"written", false}, {"current", std::move(list)}}, std::move(text), ExitCode::kNotSwapped};
  }

  absl::StatusOr<std::vector<client::GroupCondition>> Conditions(toolkit::ByteForm form) const {
    ASSIGN_OR_RETURN(const std::vector<std::string> pairs, GroupArguments(expected_, form));
    ASSIGN_OR_RETURN(const std::vector<std::string> keys, GroupArguments(absent_, form));
    std::vector<client::GroupCondition> conditions;
    for (size_t i = 0; i < pairs.size(); i += 2) conditions.push_back({pairs[i], pairs[i + 1]});
    for (const std::string& key : keys) conditions.push_back(client::GroupCondition::Absent(key));
    return conditions;
  }

  absl::StatusOr<std::vector<client::GroupMutation>> Mutations(toolkit::ByteForm form) const {
    ASSIGN_OR_RETURN(const std::vector<std::string> pairs, GroupArguments(puts_, form));
    ASSIGN_OR_RETURN(const std::vector<std::string> keys, GroupArguments(deletes_, form));
    std::vector<client::GroupMutation> mutations;
    for (size_t i = 0; i < pairs.size(); i += 2) {
      if (std::find(keys.begin(), keys.end(), pairs[i]) != keys.end()) {
        return absl::InvalidArgumentError(
            fmt::format("the key {} is both written and deleted", toolkit::ToText(pairs[i], form)));
      }
      const auto conflicts = [&](const client::GroupMutation& earlier) {
        return earlier.key == pairs[i] && earlier.value != pairs[i + 1];
      };
      if (std::any_of(mutations.begin(), mutations.end(), conflicts)) {
        return absl::InvalidArgumentError(
            fmt::format("the key {} is written with two values", toolkit::ToText(pairs[i], form)));
      }
      mutations.push_back({pairs[i], pairs[i + 1], std::chrono::seconds(ttl_seconds_)});
    }
    for (const std::string& key : keys) mutations.push_back(client::GroupMutation::Delete(key));
    return mutations;
  }

  // Keys and values in turn.
  std::vector<std::string> puts_;
  std::vector<std::string> expected_;
  std::vector<std::string> deletes_;
  std::vector<std::string> absent_;
  int64_t ttl_seconds_ = 0;
};

}  // namespace

void DeclareGroupCommands(CommandTree& tree, CLI::App& kv) {
  tree.Add<GroupGetCommand>(kv, "group-get", "Read keys of one group atomically");
  tree.Add<GroupWriteCommand>(
      kv, "group-write", "Write and delete keys of one group atomically, if all conditions hold");
}

}  // namespace flotilla::cli
