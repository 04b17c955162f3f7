// Authorization: the names in a certificate give it roles, and each method of a server requires one
// of some roles. docs/operating/security.md explains it to users.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_TLS_ACCESS_H_
#define FLOTILLA_COMMON_TLS_ACCESS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/config/security.h"

namespace flotilla::tls {

enum class Role : uint8_t {
  // Every client that can connect.
  kAnybody = 1,
  kClient = 2,
  kStore = 4,
  kPd = 8,
  kAdmin = 16,
  // Reads the page /metrics, and nothing else.
  kMetrics = 32,
};

// Some roles.
class Roles {
 public:
  constexpr Roles(Role role) : bits_(static_cast<uint8_t>(role)) {}  // NOLINT: a role is a set.

  constexpr Roles operator|(Roles other) const { return Roles(bits_ | other.bits_); }
  constexpr bool Meets(Roles other) const { return (bits_ & other.bits_) != 0; }
  constexpr bool Includes(Roles other) const { return (bits_ & other.bits_) == other.bits_; }
  constexpr bool operator==(const Roles&) const = default;
  // "client or admin".
  std::string ToString() const;

 private:
  constexpr explicit Roles(int bits) : bits_(static_cast<uint8_t>(bits)) {}
  uint8_t bits_;
};

constexpr Roles operator|(Role a, Role b) { return Roles(a) | b; }

// Whether a certificate with these `names` and the roles `held` may do `what`, which takes one of
// the roles `wanted`. Unauthenticated: there is no certificate. PermissionDenied names the roles.
absl::Status CheckRoles(const std::vector<std::string>& names, Roles held, Roles wanted,
                        std::string_view what);

class AccessPolicy {
 public:
  // `self`: the role of this server.
  AccessPolicy(const config::Security& lists, Role self) : self_(self), lists_(lists) {}

  Role self() const { return self_; }

  // Other names from now on, also for connections that are open.
  void SetLists(const config::Security& lists);
  // Sets the lists, unless CheckSelf(`own_names`) would then fail.
  absl::Status SetLists(const config::Security& lists, const std::vector<std::string>& own_names);

  // Health checks over HTTP, which come without a certificate.
  static bool IsProbe(std::string_view path);
  // Roles that may read a page of the HTTP server, or change something there.
  static Roles VisitorsOf(std::string_view path, bool changes);

  // Whether this server may be called by these names itself. FailedPrecondition: they are another
  // role's, such as a client's.
  absl::Status CheckSelf(const std::vector<std::string>& names) const;

  // Returns the roles of a certificate with these names.
  Roles RolesOf(const std::vector<std::string>& names) const;
  absl::Status Check(const std::vector<std::string>& names, Roles roles,
                     std::string_view what) const {
    return CheckRoles(names, RolesOf(names), roles, what);
  }

 private:
  const Role self_;
  mutable Mutex mutex_;
  config::Security lists_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::tls

#endif  // FLOTILLA_COMMON_TLS_ACCESS_H_
