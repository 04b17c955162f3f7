#include "common/tls/access.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::tls {
namespace {

constexpr Roles kEverybody = Role::kClient | Role::kAdmin | Role::kStore | Role::kPd;

bool Fits(std::string_view pattern, const std::vector<std::string>& names) {
  const bool ends_so = pattern.front() == '*';
  if (ends_so) pattern.remove_prefix(1);
  return std::any_of(names.begin(), names.end(), [&](const std::string& name) {
    return ends_so ? name.ends_with(pattern) : name == pattern;
  });
}

bool FitsAny(const std::vector<std::string>& patterns, const std::vector<std::string>& names) {
  return std::any_of(patterns.begin(), patterns.end(),
                     [&](const std::string& pattern) { return Fits(pattern, names); });
}

Roles RolesBy(const config::Security& lists, const std::vector<std::string>& names) {
  Roles roles = Role::kAnybody;
  if (FitsAny(lists.client_names, names)) roles = roles | Role::kClient;
  if (FitsAny(lists.store_names, names)) roles = roles | Role::kStore;
  if (FitsAny(lists.pd_names, names)) roles = roles | Role::kPd;
  if (FitsAny(lists.admin_names, names)) roles = roles | Role::kAdmin;
  if (FitsAny(lists.metrics_names, names)) roles = roles | Role::kMetrics;
  return roles;
}

}  // namespace

std::string Roles::ToString() const {
  constexpr std::pair<Role, const char*> kNames[] = {
      {Role::kAnybody, "anybody"}, {Role::kClient, "client"}, {Role::kStore, "store"},
      {Role::kPd, "pd"},           {Role::kAdmin, "admin"},   {Role::kMetrics, "metrics"}};
  std::string text;
  for (const auto& [role, name] : kNames) {
    if (!Meets(role)) continue;
    text += (text.empty() ? "" : " or ") + std::string(name);
  }
  return text;
}

// Process managers and load balancers, which have no certificate, ask for these.
bool AccessPolicy::IsProbe(std::string_view path) {
  return path == "/health" || path == "/ready" || path == "/ping";
}

Roles AccessPolicy::VisitorsOf(std::string_view path, bool changes) {
  // Profiles cost the server time, and slow requests name their callers.
  if (changes || path.starts_with("/debug/pprof/") || path.starts_with("/debug/slow"))
    return Role::kAdmin;
  if (path == "/metrics" || path == "/metrics/regions") return kEverybody | Role::kMetrics;
  return IsProbe(path) ? Role::kAnybody : kEverybody;
}

void AccessPolicy::SetLists(const config::Security& lists) {
  MutexLock lock(mutex_);
  lists_ = lists;
}

absl::Status AccessPolicy::SetLists(const config::Security& lists,
                                    const std::vector<std::string>& own_names) {
  RETURN_IF_ERROR(AccessPolicy(lists, self_).CheckSelf(own_names));
  SetLists(lists);
  return absl::OkStatus();
}

absl::Status AccessPolicy::CheckSelf(const std::vector<std::string>& names) const {
  if (RolesOf(names).Meets(self_)) return absl::OkStatus();
  config::Security lists;
  {
    MutexLock lock(mutex_);
    lists = lists_;
  }
  // A list of all certificates says nothing of this one. One with no role at all may serve alone.
  for (auto* list : {&lists.client_names, &lists.store_names, &lists.pd_names, &lists.admin_names,
                     &lists.metrics_names}) {
    std::erase(*list, "*");
  }
  if (!RolesBy(lists, names).Meets(kEverybody | Role::kMetrics)) return absl::OkStatus();
  const std::string self = Roles(self_).ToString();
  return absl::FailedPreconditionError(ToAbsl(fmt::format(
      "\"{}\" is the name of another role, not of {}: give this server its own certificate, such "
      "as {}.pem of `flotilla cert`, or put the name into security.{}-names",
      names.front(), self, self, self)));
}

Roles AccessPolicy::RolesOf(const std::vector<std::string>& names) const {
  MutexLock lock(mutex_);
  return RolesBy(lists_, names);
}

absl::Status CheckRoles(const std::vector<std::string>& names, Roles held, Roles wanted,
                        std::string_view what) {
  if (held.Meets(wanted)) return absl::OkStatus();
  if (names.empty()) {
    return absl::UnauthenticatedError(
        ToAbsl(fmt::format("{} requires a certificate with the role {}; none was presented", what,
                           wanted.ToString())));
  }
  return absl::PermissionDeniedError(
      ToAbsl(fmt::format("{} requires the role {}, which the certificate of \"{}\" does not have "
                         "(see the server's options security.*-names{})",
                         what, wanted.ToString(), names.front(),
                         held == Role::kAnybody ? ", and `flotilla user list`" : "")));
}

}  // namespace flotilla::tls
