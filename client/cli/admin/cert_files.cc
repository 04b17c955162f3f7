#include "client/cli/admin/cert_files.h"

#include <fcntl.h>
#include <spdlog/fmt/fmt.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/env/posix_file_system.h"

namespace flotilla::cli {
namespace {

constexpr int64_t kClockSkewSeconds = 3600;
constexpr uint64_t kMaxPemBytes = 1 << 20;
// X.509 allows no longer common name.
constexpr size_t kMaxCommonNameBytes = 64;
constexpr mode_t kForAll = 0644;
constexpr mode_t kForOwner = 0600;

// The file is never more readable than `mode` allows.
absl::Status WriteNewFile(const std::string& path, const std::string& text, mode_t mode) {
  unlink(path.c_str());
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (fd < 0) return absl::ErrnoToStatus(errno, "cannot write " + path);
  // A short write on a full disk does not set errno.
  errno = ENOSPC;
  const bool written =
      write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) && fsync(fd) == 0;
  const absl::Status failure = absl::ErrnoToStatus(errno, "cannot write " + path);
  close(fd);
  return written ? absl::OkStatus() : failure;
}

}  // namespace

tls::Validity ValidityOf(int64_t now, int64_t days) {
  return {now - kClockSkewSeconds, now + days * 86'400};
}

std::string DateOf(int64_t unix_seconds) {
  return toolkit::UtcText(unix_seconds * 1000).substr(0, 10);
}

absl::StatusOr<std::string> ReadPem(const std::string& path) {
  return env::ReadFile(env::PosixFileSystem(), path, kMaxPemBytes);
}

absl::StatusOr<tls::CertificateAuthority> LoadAuthority(const std::string& directory, int64_t now) {
  const std::string path = CertPath(directory, "ca");
  tls::KeyPair pair;
  ASSIGN_OR_RETURN(pair.cert, ReadPem(path));
  ASSIGN_OR_RETURN(pair.key, ReadPem(KeyPath(directory, "ca")));
  auto authority = tls::CertificateAuthority::Load(std::move(pair));
  if (!authority.ok()) {
    return absl::Status(authority.status().code(),
                        fmt::format("{}: {}", path, FromAbsl(authority.status().message())));
  }
  const int64_t expiry = tls::ExpiryOf(authority->pair().cert);
  if (expiry > now) return authority;
  return absl::FailedPreconditionError(fmt::format(
      "the authority {} expired on {}: --replace creates a new one", path, DateOf(expiry)));
}

absl::Status WritePair(const std::string& directory, const std::string& holder,
                       const tls::KeyPair& pair) {
  const std::string key = KeyPath(directory, holder);
  const std::string cert = CertPath(directory, holder);
  absl::Status status = WriteNewFile(key + ".new", pair.key, kForOwner);
  if (status.ok()) status = WriteNewFile(cert + ".new", pair.cert, kForAll);
  for (const std::string& path : {key, cert}) {
    const std::string next = path + ".new";
    if (status.ok() && rename(next.c_str(), path.c_str()) != 0) {
      status = absl::ErrnoToStatus(errno, "cannot write " + path);
    }
    if (!status.ok()) unlink(next.c_str());
  }
  return status;
}

absl::StatusOr<UserCertificate> IssueCertificate(const std::string& authority_directory,
                                                 const std::string& user,
                                                 const std::string& directory,
                                                 tls::Validity validity) {
  if (user.size() > kMaxCommonNameBytes || user.find('/') != std::string::npos || user == "ca") {
    return absl::InvalidArgumentError(fmt::format(
        "this command issues certificates for names of at most {} characters without '/', other "
        "than ca; use your own authority for {}",
        kMaxCommonNameBytes, user));
  }
  std::error_code error;
  // It would get the authority's key along, and could overwrite the certificate of a role.
  if (std::filesystem::exists(KeyPath(directory, "ca"), error)) {
    return absl::InvalidArgumentError(fmt::format(
        "{} holds the key of an authority: give the user a directory of its own", directory));
  }
  ASSIGN_OR_RETURN(const tls::CertificateAuthority authority,
                   LoadAuthority(authority_directory, validity.from + kClockSkewSeconds));
  validity.until = std::min(validity.until, tls::ExpiryOf(authority.pair().cert));
  ASSIGN_OR_RETURN(tls::KeyPair pair, authority.Issue(user, {}, validity));
  std::filesystem::create_directories(directory, error);
  if (error)
    return absl::UnknownError(fmt::format("cannot create {}: {}", directory, error.message()));
  std::string plain = directory;
  while (plain.size() > 1 && plain.back() == '/') plain.pop_back();
  return UserCertificate{user, std::move(plain), std::move(pair), authority.pair().cert};
}

absl::Status WriteCertificate(const UserCertificate& certificate) {
  const std::string authorities = CertPath(certificate.directory, "ca");
  RETURN_IF_ERROR(WriteNewFile(authorities + ".new", certificate.authorities, kForAll));
  if (rename((authorities + ".new").c_str(), authorities.c_str()) != 0) {
    return absl::ErrnoToStatus(errno, "cannot write " + authorities);
  }
  return WritePair(certificate.directory, certificate.user, certificate.pair);
}

}  // namespace flotilla::cli
