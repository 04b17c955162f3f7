// `flotilla config`: options of PD and of all stores, changed while the cluster runs. And `flotilla
// scheduler`: what makes PD move things, why it does not, and its options.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/region_facts.h"
#include "client/toolkit/table.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using steering::v1::Option;
using steering::v1::Scheduler;
using steering::v1::SetSchedulerRequest;

Result DescribeOptions(const std::vector<Option>& options) {
  Json list = Json::array();
  toolkit::Table table({"OPTION", "VALUE", "DEFAULT", "DESCRIPTION"});
  for (const Option& option : options) {
    list.push_back(toolkit::OptionToJson(option));
    // The default is not printed if it is the current value.
    table.AddRow({option.name(), option.value(),
                  option.value() == option.default_value() ? "" : option.default_value(),
                  option.description()});
  }
  return {{{"options", std::move(list)}}, table.Take()};
}

// Sets options and prints their old and new values. All of them are set or none.
absl::StatusOr<Result> ChangeOptions(client::Admin& admin,
                                     const std::map<std::string, std::string>& values,
                                     const std::vector<std::string>& reset) {
  ASSIGN_OR_RETURN(const std::vector<Option> before, admin.steering().Options());
  std::map<std::string, std::string> old_values;
  for (const Option& option : before) old_values[option.name()] = option.value();
  steering::v1::SetOptionsRequest request;
  for (const auto& [name, value] : values) (*request.mutable_values())[name] = value;
  for (const std::string& name : reset) request.add_reset(name);
  ASSIGN_OR_RETURN(const std::vector<Option> changed,
                   admin.steering().SetOptions(std::move(request)));
  std::vector<Change> changes;
  changes.reserve(changed.size());
  for (const Option& option : changed) {
    changes.push_back({option.name(), old_values[option.name()], option.value()});
  }
  return DescribeChanges(Json::object(), "PD", changes);
}

class ConfigGetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("names", names_, "Names of options, or prefixes of names; default: all");
    AddExamples(app, {"config get", "config get schedule.max-replicas"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<Option> options, admin->steering().Options());
    if (names_.empty()) return DescribeOptions(options);
    std::vector<Option> found;
    for (const std::string& name : names_) {
      const size_t before = found.size();
      for (const Option& option : options) {
        if (option.name().starts_with(name)) found.push_back(option);
      }
      if (found.size() == before) {
        return absl::NotFoundError(fmt::format("no option of PD's begins with {}", name));
      }
    }
    return DescribeOptions(found);
  }

  std::vector<std::string> names_;
};

class ConfigSetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("options", options_,
                   "NAME=VALUE, as in the configuration file; stores' options begin with store.")
        ->required();
    AddExamples(app, {"config set schedule.max-replicas=5 schedule.max-store-down-time=10m",
                      "config set store.snapshot.bytes-per-second=20MiB"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const auto values, ParseAssignments(options_));
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    return ChangeOptions(*admin, values, {});
  }

  std::vector<std::string> options_;
};

class ConfigResetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("names", names_, "Options to reset to their defaults")->required();
    AddExamples(app, {"config reset schedule.max-replicas"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    return ChangeOptions(*admin, {}, names_);
  }

  std::vector<std::string> names_;
};

constexpr std::string_view kOptions = "schedule.";

class SchedulerListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<Scheduler> schedulers, admin->steering().Schedulers());
    Json list = Json::array();
    toolkit::Table table({"SCHEDULER", "STATE", ">MADE", "DESCRIPTION"});
    for (const Scheduler& scheduler : schedulers) {
      list.push_back(toolkit::SchedulerToJson(scheduler));
      table.AddRow({scheduler.name(), toolkit::PauseText(scheduler),
                    toolkit::WithCommas(scheduler.operators_made()), scheduler.description()});
    }
    return Result{{{"schedulers", std::move(list)}}, table.Take()};
  }
};

// A command about the scheduler that its first argument names.
class OneSchedulerCommand : public ResultCommand {
 public:
  void Declare(CLI::App& app) final {
    app.add_option("name", name_, "Name of the scheduler, as in `flotilla scheduler list`")
        ->required();
    DeclareRest(app);
  }

 protected:
  virtual void DeclareRest(CLI::App&) {}
  virtual absl::StatusOr<Result> RunWith(client::Admin& admin, const Scheduler& scheduler) = 0;

  static absl::StatusOr<Result> Set(client::Admin& admin, const Scheduler& before,
                                    SetSchedulerRequest request) {
    request.set_name(before.name());
    ASSIGN_OR_RETURN(const Scheduler after, admin.steering().SetScheduler(std::move(request)));
    return Result{toolkit::SchedulerToJson(after),
                  FormatLine("{} was {}, is {}", after.name(), toolkit::PauseText(before),
                             toolkit::PauseText(after))};
  }

 private:
  absl::StatusOr<Result> Execute(CommandContext& context) final {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<Scheduler> schedulers, admin->steering().Schedulers());
    std::string names;
    for (const Scheduler& scheduler : schedulers) {
      if (scheduler.name() == name_) return RunWith(*admin, scheduler);
      names += (names.empty() ? "" : ", ") + scheduler.name();
    }
    return absl::NotFoundError(fmt::format("there is no scheduler {}; there are {}", name_, names));
  }

  std::string name_;
};

class SchedulerPauseCommand final : public OneSchedulerCommand {
  void DeclareRest(CLI::App& app) override {
    TakeTime(
        app.add_option(
            "--for", seconds_,
            "Duration of the pause, such as 90s or 5m; default: until `flotilla scheduler resume`"),
        1, 1e10, Seconds::kWhole);
    AddExamples(app, {"scheduler pause balance-region --for 600"});
  }
  absl::StatusOr<Result> RunWith(client::Admin& admin, const Scheduler& scheduler) override {
    SetSchedulerRequest request;
    request.set_pause_seconds(seconds_);
    return Set(admin, scheduler, std::move(request));
  }

  uint64_t seconds_ = 0;
};

class SchedulerResumeCommand final : public OneSchedulerCommand {
  absl::StatusOr<Result> RunWith(client::Admin& admin, const Scheduler& scheduler) override {
    SetSchedulerRequest request;
    request.set_resume(true);
    return Set(admin, scheduler, std::move(request));
  }
};

class SchedulerWhyCommand final : public OneSchedulerCommand {
  absl::StatusOr<Result> RunWith(client::Admin&, const Scheduler& scheduler) override {
    std::string text = FormatLine("{} is {}, and has created {} since the PD leader was elected",
                                  scheduler.name(), toolkit::PauseText(scheduler),
                                  toolkit::Counted(scheduler.operators_made(), "operator"));
    if (!scheduler.diagnosis().empty()) text += FormatLine("{}", scheduler.diagnosis());
    return Result{toolkit::SchedulerToJson(scheduler), std::move(text)};
  }
};

class SchedulerSetCommand final : public OneSchedulerCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_option("options", options_, "Options to set, as NAME=VALUE; default: list the options");
    AddExamples(app,
                {"scheduler set balance-region", "scheduler set balance-region tolerance=0.1"});
  }
  absl::StatusOr<Result> RunWith(client::Admin& admin, const Scheduler& scheduler) override {
    ASSIGN_OR_RETURN(std::vector<Option> own, admin.steering().Options());
    std::erase_if(own, [&](const Option& one) { return ShortName(one, scheduler).empty(); });
    if (own.empty()) {
      return absl::NotFoundError(fmt::format("{} has no options of its own", scheduler.name()));
    }
    if (options_.empty()) return DescribeOptions(own);
    ASSIGN_OR_RETURN(const auto values, FullNames(own, scheduler));
    return ChangeOptions(admin, values, {});
  }

  // "limit" of schedule.balance-region-limit; empty when it is not the scheduler's.
  static std::string_view ShortName(const Option& option, const Scheduler& scheduler) {
    std::string_view name = option.name();
    if (!name.starts_with(kOptions)) return {};
    name.remove_prefix(kOptions.size());
    if (!name.starts_with(scheduler.name())) return {};
    name.remove_prefix(scheduler.name().size());
    if (name.size() < 2 || (name.front() != '-' && name.front() != '.')) return {};
    return name.substr(1);
  }

  absl::StatusOr<std::map<std::string, std::string>> FullNames(const std::vector<Option>& own,
                                                               const Scheduler& scheduler) const {
    ASSIGN_OR_RETURN(const auto values, ParseAssignments(options_));
    std::map<std::string, std::string> by_short_name;
    std::string known;
    for (const Option& option : own) {
      const std::string short_name(ShortName(option, scheduler));
      by_short_name[short_name] = option.name();
      by_short_name[option.name()] = option.name();
      known += (known.empty() ? "" : ", ") + short_name;
    }
    std::map<std::string, std::string> full;
    for (const auto& [name, value] : values) {
      const auto it = by_short_name.find(name);
      if (it == by_short_name.end()) {
        return absl::NotFoundError(
            fmt::format("{} has no option {}; it has {}", scheduler.name(), name, known));
      }
      if (!full.emplace(it->second, value).second) {
        return absl::InvalidArgumentError(fmt::format("{} is given twice", it->second));
      }
    }
    return full;
  }

  std::vector<std::string> options_;
};

}  // namespace

void DeclareSchedulerCommands(CommandTree& tree) {
  CLI::App& group =
      tree.AddGroup(tree.root(), "scheduler", "PD's schedulers, which move regions and leaders");
  tree.Add<SchedulerListCommand>(group, "list", "List the schedulers");
  tree.Add<SchedulerWhyCommand>(group, "why", "Show why a scheduler acts or does nothing");
  tree.Add<SchedulerPauseCommand>(group, "pause", "Pause a scheduler");
  tree.Add<SchedulerResumeCommand>(group, "resume", "Resume a paused scheduler");
  tree.Add<SchedulerSetCommand>(group, "set", "Show or set the options of a scheduler");
}

void DeclareConfigCommands(CommandTree& tree) {
  CLI::App& config = tree.AddGroup(tree.root(), "config",
                                   "Options of PD and all stores that can be changed at runtime");
  tree.Add<ConfigGetCommand>(config, "get", "Print options with their values and defaults");
  tree.Add<ConfigSetCommand>(config, "set", "Set options; PD keeps them across restarts");
  tree.Add<ConfigResetCommand>(config, "reset", "Reset options to their defaults");
}

}  // namespace flotilla::cli
