// The administrator's certificate of the cluster that the Debian package sets up on one machine.
#ifndef FLOTILLA_CLIENT_CLI_PACKAGE_CERTIFICATE_H_
#define FLOTILLA_CLIENT_CLI_PACKAGE_CERTIFICATE_H_

#include <string>

#include "flotilla/client/options.h"

namespace flotilla::cli {

// Gives it to `options` if they have that cluster's address and no credentials, and this user may
// read its key. `root` precedes the package's paths.
void AddPackageCertificate(const std::string& root, client::ClientOptions& options);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_PACKAGE_CERTIFICATE_H_
