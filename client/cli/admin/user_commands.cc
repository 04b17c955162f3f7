// `flotilla user` and `flotilla group`: who can be given rights.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/admin/rights_client.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "common/auth/rights.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using auth::v1::Principal;

auth::v1::RightsChange ChangeOf(const std::string& name) {
  auth::v1::RightsChange change;
  change.set_name(name);
  return change;
}

Json PrincipalToJson(const Principal& principal) {
  Json json{{"name", principal.name()}, {"grants", Json::array()}};
  for (const auth::v1::Grant& grant : principal.grants())
    json["grants"].push_back(GrantToJson(grant));
  json["role"] = auth::NameOf(auth::RoleOf(principal));
  if (!principal.is_group()) {
    json["groups"] = std::vector<std::string>(principal.groups().begin(), principal.groups().end());
  }
  return json;
}

class UserCreateCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_,
                   "Its name, which its certificates have as common or alternative name")
        ->required();
    app.add_option("--group", groups_, "A group that it joins; can be repeated")
        ->allow_extra_args(false);
    CLI::Option* const out = app.add_option(
        "--cert-out", directory_, "Issue a certificate, and write its files into this directory");
    app.add_option(
           "--authority", authority_,
           "Directory with ca.pem and ca-key.pem of `flotilla cert`; default: that of --tls-ca")
        ->needs(out);
    app.add_option("--days", days_, "Validity of the certificate in days")
        ->check(CLI::Range(1, 36500))
        ->capture_default_str()
        ->needs(out);
    AddExamples(app, {"user create shop --cert-out shop", "user create ada --group analysts"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    // First, so that a missing authority leaves no user behind. Without TLS, PD says what is wrong.
    std::optional<UserCertificate> issued;
    if (!directory_.empty() && !context.client_options.tls.ca.empty()) {
      ASSIGN_OR_RETURN(issued, Issue(context));
    }
    auth::v1::RightsChange change = ChangeOf(name_);
    change.mutable_create()->mutable_groups()->Assign(groups_.begin(), groups_.end());
    RETURN_IF_ERROR(ChangeRights(context, std::move(change)));
    Result result{{{"name", name_}, {"groups", groups_}}, FormatLine("created user {}", name_)};
    if (!issued.has_value()) return result;
    ASSIGN_OR_RETURN(Result delivered, DeliverCertificate(context, *issued));
    result.json["certificate"] = std::move(delivered.json);
    result.text += delivered.text;
    return result;
  }

  absl::StatusOr<UserCertificate> Issue(const CommandContext& context) {
    if (authority_.empty())
      authority_ = std::filesystem::path(context.client_options.tls.ca).parent_path();
    if (authority_.empty()) authority_ = ".";
    if (std::error_code error; !std::filesystem::exists(KeyPath(authority_, "ca"), error)) {
      return absl::FailedPreconditionError(
          fmt::format("a certificate needs the authority's key, but there is no {}: name the "
                      "directory of `flotilla cert` with --authority",
                      KeyPath(authority_, "ca")));
    }
    return IssueCertificate(authority_, name_, directory_,
                            ValidityOf(context.clock.WallMillis() / 1000, days_));
  }

  std::string name_;
  std::vector<std::string> groups_;
  std::string directory_;
  std::string authority_;
  int64_t days_ = 365;
};

class UserListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    Json list = Json::array();
    toolkit::Table table({"NAME", ">GRANTS", "GROUPS"});
    for (const Principal& user : state.principals()) {
      if (user.is_group()) continue;
      list.push_back(PrincipalToJson(user));
      table.AddRow({user.name(), std::to_string(user.grants_size()),
                    fmt::format("{}", fmt::join(user.groups(), ", "))});
    }
    return Result{{{"users", std::move(list)}}, table.Take()};
  }
};

class UserShowCommand final : public ResultCommand {
  void Declare(CLI::App& app) override { app.add_option("name", name_, "Its name")->required(); }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    const auto user = std::ranges::find(state.principals(), name_, &Principal::name);
    if (user == state.principals().end() || user->is_group()) {
      return absl::NotFoundError(fmt::format("there is no user {} that you may see", name_));
    }
    Json json = PrincipalToJson(*user);
    json["grants"] = Json::array();
    toolkit::Table grants({"RIGHT", "ON", "THROUGH GROUP"});
    std::string roles;
    auth::Role highest = auth::Role::kNone;
    for (const Principal& holder : state.principals()) {
      if (holder.name() != name_ && std::ranges::count(user->groups(), holder.name()) == 0)
        continue;
      if (const auth::Role role = auth::RoleOf(holder); role != auth::Role::kNone) {
        roles += FormatLine("role {}{}", auth::NameOf(role),
                            holder.is_group() ? " through group " + holder.name() : "");
        highest = std::max(highest, role);
      }
      for (const auth::v1::Grant& grant : holder.grants()) {
        json["grants"].push_back(GrantToJson(grant));
        if (holder.is_group()) json["grants"].back()["group"] = holder.name();
        grants.AddRow({std::string(auth::NameOf(grant.right())), auth::TextOf(grant.scope()),
                       holder.is_group() ? holder.name() : ""});
      }
    }
    json["role"] = auth::NameOf(highest);
    std::string text = roles + (json["grants"].empty() ? "no grants\n" : grants.Take());
    json["certificates"] = Json::array();
    toolkit::Table certificates({"CERTIFICATE", "EXPIRES", "STATE"});
    for (const auth::v1::Certificate& one : user->certificates()) {
      const bool has_expired = one.expires_at() * 1000 <= context.clock.WallMillis();
      std::string status = has_expired ? "expired" : "valid";
      if (std::ranges::count(state.revoked(), one.serial(), &auth::v1::Certificate::serial) > 0) {
        status = "revoked";
      }
      json["certificates"].push_back(
          {{"serial", one.serial()}, {"expires", DateOf(one.expires_at())}, {"state", status}});
      certificates.AddRow({one.serial(), DateOf(one.expires_at()), status});
    }
    if (!user->certificates().empty()) text += "\n" + certificates.Take();
    return Result{std::move(json), std::move(text)};
  }

  std::string name_;
};

class PrincipalDeleteCommand final : public ResultCommand {
 public:
  explicit PrincipalDeleteCommand(bool is_group) : is_group_(is_group) {}

 private:
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Its name")->required();
    app.add_flag("--yes", yes_, "Do not ask");
    if (is_group_) return;
    app.add_flag("--forget", forgets_,
                 "Do not keep its name, so that certificates with that name count as if the user "
                 "had never existed; also for a user that was deleted earlier");
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const std::string what = fmt::format("{} {}", is_group_ ? "group" : "user", name_);
    RETURN_IF_ERROR(
        Confirm(context.console, yes_,
                fmt::format("The {} will be deleted with its grants{}.", what,
                            is_group_ ? "" : ", and its certificates and tokens revoked")));
    auth::v1::RightsChange change = ChangeOf(name_);
    change.mutable_remove()->set_is_group(is_group_);
    change.mutable_remove()->set_forgets_name(forgets_);
    RETURN_IF_ERROR(ChangeRights(context, std::move(change)));
    if (forgets_) RETURN_IF_ERROR(WarnOfForgottenName(context));
    return Result{{{"name", name_}}, FormatLine("deleted {}", what)};
  }

  absl::Status WarnOfForgottenName(CommandContext& context) const {
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    const bool is_enforced = state.head().settings().mode() == auth::v1::Settings::ENFORCE;
    context.console.err << FormatLine(
        "flotilla: PD does not keep the name {}. A certificate with this name that is not "
        "revoked now has the grants of another user that it names{}. To keep it out, revoke it, or "
        "create the user again without grants",
        name_, is_enforced ? "" : ", or all keys if it has the role client");
    return absl::OkStatus();
  }

  const bool is_group_;
  std::string name_;
  bool yes_ = false;
  bool forgets_ = false;
};

class UserGroupCreateCommand final : public ResultCommand {
  void Declare(CLI::App& app) override { app.add_option("name", name_, "Its name")->required(); }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    auth::v1::RightsChange change = ChangeOf(name_);
    change.mutable_create()->set_is_group(true);
    RETURN_IF_ERROR(ChangeRights(context, std::move(change)));
    return Result{{{"name", name_}}, FormatLine("created group {}", name_)};
  }

  std::string name_;
};

class UserGroupListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    std::map<std::string, std::vector<std::string>> members;
    for (const Principal& user : state.principals()) {
      for (const std::string& group : user.groups()) members[group].push_back(user.name());
    }
    Json list = Json::array();
    toolkit::Table table({"NAME", ">GRANTS", "USERS"});
    for (const Principal& group : state.principals()) {
      if (!group.is_group()) continue;
      list.push_back(PrincipalToJson(group));
      list.back()["users"] = members[group.name()];
      table.AddRow({group.name(), std::to_string(group.grants_size()),
                    fmt::format("{}", fmt::join(members[group.name()], ", "))});
    }
    return Result{{{"groups", std::move(list)}}, table.Take()};
  }
};

class UserGroupMemberCommand final : public ResultCommand {
 public:
  explicit UserGroupMemberCommand(bool joins) : joins_(joins) {}

 private:
  void Declare(CLI::App& app) override {
    app.add_option("group", group_, "The group")->required();
    app.add_option("user", user_, "The user")->required();
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    auth::v1::RightsChange change = ChangeOf(user_);
    joins_ ? change.set_join_group(group_) : change.set_leave_group(group_);
    RETURN_IF_ERROR(ChangeRights(context, std::move(change)));
    return Result{{{"group", group_}, {"user", user_}},
                  FormatLine("{} has {} the group {}", user_, joins_ ? "joined" : "left", group_)};
  }

  const bool joins_;
  std::string group_;
  std::string user_;
};

}  // namespace

void DeclareUserCommands(CommandTree& tree) {
  CLI::App& user = tree.AddGroup(tree.root(), "user", "Users, who have the rights of their grants");
  tree.Add<UserListCommand>(user, "list", "List the users");
  tree.Add<UserShowCommand>(user, "show", "Show a user's grants and certificates");
  tree.Add<UserCreateCommand>(user, "create", "Create a user without any rights");
  tree.Add<PrincipalDeleteCommand>(user, "delete",
                                   "Delete a user, and revoke its certificates and tokens", false);
  CLI::App& group = tree.AddGroup(tree.root(), "group", "Groups of users, who share its grants");
  tree.Add<UserGroupListCommand>(group, "list", "List the groups and their users");
  tree.Add<UserGroupCreateCommand>(group, "create", "Create a group");
  tree.Add<PrincipalDeleteCommand>(group, "delete", "Delete a group and its grants", true);
  tree.Add<UserGroupMemberCommand>(group, "add", "Add a user to a group", true);
  tree.Add<UserGroupMemberCommand>(group, "remove", "Remove a user from a group", false);
}

}  // namespace flotilla::cli
