#include "client/cli/package_certificate.h"

#include <unistd.h>

#include <fstream>
#include <vector>

#include "client/cli/admin/cert_files.h"

namespace flotilla::cli {
namespace {

// deploy/systemd/set-up makes this folder.
constexpr char kPackageCertificates[] = "/etc/flotilla/local-certs";

// The package may be there only for its programs, or have got other options. The default address
// then belongs to another cluster, such as one of `flotilla up`.
bool HasPdRunWithThem(const std::string& root) {
  if (access((root + "/var/lib/flotilla/pd").c_str(), F_OK) != 0) return false;
  std::ifstream options(root + "/etc/flotilla/pd.toml");
  for (std::string line; std::getline(options, line);) {
    if (line.find(kPackageCertificates) < line.find('#')) return true;
  }
  return false;
}

}  // namespace

void AddPackageCertificate(const std::string& root, client::ClientOptions& options) {
  const bool is_local = options.pd_addresses == client::ClientOptions().pd_addresses ||
                        options.pd_addresses == std::vector<std::string>{"localhost:2379"};
  const bool has_credentials = !options.tls.ca.empty() || !options.tls.cert.empty() ||
                               !options.tls.key.empty() || !options.token.empty() ||
                               !options.token_file.empty();
  if (!is_local || has_credentials) return;
  const client::TlsFiles files = TlsFilesOf(root + kPackageCertificates, "admin");
  if (access(files.key.c_str(), R_OK) == 0 && HasPdRunWithThem(root)) options.tls = files;
}

}  // namespace flotilla::cli
