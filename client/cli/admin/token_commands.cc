// `flotilla token` and `flotilla issuer`: how users are identified without certificates.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "client/cli/admin/rights_client.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/jwt/jwt.h"

namespace flotilla::cli {
namespace {

// It lets scanners for leaked secrets recognize a token.
constexpr char kUserTokenPrefix[] = "flu_";

std::string IdOfToken(const auth::v1::Certificate& token) {
  return token.serial().substr(0, auth::kTokenIdDigits);
}

Json TokenToJson(const std::string& user, const auth::v1::Certificate& token) {
  return {{"id", IdOfToken(token)},
          {"user", user},
          {"expires_at_ms", token.expires_at() == 0 ? Json() : Json(token.expires_at() * 1000)}};
}

// "-" is standard input.
absl::StatusOr<std::string> ReadTextArgument(const std::string& path, const Console& console) {
  if (path != "-") return ReadPem(path);
  ASSIGN_OR_RETURN(std::string bytes, ReadValueArgument(path, console));
  return DecodeText(std::move(bytes));
}

class UserTokenCreateCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("user", user_, "The user whose rights it has")->required();
    TakeTime(app.add_option("--expires", life_seconds_, "How long it is valid; default: for ever"),
             1, 36500.0 * 86'400, Seconds::kWhole);
    AddExamples(app, {"token create shop --expires 90d > shop.token"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const std::string secret = kUserTokenPrefix + absl::WebSafeBase64Escape(tls::RandomSecret(32));
    auth::v1::RightsChange change;
    change.set_name(user_);
    auth::v1::Certificate& token = *change.mutable_add_token();
    token.set_serial(auth::DigestOf(secret));
    if (life_seconds_ > 0) {
      token.set_expires_at(context.clock.WallMillis() / 1000 + static_cast<int64_t>(life_seconds_));
    }
    RETURN_IF_ERROR(ChangeRights(context, change));
    Json json = TokenToJson(user_, token);
    json["token"] = secret;
    return Result{std::move(json), secret + "\n"};
  }

  std::string user_;
  double life_seconds_ = 0;
};

class UserTokenListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    std::set<std::string> revoked;
    for (const auth::v1::Certificate& one : state.revoked()) revoked.insert(one.serial());
    Json list = Json::array();
    toolkit::Table table({"ID", "USER", "EXPIRES (UTC)", "STATE"});
    for (const auth::v1::Principal& user : state.principals()) {
      for (const auth::v1::Certificate& token : user.tokens()) {
        const int64_t end_ms = token.expires_at() * 1000;
        const char* status =
            end_ms != 0 && end_ms <= context.clock.WallMillis() ? "expired" : "valid";
        if (revoked.contains(token.serial())) status = "revoked";
        list.push_back(TokenToJson(user.name(), token));
        list.back()["state"] = status;
        table.AddRow({IdOfToken(token), user.name(),
                      end_ms == 0 ? "never" : toolkit::UtcText(end_ms), status});
      }
    }
    return Result{{{"tokens", std::move(list)}}, table.Take()};
  }
};

class UserTokenRevokeCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    CLI::Option* const id = app.add_option("id", id_, "As `flotilla token list` shows it");
    app.add_option("--file", file_,
                   "Revoke the token or JWT in this file instead; - is standard input")
        ->type_name(kFileType)
        ->excludes(id);
    AddExamples(app, {"token revoke 9F86D081884C", "token revoke --file leaked.jwt"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (id_.empty() && file_.empty()) return Misuse("give the id of a token, or --file");
    auth::v1::RightsChange change;
    ASSIGN_OR_RETURN(*change.mutable_revoke_certificate(), Find(context));
    RETURN_IF_ERROR(ChangeRights(context, change));
    const std::string id = IdOfToken(change.revoke_certificate());
    return Result{{{"id", id}}, FormatLine("revoked the token {}", id)};
  }

  absl::StatusOr<auth::v1::Certificate> Find(CommandContext& context) const {
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    std::string id = absl::AsciiStrToUpper(id_);
    if (!file_.empty()) {
      ASSIGN_OR_RETURN(const std::string text, ReadTextArgument(file_, context.console));
      const std::string_view token = Trimmed(text, " \t\r\n");
      auth::v1::Certificate jwt;
      jwt.set_serial(auth::DigestOf(token));
      jwt.set_expires_at(jwt::ExpiryOf(token));
      if (jwt.expires_at() != 0) return jwt;
      id = IdOfToken(jwt);
    }
    for (const auth::v1::Principal& user : state.principals()) {
      const auto token = std::ranges::find(user.tokens(), id, IdOfToken);
      if (token != user.tokens().end()) return *token;
    }
    return absl::NotFoundError(
        file_.empty() ? "no token has this id: see `flotilla token list`, or use --file"
                      : "the file holds neither a JWT nor a token of this cluster");
  }

  std::string id_;
  std::string file_;
};

std::string JwksUriOf(const auth::v1::Issuer& issuer) {
  return issuer.has_source() && issuer.source().jwks_uri().empty() ? "auto"
                                                                   : issuer.source().jwks_uri();
}

Json IssuerToJson(const auth::v1::Issuer& issuer) {
  return {{"name", issuer.name()},
          {"url", issuer.url()},
          {"jwks_uri", issuer.has_source() ? Json(JwksUriOf(issuer)) : Json()},
          {"audience", issuer.audience()},
          {"user_claim", issuer.user_claim()},
          {"groups_claim", issuer.groups_claim().empty() ? Json() : Json(issuer.groups_claim())}};
}

class IssuerSetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Its users and groups are called NAME:CLAIM")->required();
    CLI::Option* const keys =
        app.add_option(
               "--keys", keys_,
               "File with its public keys, a JWK set; - is standard input. PD then fetches none")
            ->type_name(kFileType);
    app.add_option("--jwks-uri", jwks_uri_,
                   "Where PD fetches its keys; auto, the default for a new issuer: where the "
                   "OpenID configuration at --url says")
        ->excludes(keys);
    app.add_option("--jwks-ca", ca_,
                   "PEM file with the authorities that PD trusts when it fetches; system, the "
                   "default: those of its machine")
        ->type_name(kFileType)
        ->excludes(keys);
    const auto add = [&app](const char* option, std::string* text, const char* help) {
      app.add_option(option, *text, help);
    };
    add("--url", &url_, "The claim iss of its tokens; required for a new issuer");
    add("--audience", &audience_, "What the claim aud must include; default: flotilla");
    add("--user-claim", &user_claim_, "The claim that names the user; default: sub");
    app.add_option("--groups-claim", groups_claim_,
                   "The claim that lists its groups, such as realm_access.roles; default: none");
    AddExamples(
        app, {"issuer set k8s --url https://kubernetes.default.svc.cluster.local --keys jwks.json",
              "issuer set sso --url https://sso.example.com --user-claim email "
              "--groups-claim groups"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    std::string keys;
    if (!keys_.empty()) {
      ASSIGN_OR_RETURN(const std::string text, ReadTextArgument(keys_, context.console));
      ASSIGN_OR_RETURN(keys, jwt::SigningKeysIn(text));
    }
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    auth::v1::RightsChange change;
    auth::v1::Issuer& issuer = *change.mutable_issuer();
    issuer.set_name(name_);
    issuer.set_audience("flotilla");
    issuer.set_user_claim("sub");
    const auto known = std::ranges::find(state.head().issuers(), name_, &auth::v1::Issuer::name);
    if (known != state.head().issuers().end()) issuer = *known;
    if (!keys.empty()) issuer.set_keys(keys);
    if (!url_.empty()) issuer.set_url(url_);
    if (!audience_.empty()) issuer.set_audience(audience_);
    if (!user_claim_.empty()) issuer.set_user_claim(user_claim_);
    if (groups_claim_.has_value()) issuer.set_groups_claim(*groups_claim_);
    if (issuer.url().empty()) return Misuse("a new issuer needs --url");
    RETURN_IF_ERROR(SetSource(issuer));
    RETURN_IF_ERROR(issuer.has_source() ? SetFetchedIssuer(context, change)
                                        : ChangeRights(context, change));
    return Result{IssuerToJson(issuer),
                  FormatLine("JWTs of {} for the audience {} identify the users {}:<{}>",
                             issuer.url(), issuer.audience(), name_, issuer.user_claim())};
  }

  absl::Status SetSource(auth::v1::Issuer& issuer) const {
    if (!keys_.empty()) issuer.clear_source();
    if (issuer.keys().empty()) {
      issuer.set_keys(auth::kNoKeysYet);
      issuer.mutable_source();
    }
    if (!jwks_uri_.empty())
      issuer.mutable_source()->set_jwks_uri(jwks_uri_ == "auto" ? "" : jwks_uri_);
    if (ca_ == "system") {
      issuer.mutable_source()->clear_ca();
    } else if (!ca_.empty()) {
      ASSIGN_OR_RETURN(*issuer.mutable_source()->mutable_ca(), ReadPem(ca_));
    }
    return absl::OkStatus();
  }

  std::string name_;
  std::string keys_;
  std::string jwks_uri_;
  std::string ca_;
  std::string url_;
  std::string audience_;
  std::string user_claim_;
  std::optional<std::string> groups_claim_;
};

class IssuerListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const auth::v1::State state, LoadRights(context));
    Json list = Json::array();
    toolkit::Table table({"NAME", "URL", "AUDIENCE", "USER CLAIM", "GROUPS CLAIM", "JWKS URI"});
    for (const auth::v1::Issuer& one : state.head().issuers()) {
      list.push_back(IssuerToJson(one));
      table.AddRow({one.name(), one.url(), one.audience(), one.user_claim(), one.groups_claim(),
                    JwksUriOf(one)});
    }
    return Result{{{"issuers", std::move(list)}}, table.Take()};
  }
};

class IssuerDeleteCommand final : public ResultCommand {
  void Declare(CLI::App& app) override { app.add_option("name", name_, "Its name")->required(); }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    auth::v1::RightsChange change;
    change.mutable_issuer()->set_name(name_);
    RETURN_IF_ERROR(ChangeRights(context, std::move(change)));
    return Result{{{"name", name_}}, FormatLine("deleted issuer {}", name_)};
  }

  std::string name_;
};

}  // namespace

void DeclareTokenCommands(CommandTree& tree) {
  CLI::App& token = tree.AddGroup(tree.root(), "token", "Tokens, which identify users");
  tree.Add<UserTokenListCommand>(token, "list", "List the tokens, without their secrets");
  tree.Add<UserTokenCreateCommand>(token, "create", "Create a token, and print it this one time");
  tree.Add<UserTokenRevokeCommand>(token, "revoke", "Revoke a token or a JWT, and end its streams");
  CLI::App& issuer = tree.AddGroup(tree.root(), "issuer", "Issuers of JWTs, such as Kubernetes");
  tree.Add<IssuerListCommand>(issuer, "list", "List the issuers");
  tree.Add<IssuerSetCommand>(issuer, "set",
                             "Trust an issuer, or change its keys; what is not given stays");
  tree.Add<IssuerDeleteCommand>(issuer, "delete", "Refuse an issuer's JWTs; its users stay");
}

}  // namespace flotilla::cli
