// `flotilla store can-stop`, `pd member can-stop` and `upgrade check`.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/restart_check.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using toolkit::Objections;

std::string Verdict(std::string_view yes, std::string_view no, const Objections& objections) {
  std::string text = FormatLine("{}", objections.empty() ? yes : no);
  for (const std::string& objection : objections) text += FormatLine("  {}", objection);
  return text;
}

// It looks until the answer is yes, or its time is over. No has the exit code of `status`.
class WaitingCheck : public ResultCommand {
 protected:
  void DeclareWait(CLI::App& app) {
    TakeTime(app.add_option("--wait", wait_seconds_, "How long to wait for a yes"), 0)
        ->capture_default_str();
  }
  absl::StatusOr<toolkit::ClusterState> Observe(CommandContext& context,
                                                const toolkit::RegionScope& scope) {
    ASSIGN_OR_RETURN(auto state, toolkit::CollectClusterState(context.session, scope));
    stores_.Observe(state);
    return state;
  }
  static Result CanStop(const std::string& name, const Objections& objections) {
    return {{{"can_stop", objections.empty()}, {"reasons", objections}},
            Verdict(name + " can stop", name + " cannot stop now:", objections),
            objections.empty() ? ExitCode::kOk : ExitCode::kUnhealthy};
  }
  const toolkit::StoreStopCheck& stores() const { return stores_; }

 private:
  virtual absl::StatusOr<Result> Look(CommandContext& context, client::Admin& admin) = 0;

  absl::StatusOr<Result> Execute(CommandContext& context) final {
    constexpr std::chrono::milliseconds kPause(500);
    const env::Instant end = context.clock.Now() + ToMillis(wait_seconds_);
    for (;;) {
      const absl::StatusOr<client::Admin*> admin = context.session.admin();
      absl::StatusOr<Result> result = admin.ok() ? Look(context, **admin) : admin.status();
      const bool may_change = result.ok() ? result->code != ExitCode::kOk
                                          : absl::IsUnavailable(result.status()) ||
                                                absl::IsDeadlineExceeded(result.status());
      if (!may_change || context.clock.Now() >= end || context.processes.Pause(kPause))
        return result;
    }
  }

  double wait_seconds_ = 2;
  toolkit::StoreStopCheck stores_;
};

class StoreCanStopCommand final : public WaitingCheck {
  void Declare(CLI::App& app) override {
    app.add_option("store", names_, "Ids or addresses of stores that would stop together")
        ->required();
    DeclareWait(app);
    AddExamples(app,
                {"store can-stop 4", "store can-stop 10.0.0.2:20160 10.0.0.3:20160 --wait 10m"});
  }

  absl::StatusOr<Result> Look(CommandContext& context, client::Admin& /*admin*/) override {
    ASSIGN_OR_RETURN(const toolkit::ClusterState state, Observe(context, {.stopping = names_}));
    std::set<uint64_t> ids;
    for (const std::string& name : names_) {
      bool is_known = false;
      // A silent store keeps the address that another one has taken.
      for (const toolkit::StoreState& one : state.stores) {
        if (!one.IsNamed(name)) continue;
        is_known = true;
        ids.insert(one.store.id());
      }
      if (!is_known) {
        return absl::NotFoundError(
            fmt::format("there is no store {}; see `flotilla store list`", name));
      }
    }
    return CanStop(fmt::format("store{} {}", ids.size() == 1 ? "" : "s", fmt::join(ids, ", ")),
                   stores().Check(state, ids));
  }

  std::vector<std::string> names_;
};

class MemberCanStopCommand final : public WaitingCheck {
  void Declare(CLI::App& app) override {
    app.add_option("member", name_, "Name or id of the member")->required();
    DeclareWait(app);
    AddExamples(app, {"pd member can-stop pd-2 --wait 5m"});
  }

  absl::StatusOr<Result> Look(CommandContext& context, client::Admin& admin) override {
    ASSIGN_OR_RETURN(const auto meant, admin.pd_members().Find(name_));
    ASSIGN_OR_RETURN(auto members, admin.pd_members().Describe());
    // The leader notices only after two seconds that a member has stopped.
    for (membership::v1::MemberDetail& one : *members.mutable_members()) {
      if (one.member().id() == meant.member().id()) continue;
      if (context.session.probe().CheckHealth(one.member().address()).ok()) continue;
      one.set_answers(false);
      one.set_is_leader(false);
    }
    liveness::v1::HealthReport health;
    // PD has no report before its first store has started.
    const absl::Status asked = admin.steering().Stores(&health).status();
    if (!absl::IsFailedPrecondition(asked)) RETURN_IF_ERROR(asked);
    return CanStop("PD member " + meant.member().name(),
                   toolkit::CheckMemberStop(members, health, meant.member().id()));
  }

  std::string name_;
};

class UpgradeCheckCommand final : public WaitingCheck {
  void Declare(CLI::App& app) override {
    app.add_flag("--back", is_back_,
                 "Exit with 0 if a downgrade is possible, instead of an upgrade");
    DeclareWait(app);
  }

  absl::StatusOr<Result> Look(CommandContext& context, client::Admin& admin) override {
    // Each store stops in turn, so the stores of every region matter.
    ASSIGN_OR_RETURN(const toolkit::ClusterState state,
                     Observe(context, {.max_replicas = UINT64_MAX}));
    ASSIGN_OR_RETURN(const auto members, admin.pd_members().Describe());
    ASSIGN_OR_RETURN(const auto options, admin.steering().Options());
    const Objections objections = toolkit::CheckUpgrade(state, stores(), members);
    const toolkit::WayBack way = toolkit::CheckWayBack(state, options);
    std::string text = FormatLine("cluster version {}", state.version) +
                       Verdict("all servers can be upgraded, one after the other",
                               "a rolling upgrade cannot begin now:", objections) +
                       Verdict(fmt::format("the way back to release {} is open", way.release),
                               "there is no way back:", way.objections);
    if (way.closes_by_itself) {
      text +=
          "After an upgrade, the way back closes when the last server restarts. To keep it open:\n"
          "  flotilla config set schedule.raise-cluster-version=false\n";
    }
    Json back{{"possible", way.objections.empty()}, {"reasons", way.objections}};
    if (!way.release.empty()) back["release"] = way.release;
    return Result{
        {{"cluster_version", state.version},
         {"is_version_held", !way.closes_by_itself},
         {"upgrade", {{"possible", objections.empty()}, {"reasons", objections}}},
         {"way_back", std::move(back)}},
        std::move(text),
        (is_back_ ? way.objections : objections).empty() ? ExitCode::kOk : ExitCode::kUnhealthy};
  }

  bool is_back_ = false;
};

}  // namespace

void DeclareRestartCommands(CommandTree& tree) {
  CLI::App& root = tree.root();
  tree.Add<StoreCanStopCommand>(*root.get_subcommand("store"), "can-stop",
                                "Say whether all regions keep their majority without a store");
  tree.Add<MemberCanStopCommand>(*root.get_subcommand("pd")->get_subcommand("member"), "can-stop",
                                 "Say whether PD keeps its majority without a member");
  tree.Add<UpgradeCheckCommand>(tree.AddGroup(root, "upgrade", "Changing the servers' release"),
                                "check", "Say what blocks an upgrade, or the way back");
}

}  // namespace flotilla::cli
