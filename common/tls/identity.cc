#include "common/tls/identity.h"

#include <fmt/format.h>
#include <openssl/x509.h>
#include <poll.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/tls/openssl.h"

namespace flotilla::tls {
namespace {

// Bundles of all public authorities have a quarter of it.
constexpr uint64_t kMaxPemFileBytes = 1 << 20;

constexpr char kNoCertificate[] = "has no certificate in PEM format, or a truncated one";

// Anyone with the key can impersonate this process.
void WarnOfReaders(const std::string& key) {
  std::error_code error;
  const auto permissions = std::filesystem::status(key, error).permissions();
  if (error ||
      (permissions & std::filesystem::perms::others_read) == std::filesystem::perms::none) {
    return;
  }
  LOG_WARN("{}: every user of this machine can read this private key: chmod 600 {}", key, key);
}

absl::Status InvalidFileError(const std::string& path, std::string_view what) {
  return absl::InvalidArgumentError(ToAbsl(fmt::format("{}: {}", path, what)));
}

}  // namespace

std::string SystemCaFile() {
  // Those of Debian and Ubuntu, of Red Hat's systems, and of SUSE.
  constexpr const char* kPaths[] = {"/etc/ssl/certs/ca-certificates.crt",
                                    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                                    "/etc/ssl/ca-bundle.pem"};
  for (const char* const path : kPaths) {
    if (env::PosixFileSystem().Exists(path)) return path;
  }
  return "";
}

Identity::Identity(Files files, metrics::Registry* metrics, Rule rule, const Pause& pause)
    : files_(std::move(files)),
      rule_(std::move(rule)),
      expiry_(metrics->AddGauge(
          "flotilla_tls_certificate_expiry_timestamp_seconds",
          "Expiry time of the TLS certificate in use, in seconds since the Unix epoch")),
      scheduler_(&clock_) {
  Look();
  // Two files cannot be replaced in one step.
  constexpr int kRereads = 20;
  constexpr env::Duration kPause = kInterval / kRereads;
  for (int i = 0; i < kRereads && status() == Mismatch(); ++i) {
    if (pause != nullptr) {
      pause(kPause);
    } else {
      poll(nullptr, 0, static_cast<int>(env::Millis(kPause)));
    }
    Look();
  }
  waker_ = scheduler_.Add(this);
  scheduler_.Start();
}

Identity::~Identity() { scheduler_.Stop(); }

absl::Status Identity::status() const {
  MutexLock lock(mutex_);
  return status_;
}

std::shared_ptr<const Material> Identity::Current() const {
  MutexLock lock(mutex_);
  return current_;
}

std::shared_ptr<const Material> Identity::Reread() const {
  const env::Instant deadline = clock_.Now() + kInterval / 2;
  MutexLock lock(mutex_);
  if (rereads_.served < rereads_.overdue) return current_;
  const uint64_t own = ++rereads_.asked;
  waker_->Wake();
  while (rereads_.served < own && clock_.Now() < deadline) {
    has_reread_.WaitFor(mutex_, deadline - clock_.Now());
  }
  if (rereads_.served < own) rereads_.overdue = own;
  return current_;
}

bool Identity::RunOnce() {
  uint64_t asked = 0;
  {
    MutexLock lock(mutex_);
    asked = rereads_.asked;
    if (asked == rereads_.served && clock_.Now() < next_look_) return false;
  }
  Look();
  MutexLock lock(mutex_);
  rereads_.served = asked;
  has_reread_.NotifyAll();
  return false;
}

void Identity::Look() {
  next_look_ = clock_.Now() + kInterval;
  absl::StatusOr<Material> found = Read();
  // Also of files that are as they were: a certificate expires in its place.
  const absl::StatusOr<int64_t> expiry = found.ok() ? Check(*found) : found.status();
  const std::shared_ptr<const Material> before = Current();
  if (expiry.ok() && (before == nullptr || *found != *before)) {
    if (!files_.has_token()) {
      expiry_.Set(static_cast<double>(*expiry));
      WarnOfReaders(files_.key);
      LOG_INFO("TLS: using the certificate in {}, valid for {} hours", files_.cert,
               (*expiry - clock_.WallMillis() / 1000) / 3600);
    }
    MutexLock lock(mutex_);
    current_ = std::make_shared<const Material>(*std::move(found));
  }
  OnProblem(expiry.status());
}

absl::Status Identity::Mismatch() const {
  return InvalidFileError(files_.key, fmt::format("is not the key of {}", files_.cert));
}

void Identity::OnProblem(const absl::Status& problem) {
  problem_looks_ = problem == problem_ ? problem_looks_ + 1 : 1;
  problem_ = problem;
  MutexLock lock(mutex_);
  if (current_ == nullptr || problem.ok()) {
    status_ = problem;
  } else if (problem_looks_ == 2) {
    // Not at once: files are not replaced all at the same time.
    LOG_WARN("TLS: keeping the current certificate: {}", problem.ToString());
  }
}

absl::StatusOr<std::string> Identity::ReadText(const std::string& path) const {
  RETURN_IF_ERROR(CheckReadable(path));
  ASSIGN_OR_RETURN(std::string bytes, env::ReadFile(file_system_, path, kMaxPemFileBytes));
  absl::StatusOr<std::string> decoded = DecodeText(std::move(bytes));
  if (!decoded.ok()) return InvalidFileError(path, FromAbsl(decoded.status().message()));
  return decoded;
}

absl::StatusOr<Material> Identity::ReadWithToken() const {
  if (files_.ca.empty()) {
    return absl::InvalidArgumentError(
        "a token is sent only over TLS: give the file of the authorities too (--tls-ca)");
  }
  if (!files_.cert.empty() || !files_.key.empty() ||
      (!files_.token.empty() && !files_.token_file.empty())) {
    return absl::InvalidArgumentError("give only one of a certificate, a token and a token's file");
  }
  Material material;
  ASSIGN_OR_RETURN(material.ca, ReadText(files_.ca));
  std::string text = files_.token;
  if (text.empty()) {
    ASSIGN_OR_RETURN(text, ReadText(files_.token_file));
  }
  material.token = Trimmed(text, " \t\r\n");
  if (!material.token.empty() && material.token.size() <= kMaxTokenBytes &&
      std::ranges::all_of(material.token, [](char c) { return c > ' ' && c <= '~'; })) {
    return material;
  }
  return InvalidFileError(
      files_.token.empty() ? files_.token_file : "the token",
      fmt::format("a token is one word of 1 to {} ASCII characters", kMaxTokenBytes));
}

absl::StatusOr<Material> Identity::Read() const {
  if (files_.has_token()) return ReadWithToken();
  Material material;
  const std::pair<const std::string*, std::string*> parts[] = {
      {&files_.ca, &material.ca}, {&files_.cert, &material.cert}, {&files_.key, &material.key}};
  for (const auto& [path, text] : parts) {
    if (path == &files_.ca && !files_.has_ca) continue;
    if (path->empty()) {
      return absl::InvalidArgumentError(
          "TLS requires three files: of the authorities, of a certificate, and of its key; one is "
          "missing");
    }
    ASSIGN_OR_RETURN(*text, ReadText(*path));
  }
  return material;
}

absl::StatusOr<int64_t> Identity::Check(const Material& material) const {
  if (files_.has_ca && ReadCertificates(material.ca).empty()) {
    return InvalidFileError(files_.ca, kNoCertificate);
  }
  if (files_.has_token()) return 0;
  const std::vector<X509Ptr> chain = ReadCertificates(material.cert);
  if (chain.empty()) return InvalidFileError(files_.cert, kNoCertificate);
  const KeyPtr key = ReadKey(material.key);
  if (key == nullptr) {
    return InvalidFileError(files_.key, "has no private key in unencrypted PEM format");
  }
  if (X509_check_private_key(chain.front().get(), key.get()) != 1) {
    TakeError();
    return Mismatch();
  }
  const int64_t now = clock_.WallMillis() / 1000;
  if (ToUnixSeconds(X509_get0_notBefore(chain.front().get())) > now) {
    return InvalidFileError(files_.cert, "is not valid yet, according to this machine's clock");
  }
  const int64_t expiry = ToUnixSeconds(X509_get0_notAfter(chain.front().get()));
  if (expiry <= now) {
    return InvalidFileError(files_.cert, "has expired: replace it with a new one");
  }
  if (rule_ != nullptr) {
    if (const absl::Status status = rule_(material); !status.ok()) {
      return InvalidFileError(files_.cert, FromAbsl(status.message()));
    }
  }
  return expiry;
}

}  // namespace flotilla::tls
