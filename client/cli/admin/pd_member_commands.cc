// `flotilla pd member`: lists and removes PD members, and transfers the leadership.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "client/cli/command.h"
#include "client/toolkit/cluster_health.h"
#include "client/toolkit/table.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using membership::v1::MemberDetail;

constexpr char kHowToAdd[] =
    "A member is added by starting it with an empty data directory:\n"
    "  flotilla-pd --name pd-4 --listen HOST:PORT --join ADDRESS_OF_A_MEMBER --data-dir DIR\n"
    "If most members of PD are lost, `flotilla pd recover` recovers PD from the remaining data.\n";

std::string RoleText(const MemberDetail& member) {
  if (member.is_leader()) return "leader";
  switch (member.role()) {
    case membership::v1::VOTER:
      return "follower";
    case membership::v1::LEARNER:
      return "learner";
    default:
      return "leaving";
  }
}

Json MemberChangeToJson(const MemberDetail& detail, bool is_done) {
  Json json{{"member", detail.member().name()}};
  toolkit::AddUint64(json, "id", detail.member().id());
  json["done"] = is_done;
  return json;
}

class PdMemberListCommand final : public ResultCommand {
  void Declare(CLI::App& app) override { app.footer(kHowToAdd); }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<MemberDetail> members, admin->pd_members().List());
    Json list = Json::array();
    toolkit::Table table({"MEMBER", ">ID", "ADDRESS", "ROLE", "HEALTH", ">LAG"});
    bool one_waits = false;
    for (const MemberDetail& detail : members) {
      const auto& member = detail.member();
      const absl::Status health = context.session.probe().CheckHealth(member.address());
      list.push_back({{"name", member.name()},
                      {"address", member.address()},
                      {"role", RoleText(detail)},
                      {"is_leader", detail.is_leader()},
                      {"is_ready", detail.is_ready()},
                      {"healthy", health.ok()},
                      {"answers_leader", detail.answers()},
                      {"lag_entries", detail.lag_entries()}});
      toolkit::AddUint64(list.back(), "id", member.id());
      const bool is_unheard = health.ok() && !detail.answers();
      table.AddRow({member.name(), std::to_string(member.id()), member.address(), RoleText(detail),
                    is_unheard ? "unreachable from the leader" : toolkit::HealthText(health),
                    toolkit::WithCommas(detail.lag_entries())});
      one_waits = one_waits || detail.is_ready();
    }
    std::string text = table.Take();
    if (one_waits) {
      text +=
          "\nA learner that has caught up gets a vote when that makes the number of voters 3 or "
          "5:\nonce another one joins, or a voter is removed.\n";
    }
    return Result{{{"members", std::move(list)}}, std::move(text)};
  }
};

class PdMemberRemoveCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("member", member_, "Name or id of the member, as in `flotilla pd member list`")
        ->required();
    app.add_flag("--yes", yes_, "Do not ask");
    patience_.Declare(app);
    AddExamples(app, {"pd member remove pd-3", "pd member remove pd-3 --yes --no-wait"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    client::PdMembers& members = admin->pd_members();
    ASSIGN_OR_RETURN(const MemberDetail detail, members.Find(member_));
    const std::string& name = detail.member().name();
    const uint64_t id = detail.member().id();
    RETURN_IF_ERROR(Confirm(context.console, yes_,
                            fmt::format("{} at {} will be removed from PD permanently: it stops, "
                                        "and its data cannot be reused.",
                                        name, detail.member().address())));
    RETURN_IF_ERROR(members.Remove(id));
    const bool waits = !patience_.is_none();
    if (waits) RETURN_IF_ERROR(AwaitGone(context, members, id, name));
    return Result{MemberChangeToJson(detail, waits),
                  FormatLine("{} {} PD", name, waits ? "has left" : "is leaving")};
  }

  absl::Status AwaitGone(CommandContext& context, client::PdMembers& members, uint64_t id,
                         const std::string& name) const {
    StatusLine line(context.console);
    return patience_.Await(
        context, fmt::format("{} has not left", name), [&]() -> absl::StatusOr<bool> {
          ASSIGN_OR_RETURN(const std::vector<MemberDetail> left, members.List());
          line.Show(fmt::format("{} is leaving PD", name));
          return absl::c_none_of(left, [id](const auto& one) { return one.member().id() == id; });
        });
  }

  std::string member_;
  bool yes_ = false;
  Patience patience_{60};
};

class PdTransferLeaderCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("member", member_, "Name or id of the new leader")->required();
    patience_.Declare(app);
    AddExamples(app, {"pd member transfer-leader pd-2"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    client::PdMembers& members = admin->pd_members();
    ASSIGN_OR_RETURN(const MemberDetail detail, members.Find(member_));
    const uint64_t id = detail.member().id();
    RETURN_IF_ERROR(members.TransferLeader(id));
    const bool waits = !patience_.is_none();
    if (waits) RETURN_IF_ERROR(AwaitLeader(context, members, id));
    return Result{MemberChangeToJson(detail, waits),
                  FormatLine("{} {} PD", detail.member().name(), waits ? "leads" : "will lead")};
  }

  // Retried while another member is the leader: the transfer message may be lost.
  absl::Status AwaitLeader(CommandContext& context, client::PdMembers& members, uint64_t id) const {
    return patience_.Await(context, fmt::format("{} does not lead", member_),
                           [&]() -> absl::StatusOr<bool> {
                             ASSIGN_OR_RETURN(const std::vector<MemberDetail> all, members.List());
                             const bool leads = absl::c_any_of(all, [id](const MemberDetail& one) {
                               return one.is_leader() && one.member().id() == id;
                             });
                             if (!leads) RETURN_IF_ERROR(members.TransferLeader(id));
                             return leads;
                           });
  }

  std::string member_;
  Patience patience_{30};
};

}  // namespace

void DeclarePdCommands(CommandTree& tree) {
  CLI::App& pd = tree.AddGroup(tree.root(), "pd", "Manage the placement driver (PD)");
  CLI::App& member = tree.AddGroup(pd, "member", "The members of PD");
  member.footer(kHowToAdd);
  tree.Add<PdMemberListCommand>(member, "list", "List the members and their replication lag");
  tree.Add<PdMemberRemoveCommand>(member, "remove", "Remove a member from PD permanently");
  tree.Add<PdTransferLeaderCommand>(member, "transfer-leader",
                                    "Transfer PD's leadership to another member");
  DeclarePdRecoverCommand(tree, pd);
}

}  // namespace flotilla::cli
