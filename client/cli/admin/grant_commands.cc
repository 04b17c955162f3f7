// `flotilla grant`, `flotilla revoke` and `flotilla access`: who may do what.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/cli/admin/rights_client.h"
#include "client/cli/option_values.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/table.h"
#include "common/auth/directory.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"

namespace flotilla::cli {
namespace {

// The global options choose the keyspace, and these a part of it.
class ScopeArguments {
 public:
  void Declare(CLI::App& app) {
    CLI::Option* const prefix =
        app.add_option("--prefix", prefix_, "Only the raw and transactional keys that begin so");
    app.add_option("--db", database_, "Only this SQL database")->excludes(prefix);
  }
  bool is_given(const CommandContext& context) const {
    return NamesKeys(context) || !prefix_.empty() || !database_.empty();
  }

  // A grant on the default keyspace should not come about by a forgotten option.
  static bool NamesKeys(const CommandContext& context) {
    return context.names_keyspace || context.client_options.api_version == client::ApiVersion::kV1;
  }
  static Result NoKeysNamed() {
    return Misuse(
        "name the keys with --keyspace NAME, or with --api-version 1 those without a keyspace");
  }

  absl::StatusOr<auth::v1::RightsChange> ToChange(const CommandContext& context,
                                                  const std::string& name,
                                                  auth::Right right) const {
    auth::v1::RightsChange change;
    change.set_name(name);
    change.mutable_grant()->set_right(right);
    auth::v1::Scope& scope = *change.mutable_grant()->mutable_scope();
    if (context.names_keyspace) scope.set_keyspace(context.client_options.keyspace);
    if (context.names_keyspace && scope.keyspace().empty()) {
      return absl::InvalidArgumentError("--keyspace is empty");
    }
    if (!database_.empty()) scope.set_database(database_);
    if (!prefix_.empty()) {
      ASSIGN_OR_RETURN(*scope.mutable_prefix(), toolkit::FromText(prefix_, context.console.form));
    }
    return change;
  }

 private:
  std::string prefix_;
  std::string database_;
};

Json GrantChangeToJson(const auth::v1::RightsChange& change) {
  Json json{{"name", change.name()}};
  json.update(GrantToJson(change.grant()));
  return json;
}

class GrantCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "A user or a group")->required();
    app.add_option("right", right_,
                   "read; write, which includes read; or owner, who may also split regions and "
                   "grant rights on these keys. It replaces an earlier grant on the same keys")
        ->check(CLI::IsMember({"read", "write", "owner"}))
        ->required();
    scope_.Declare(app);
    AddExamples(app, {"grant shop write --keyspace orders",
                      "grant analysts read --keyspace orders --db reports",
                      "grant files write --api-version 1 --prefix volume1"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (!ScopeArguments::NamesKeys(context)) return ScopeArguments::NoKeysNamed();
    auth::Right right = auth::kRead;
    for (const auth::Right other : {auth::kWrite, auth::kOwner}) {
      if (right_ == auth::NameOf(other)) right = other;
    }
    ASSIGN_OR_RETURN(const auth::v1::RightsChange change, scope_.ToChange(context, name_, right));
    RETURN_IF_ERROR(ChangeRights(context, change));
    return Result{GrantChangeToJson(change), FormatLine("{} has the right {} on {}", name_, right_,
                                                        auth::TextOf(change.grant().scope()))};
  }

  std::string name_;
  std::string right_;
  ScopeArguments scope_;
};

class RevokeCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    CLI::Option* const name = app.add_option("name", name_, "The user or group whose grant ends");
    scope_.Declare(app);
    CLI::Option* const file =
        app.add_option("--cert", file_, "Revoke the certificate in this PEM file instead, for good")
            ->type_name(kFileType)
            ->excludes(name);
    app.add_option("--serial", serial_, "Likewise, by its hexadecimal serial number")
        ->excludes(name, file);
    AddExamples(app, {"revoke shop --keyspace orders", "revoke --cert shop/shop.pem"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (!file_.empty() || !serial_.empty()) {
      if (scope_.is_given(context))
        return Misuse("a certificate is revoked for all keys: name none");
      return RevokeCertificate(context);
    }
    if (name_.empty())
      return Misuse("name a user or a group, or a certificate with --cert or --serial");
    if (!ScopeArguments::NamesKeys(context)) return ScopeArguments::NoKeysNamed();
    ASSIGN_OR_RETURN(const auth::v1::RightsChange change,
                     scope_.ToChange(context, name_, auth::v1::RIGHT_NONE));
    RETURN_IF_ERROR(ChangeRights(context, change));
    return Result{GrantChangeToJson(change), FormatLine("revoked the grant of {} on {}", name_,
                                                        auth::TextOf(change.grant().scope()))};
  }

  absl::StatusOr<Result> RevokeCertificate(CommandContext& context) const {
    auth::v1::RightsChange change;
    auth::v1::Certificate& certificate = *change.mutable_revoke_certificate();
    if (file_.empty()) {
      certificate.set_serial(CanonicalSerial());
    } else {
      ASSIGN_OR_RETURN(const std::string pem, ReadPem(file_));
      if (tls::IsAuthority(pem)) {
        return absl::InvalidArgumentError(fmt::format(
            "{} is the certificate of an authority, and revoking it would not affect those that "
            "it has issued: revoke each of them, or remove it from the servers' --security.ca",
            file_));
      }
      ASSIGN_OR_RETURN(certificate, CertificateIn(pem));
    }
    RETURN_IF_ERROR(ChangeRights(context, change));
    return Result{{{"serial", certificate.serial()}},
                  FormatLine("revoked the certificate {}", certificate.serial())};
  }

  // openssl prints "serial=0A1B" and "0a:1b".
  std::string CanonicalSerial() const {
    std::string digits = absl::AsciiStrToUpper(serial_.substr(serial_.find('=') + 1));
    std::erase_if(digits, [](char c) {
      return c == ':' || absl::ascii_isspace(static_cast<unsigned char>(c));
    });
    if (digits.starts_with("0X")) digits.erase(0, 2);
    while (digits.size() > 1 && digits.front() == '0') digits.erase(0, 1);
    return digits;
  }

  std::string name_;
  ScopeArguments scope_;
  std::string file_;
  std::string serial_;
};

std::string BarrierLifeText(const auth::v1::Settings& settings) {
  return config::FormatDuration(std::chrono::seconds(settings.barrier_life_seconds()));
}

class AccessShowCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    constexpr const char* kMeanings[] = {
        "certificates with the role client have all keys, unless they name a user",
        "certificates with the role client have all keys; servers log what grants would refuse",
        "certificates with the role client have only their grants"};
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    const auth::v1::Settings settings = auth::SettingsOf(state.head());
    Json json{{"mode", auth::NameOf(settings.mode())},
              {"barrier_life_seconds", settings.barrier_life_seconds()},
              {"grants", Json::array()},
              {"roles", Json::array()},
              {"revoked", Json::array()}};
    toolkit::Table table({"USER OR GROUP", "RIGHT", "ON"});
    auto holders = state.principals();
    holders.MergeFrom(state.guests());
    for (const auth::v1::Principal& holder : holders) {
      if (const auth::Role role = auth::RoleOf(holder); role != auth::Role::kNone) {
        json["roles"].push_back({{"name", holder.name()}, {"role", auth::NameOf(role)}});
        table.AddRow(
            {holder.name(), fmt::format("role {}", auth::NameOf(role)), "the whole cluster"});
      }
      for (const auth::v1::Grant& grant : holder.grants()) {
        if (context.names_keyspace && grant.scope().keyspace() != context.client_options.keyspace)
          continue;
        json["grants"].push_back({{"name", holder.name()}});
        json["grants"].back().update(GrantToJson(grant));
        table.AddRow(
            {holder.name(), std::string(auth::NameOf(grant.right())), auth::TextOf(grant.scope())});
      }
    }
    std::string text = fmt::format(
        "mode {}: {}\nGC barriers and feeds of users last at most {}\n",
        auth::NameOf(settings.mode()),
        auth::v1::Settings::Mode_IsValid(settings.mode()) ? kMeanings[settings.mode()] : "unknown",
        BarrierLifeText(settings));
    for (const auth::v1::Certificate& revoked : state.revoked()) {
      // `flotilla token list` has these.
      if (revoked.serial().size() == auth::kDigestDigits) continue;
      json["revoked"].push_back(revoked.serial());
      text += FormatLine("the certificate {} is revoked", revoked.serial());
    }
    json["deleted_users"] = Json::array();
    for (const std::string& name : state.head().deleted_users()) {
      json["deleted_users"].push_back(name);
      text += FormatLine("the certificates of the deleted user {} are refused", name);
    }
    if (!json["grants"].empty() || !json["roles"].empty()) text += "\n" + table.Take();
    return Result{std::move(json), std::move(text)};
  }
};

class AccessRoleCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "A user or a group")->required();
    app.add_option("role", role_,
                   "read: view the cluster and all keys; write: also change all keys; admin: all "
                   "that an administrator's certificate may; none: only its grants")
        ->check(CLI::IsMember({"none", "read", "write", "admin"}))
        ->required();
    AddExamples(app, {"access role sso:platform admin", "access role ada none"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    auth::v1::RightsChange change;
    change.set_name(name_);
    change.set_role(
        static_cast<auth::v1::Role>(auth::ParseRole(role_).value_or(auth::Role::kNone)));
    RETURN_IF_ERROR(ChangeRights(context, std::move(change)));
    return Result{{{"name", name_}, {"role", role_}},
                  FormatLine("{} has the role {}", name_, role_)};
  }

  std::string name_;
  std::string role_;
};

class AccessSetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option(
           "--mode", mode_,
           "For certificates with the role client. open: all keys, unless they name a user; "
           "log: all keys, and servers log what grants would refuse; enforce: only their grants")
        ->check(CLI::IsMember({"open", "log", "enforce"}));
    TakeTime(app.add_option("--barrier-life", life_seconds_,
                            "How long after its timestamp a user's GC barrier or feed may last"),
             60, 3650.0 * 86'400, Seconds::kWhole);
    AddExamples(app, {"access set --mode log", "access set --barrier-life 7d"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (mode_.empty() && life_seconds_ == 0) return Misuse("give --mode or --barrier-life");
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    auth::v1::RightsChange change;
    if (auto mode = auth::v1::Settings::OPEN;
        auth::v1::Settings::Mode_Parse(absl::AsciiStrToUpper(mode_), &mode)) {
      change.mutable_settings()->set_mode(mode);
    }
    if (life_seconds_ != 0) {
      change.mutable_settings()->set_barrier_life_seconds(static_cast<int64_t>(life_seconds_));
    }
    RETURN_IF_ERROR(ChangeRights(context, change));
    const auth::v1::Settings before = auth::SettingsOf(state.head());
    auth::v1::Settings after = before;
    after.MergeFrom(change.settings());
    return DescribeChanges(Json::object(), "access",
                           {{"mode", auth::NameOf(before.mode()), auth::NameOf(after.mode())},
                            {"barrier life", BarrierLifeText(before), BarrierLifeText(after)}});
  }

  std::string mode_;
  double life_seconds_ = 0;
};

}  // namespace

void DeclareGrantCommands(CommandTree& tree) {
  tree.Add<GrantCommand>(tree.root(), "grant", "Give a user or group a right on keys");
  tree.Add<RevokeCommand>(tree.root(), "revoke", "Take a grant away, or revoke a certificate");
  CLI::App& access =
      tree.AddGroup(tree.root(), "access", "All grants, and how strictly they apply");
  tree.Add<AccessShowCommand>(access, "show",
                              "Show the mode, the grants and the revoked certificates");
  tree.Add<AccessRoleCommand>(access, "role", "Give a user or group a role in the whole cluster");
  tree.Add<AccessSetCommand>(access, "set",
                             "Restrict the role client, or the life of users' barriers");
}

}  // namespace flotilla::cli
