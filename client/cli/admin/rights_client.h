// What the commands for users, groups and grants share: their calls to PD, and their output.
#ifndef FLOTILLA_CLIENT_CLI_ADMIN_RIGHTS_CLIENT_H_
#define FLOTILLA_CLIENT_CLI_ADMIN_RIGHTS_CLIENT_H_

#include <string>

#include "client/cli/admin/cert_files.h"
#include "client/cli/command.h"
#include "flotilla/auth.pb.h"

namespace flotilla::cli {

// All of it for an administrator, and a user's own part for a user.
absl::StatusOr<auth::v1::State> LoadRights(CommandContext& context);

// Makes the change, and returns when all stores that are up enforce it.
absl::Status ChangeRights(CommandContext& context, auth::v1::RightsChange change);

// Sets an issuer that has a source, and returns when PD has fetched its keys and the stores have
// them.
absl::Status SetFetchedIssuer(CommandContext& context, const auth::v1::RightsChange& change);

// The certificate in a PEM text. InvalidArgument: it has none.
absl::StatusOr<auth::v1::Certificate> CertificateIn(const std::string& pem);
// Has PD record the certificate, so that it can be revoked with its user, and writes its files.
absl::StatusOr<Result> DeliverCertificate(CommandContext& context, const UserCertificate& issued);

// {"keyspace", "prefix" or "database", "right"}
Json GrantToJson(const auth::v1::Grant& grant);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_ADMIN_RIGHTS_CLIENT_H_
