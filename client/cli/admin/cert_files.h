// The files that `flotilla cert` makes in a directory, by the role of their holder.
#ifndef FLOTILLA_CLIENT_CLI_ADMIN_CERT_FILES_H_
#define FLOTILLA_CLIENT_CLI_ADMIN_CERT_FILES_H_

#include <string>

#include "flotilla/client/options.h"

namespace flotilla::cli {

inline std::string CertPath(const std::string& directory, const std::string& holder) {
  return directory + "/" + holder + ".pem";
}
inline std::string KeyPath(const std::string& directory, const std::string& holder) {
  return directory + "/" + holder + "-key.pem";
}

// What the holder of a role needs: client, store, pd or admin.
inline client::TlsFiles TlsFilesOf(const std::string& directory, const std::string& role) {
  return {CertPath(directory, "ca"), CertPath(directory, role), KeyPath(directory, role)};
}

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_ADMIN_CERT_FILES_H_
