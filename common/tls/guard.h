// A server's TLS identity and its access rules. Without TLS it is empty: connections are not
// encrypted, and every client has all rights.
#ifndef FLOTILLA_COMMON_TLS_GUARD_H_
#define FLOTILLA_COMMON_TLS_GUARD_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/tls/access.h"
#include "common/tls/identity.h"

// OpenSSL's.
struct x509_st;

namespace flotilla::tls {

// The certificate that the other end of a connection has shown, with those between it and its
// authority. gRPC's connections and those of the HTTP server are read alike here.
//
// Thread-safe: nothing changes once it was made.
class PeerCertificate {
 public:
  // `chain`: PEM texts, the other end's own certificate first. Null: there is none.
  static std::shared_ptr<const PeerCertificate> Read(std::string_view chain);
  // Takes a reference of each.
  explicit PeerCertificate(const std::vector<x509_st*>& chain);

  // The common name, then the alternative names. They say what its holder may do (AccessPolicy).
  const std::vector<std::string>& names() const { return names_; }

  // Upper-case hexadecimal digits without leading zeros.
  const std::string& serial() const { return serial_; }

  // When the first one of the chain expires, in seconds since the epoch.
  int64_t expiry() const { return expiry_; }

  // What its holder is in a new connection.
  enum class End { kClient, kServer };
  // Whether the other end, which trusts `authorities` (PEM texts), would take it at `unix_seconds`.
  // Unauthenticated, with OpenSSL's reason: it has expired, they do not vouch for it, or it is not
  // for that purpose.
  absl::Status Check(End end, std::string_view authorities, int64_t unix_seconds) const;

 private:
  std::vector<std::shared_ptr<x509_st>> chain_;
  std::vector<std::string> names_;
  std::string serial_;
  int64_t expiry_;
};

struct Guard {
  Guard() = default;
  // As configured for a server of the role `self`. `metrics` must outlive the guard.
  Guard(const config::Security& security, Role self, metrics::Registry* metrics);

  // OK, or what is wrong with the files and what to do.
  absl::Status status() const {
    return identity == nullptr ? absl::OkStatus() : identity->status();
  }

  // Options have new values: takes over the lists of names by role, also for connections that are
  // open, and removes the names of these options from `changed`. Lists by which this server's own
  // certificate would be another role's are refused with an error in the log.
  void Reload(const config::Security& security, std::vector<std::string>& changed) const;

  // Without TLS, a line in the log if other machines can reach what listens at `address`.
  void WarnIfOpen(const std::string& address) const;

  // Both or none.
  std::shared_ptr<Identity> identity;
  std::shared_ptr<AccessPolicy> access;
};

}  // namespace flotilla::tls

#endif  // FLOTILLA_COMMON_TLS_GUARD_H_
