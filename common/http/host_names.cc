#include "common/http/host_names.h"

#include <arpa/inet.h>
#include <resolv.h>

#include <algorithm>
#include <optional>
#include <string_view>

#include "absl/strings/ascii.h"
#include "common/base/bytes.h"
#include "common/config/address.h"

namespace flotilla::http {
namespace {

// No name can be registered in them (RFC 2606, 6761, 6762, 8375), or Kubernetes makes them.
constexpr const char* kPrivateDomains[] = {".localhost", ".local", ".internal",  ".test",
                                           ".lan",       ".svc",   ".home.arpa", ".localdomain"};

std::string InLowerCase(std::string_view name) {
  std::string lower = absl::AsciiStrToLower(ToAbsl(name));
  if (lower.ends_with('.')) lower.pop_back();
  return lower;
}

// Nothing: it is malformed.
std::optional<std::string> HostOf(std::string_view address) {
  const auto parsed = config::ParseAddress(
      address, {.use = config::AddressUse::kListen, .default_port = config::kPdPort});
  if (!parsed.ok()) return std::nullopt;
  return InLowerCase(parsed->host);
}

bool IsAddress(const std::string& host) {
  in_addr bytes = {};
  return host.find(':') != std::string::npos || inet_pton(AF_INET, host.c_str(), &bytes) == 1;
}

// The domains in which this machine looks up short names: its own organisation's, or those of its
// Kubernetes cluster.
std::vector<std::string> SearchDomains() {
  std::vector<std::string> domains;
  struct __res_state state = {};
  if (res_ninit(&state) != 0) return domains;
  for (int i = 0; i < MAXDNSRCH && state.dnsrch[i] != nullptr; ++i) {
    const std::string domain = InLowerCase(state.dnsrch[i]);
    // A whole top-level domain has no single owner.
    if (domain.find('.') != std::string::npos) domains.push_back("." + domain);
  }
  res_nclose(&state);
  return domains;
}

}  // namespace

HostNames::HostNames(const std::vector<std::string>& names) : names_(SearchDomains()) {
  names_.insert(names_.end(), std::begin(kPrivateDomains), std::end(kPrivateDomains));
  for (const std::string& name : names) {
    const bool is_domain = name.starts_with("*.");
    const std::optional<std::string> host = HostOf(is_domain ? name.substr(2) : name);
    if (host.has_value() && !host->empty()) names_.push_back(is_domain ? "." + *host : *host);
  }
}

bool HostNames::Allows(const Message& request) {
  const std::string_view header = request.Header("host").value_or("");
  if (header.empty() || header == last_allowed_) return true;
  const std::optional<std::string> host = HostOf(header);
  const auto fits = [&](const std::string& name) {
    return name.front() == '.' ? host->ends_with(name) : *host == name;
  };
  const bool is_allowed =
      host.has_value() && (host->find('.') == std::string::npos || IsAddress(*host) ||
                           std::any_of(names_.begin(), names_.end(), fits));
  if (is_allowed) last_allowed_ = header;
  return is_allowed;
}

}  // namespace flotilla::http
