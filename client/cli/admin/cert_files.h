// The files that `flotilla cert` makes in a directory, by the role or user that holds them.
#ifndef FLOTILLA_CLIENT_CLI_ADMIN_CERT_FILES_H_
#define FLOTILLA_CLIENT_CLI_ADMIN_CERT_FILES_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "common/tls/certificate_authority.h"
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

// Times are in seconds since the Unix epoch. It begins a little earlier, to allow for clock skew.
tls::Validity ValidityOf(int64_t now, int64_t days);
// "2026-03-04".
std::string DateOf(int64_t unix_seconds);

absl::StatusOr<std::string> ReadPem(const std::string& path);
// FailedPrecondition: it has expired by `now`.
absl::StatusOr<tls::CertificateAuthority> LoadAuthority(const std::string& directory, int64_t now);
// Both files are complete before either is replaced: a full disk leaves the old pair, and readers
// see a mismatch only between two renames.
absl::Status WritePair(const std::string& directory, const std::string& holder,
                       const tls::KeyPair& pair);

// It is not written yet.
struct UserCertificate {
  std::string user;
  std::string directory;
  tls::KeyPair pair;
  // The text of the authority's ca.pem.
  std::string authorities;
};

// By the authority in `authority_directory`. Fails unless the user's files can go to `directory`.
absl::StatusOr<UserCertificate> IssueCertificate(const std::string& authority_directory,
                                                 const std::string& user,
                                                 const std::string& directory,
                                                 tls::Validity validity);
// Writes the files of TlsFilesOf(directory, user).
absl::Status WriteCertificate(const UserCertificate& certificate);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_ADMIN_CERT_FILES_H_
