#include "common/tls/guard.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/x509_vfy.h>

#include <algorithm>
#include <limits>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/env/clock.h"
#include "common/tls/openssl.h"

namespace flotilla::tls {
namespace {

// Not what is in it.
void FreeStack(STACK_OF(X509) * stack) { sk_X509_free(stack); }

std::string SerialOf(const X509* certificate) {
  const ASN1_INTEGER* const serial = X509_get0_serialNumber(certificate);
  const unsigned char* const bytes = ASN1_STRING_get0_data(serial);
  const std::string digits =
      fmt::format("{:02X}", fmt::join(bytes, bytes + ASN1_STRING_length(serial), ""));
  const size_t first = digits.find_first_not_of('0');
  return first == std::string::npos ? "0" : digits.substr(first);
}

// A server whose certificate is refused by others would appear to work.
absl::Status CheckServer(const Material& material, const AccessPolicy& access) {
  const std::shared_ptr<const PeerCertificate> own = PeerCertificate::Read(material.cert);
  const int64_t now = env::SystemClock().WallMillis() / 1000;
  const absl::Status status = own->Check(PeerCertificate::End::kServer, material.ca, now);
  if (!status.ok()) {
    return absl::InvalidArgumentError(ToAbsl(fmt::format(
        "clients and other servers would refuse it ({}): give this server a certificate for "
        "servers by an authority in security.ca, as `flotilla cert` makes them",
        FromAbsl(status.message()))));
  }
  return access.CheckSelf(own->names());
}

}  // namespace

std::shared_ptr<const PeerCertificate> PeerCertificate::Read(std::string_view chain) {
  const std::vector<X509Ptr> certificates = ReadCertificates(chain);
  if (certificates.empty()) return nullptr;
  std::vector<X509*> pointers;
  pointers.reserve(certificates.size());
  for (const X509Ptr& certificate : certificates) pointers.push_back(certificate.get());
  return std::make_shared<const PeerCertificate>(pointers);
}

PeerCertificate::PeerCertificate(const std::vector<X509*>& chain)
    : names_(NamesOf(chain.front())),
      serial_(SerialOf(chain.front())),
      expiry_(std::numeric_limits<int64_t>::max()) {
  for (X509* const certificate : chain) {
    expiry_ = std::min(expiry_, ToUnixSeconds(X509_get0_notAfter(certificate)));
    X509_up_ref(certificate);
    chain_.emplace_back(certificate, &X509_free);
  }
}

absl::Status PeerCertificate::Check(End end, std::string_view authorities,
                                    int64_t unix_seconds) const {
  const StorePtr trusted = MakeTrustStore(authorities);
  using StackPtr = std::unique_ptr<STACK_OF(X509), Freer<FreeStack>>;
  const StackPtr others(sk_X509_new_null());
  for (size_t i = 1; i < chain_.size(); ++i) sk_X509_push(others.get(), chain_[i].get());
  const std::unique_ptr<X509_STORE_CTX, Freer<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
  X509_STORE_CTX_init(check.get(), trusted.get(), chain_.front().get(), others.get());
  X509_STORE_CTX_set_default(check.get(), end == End::kClient ? "ssl_client" : "ssl_server");
  X509_VERIFY_PARAM_set_time(X509_STORE_CTX_get0_param(check.get()), unix_seconds);
  if (X509_verify_cert(check.get()) == 1) return absl::OkStatus();
  const std::string why = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get()));
  TakeError();
  return absl::UnauthenticatedError(why);
}

Guard::Guard(const config::Security& security, Role self, metrics::Registry* metrics) {
  if (!security.has_tls()) return;
  access = std::make_shared<AccessPolicy>(security, self);
  identity = std::make_shared<Identity>(
      Files{security.ca, security.cert, security.key}, metrics,
      [access = access](const Material& material) { return CheckServer(material, *access); });
}

void Guard::Reload(const config::Security& security, std::vector<std::string>& changed) const {
  if (identity == nullptr) return;
  std::vector<std::string> lists;
  std::erase_if(changed, [&lists](const std::string& name) {
    if (!name.starts_with("security.") || !name.ends_with("-names")) return false;
    lists.push_back(name);
    return true;
  });
  if (lists.empty()) return;
  const auto own = PeerCertificate::Read(identity->Current()->cert);
  const absl::Status status = access->SetLists(security, own->names());
  if (status.ok()) {
    LOG_INFO("{}: the new names are in effect", fmt::join(lists, ", "));
  } else {
    LOG_ERROR("{}: the old names stay in effect, because with the new ones {}",
              fmt::join(lists, ", "), FromAbsl(status.message()));
  }
}

void Guard::WarnIfOpen(const std::string& address) const {
  if (identity != nullptr || address.empty() || config::IsLoopback(address)) return;
  LOG_WARN("{} is served without TLS (--insecure): every machine that can connect has all rights",
           address);
}

}  // namespace flotilla::tls
