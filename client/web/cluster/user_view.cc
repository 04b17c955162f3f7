#include "client/web/cluster/user_view.h"

#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "client/sdk/pd_call.h"
#include "common/auth/visible.h"
#include "common/base/status_macros.h"

namespace flotilla::web {
namespace {

using toolkit::Json;

Json HolderToJson(const auth::v1::Principal& holder, const std::set<std::string>& revoked) {
  Json json{{"name", holder.name()},
            {"is_group", holder.is_group()},
            {"role", auth::NameOf(auth::RoleOf(holder))},
            {"groups", std::vector<std::string>(holder.groups().begin(), holder.groups().end())},
            {"grants", Json::array()}};
  for (const auth::v1::Grant& grant : holder.grants()) {
    const auth::v1::Scope& scope = grant.scope();
    json["grants"].push_back({{"right", auth::NameOf(grant.right())},
                              {"text", auth::TextOf(scope)},
                              {"keyspace", scope.keyspace()},
                              {"prefix_hex", absl::BytesToHexString(scope.prefix())},
                              {"database", scope.database()}});
  }
  const auto expiries = [&revoked](const auto& credentials) {
    std::vector<int64_t> seconds;
    for (const auth::v1::Certificate& one : credentials) {
      if (!revoked.contains(one.serial())) seconds.push_back(one.expires_at());
    }
    return seconds;
  };
  json["certificates"] = expiries(holder.certificates());
  json["tokens"] = expiries(holder.tokens());
  return json;
}

absl::StatusOr<auth::v1::State> UsersSeenBy(const Backend& backend, const Login& login) {
  if (!login.caller->is_admin()) {
    if (login.is_user()) return auth::VisiblePart(*backend.users().state(), *login.caller);
    return absl::PermissionDeniedError("the list of users requires the role admin");
  }
  if (backend.options().tls.ca.empty()) return auth::v1::State();
  ASSIGN_OR_RETURN(client::Admin* const admin, backend.admin());
  ASSIGN_OR_RETURN(auto response,
                   client::CallPd<auth::v1::GetResponse>(&admin->pd(), "flotilla.auth.v1.Auth/Get",
                                                         auth::v1::GetRequest()));
  return std::move(*response.mutable_state());
}

}  // namespace

absl::StatusOr<Json> DescribeUsers(const Backend& backend, const Login& login) {
  ASSIGN_OR_RETURN(const auth::v1::State state, UsersSeenBy(backend, login));
  std::set<std::string> revoked;
  for (const auth::v1::Certificate& one : state.revoked()) revoked.insert(one.serial());
  Json json{{"has_tls", !backend.options().tls.ca.empty()},
            {"has_keyspaces", backend.options().api_version == client::ApiVersion::kV2},
            {"mode", auth::NameOf(state.head().settings().mode())},
            {"holders", Json::array()},
            {"guests", Json::array()},
            {"issuers", Json::array()}};
  for (const auto& one : state.principals()) json["holders"].push_back(HolderToJson(one, revoked));
  for (const auto& one : state.guests()) json["guests"].push_back(HolderToJson(one, revoked));
  for (const auth::v1::Issuer& one : state.head().issuers()) {
    json["issuers"].push_back(
        {{"name", one.name()}, {"url", one.url()}, {"is_fetched", one.has_source()}});
  }
  return json;
}

}  // namespace flotilla::web
