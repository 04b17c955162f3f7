#include "client/cli/admin/rights_client.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "client/sdk/pd_call.h"
#include "client/toolkit/byte_text.h"
#include "common/auth/rights.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/tls/guard.h"

namespace flotilla::cli {
namespace {

// Longer than PD takes to notice that a store is silent.
constexpr double kSpreadSeconds = 30;

template <typename Response, typename Request>
absl::StatusOr<Response> CallAuth(CommandContext& context, const std::string& method,
                                  Request request) {
  ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
  return client::CallPd<Response>(&admin->pd(), "flotilla.auth.v1.Auth/" + method,
                                  std::move(request));
}

absl::Status AwaitSpread(CommandContext& context, uint64_t version) {
  auth::v1::GetSpreadRequest question;
  question.set_version(version);
  auth::v1::GetSpreadResponse spread;
  RETURN_IF_ERROR(Patience(kSpreadSeconds)
                      .Await(context, "the change is made, but not all stores enforce it yet",
                             [&]() -> absl::StatusOr<bool> {
                               ASSIGN_OR_RETURN(spread, CallAuth<auth::v1::GetSpreadResponse>(
                                                            context, "GetSpread", question));
                               return spread.waiting_stores().empty() &&
                                      spread.waiting_web_servers() == 0;
                             }));
  for (const uint64_t store : spread.silent_stores()) {
    context.console.err << "flotilla: store " << store
                        << " does not report to PD, and keeps the old rights until it does\n";
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<auth::v1::State> LoadRights(CommandContext& context) {
  ASSIGN_OR_RETURN(auto response,
                   CallAuth<auth::v1::GetResponse>(context, "Get", auth::v1::GetRequest()));
  return std::move(*response.mutable_state());
}

absl::Status ChangeRights(CommandContext& context, auth::v1::RightsChange change) {
  auth::v1::ChangeRequest request;
  *request.mutable_change() = std::move(change);
  ASSIGN_OR_RETURN(const auto changed,
                   CallAuth<auth::v1::ChangeResponse>(context, "Change", std::move(request)));
  return AwaitSpread(context, changed.version());
}

absl::Status SetFetchedIssuer(CommandContext& context, const auth::v1::RightsChange& change) {
  using Status = auth::v1::GetStatusResponse;
  RETURN_IF_ERROR(ChangeRights(context, change));
  Status status;
  const auto own = [&] {
    return std::ranges::find(status.fetches(), change.issuer().name(), &Status::Fetch::issuer);
  };
  const auto has_tried = [&]() -> absl::StatusOr<bool> {
    ASSIGN_OR_RETURN(status, CallAuth<Status>(context, "GetStatus", auth::v1::GetStatusRequest()));
    return own() != status.fetches().end();
  };
  RETURN_IF_ERROR(
      Patience(kSpreadSeconds)
          .Await(context, "the issuer is set, but PD has not fetched its keys yet", has_tried));
  if (own()->error().empty()) return AwaitSpread(context, status.version());
  return absl::FailedPreconditionError(
      "the issuer is set, but PD cannot fetch its keys, and keeps trying: " + own()->error());
}

absl::StatusOr<auth::v1::Certificate> CertificateIn(const std::string& pem) {
  const auto read = tls::PeerCertificate::Read(pem);
  if (read == nullptr)
    return absl::InvalidArgumentError("the file has no certificate in PEM format");
  auth::v1::Certificate certificate;
  certificate.set_serial(read->serial());
  // Not that of the chain: the certificate may outlive an intermediate one that is issued again.
  certificate.set_expires_at(tls::ExpiryOf(pem));
  return certificate;
}

absl::StatusOr<Result> DeliverCertificate(CommandContext& context, const UserCertificate& issued) {
  ASSIGN_OR_RETURN(const auth::v1::Certificate certificate, CertificateIn(issued.pair.cert));
  auth::v1::RightsChange change;
  change.set_name(issued.user);
  *change.mutable_add_certificate() = certificate;
  RETURN_IF_ERROR(ChangeRights(context, std::move(change)));
  RETURN_IF_ERROR(WriteCertificate(issued));
  const client::TlsFiles files = TlsFilesOf(issued.directory, issued.user);
  const std::string expires = DateOf(certificate.expires_at());
  return Result{{{"user", issued.user},
                 {"serial", certificate.serial()},
                 {"expires", expires},
                 {"ca", files.ca},
                 {"cert", files.cert},
                 {"key", files.key}},
                fmt::format("issued the certificate {} for {}, valid until {}. To use it:\n"
                            "  export FLOTILLA_CA={} FLOTILLA_CERT={} FLOTILLA_KEY={}\n",
                            certificate.serial(), Printable(issued.user), expires,
                            ShellWord(files.ca), ShellWord(files.cert), ShellWord(files.key))};
}

Json GrantToJson(const auth::v1::Grant& grant) {
  const auth::v1::Scope& scope = grant.scope();
  Json json{{"keyspace", scope.keyspace().empty() ? Json() : Json(scope.keyspace())}};
  if (scope.has_prefix()) json["prefix"] = toolkit::ToText(scope.prefix());
  if (scope.has_database()) json["database"] = scope.database();
  if (grant.right() != auth::v1::RIGHT_NONE) json["right"] = auth::NameOf(grant.right());
  return json;
}

}  // namespace flotilla::cli
