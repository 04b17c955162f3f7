#include "common/http/origins.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "common/base/bytes.h"
#include "common/config/address.h"

namespace flotilla::http {
namespace {

bool IsWildcard(const Site& pattern) { return pattern.host.starts_with("*."); }

bool IsIpAddress(std::string_view host) {
  return host.starts_with('[') || host.find_first_not_of("0123456789.") == host.npos;
}

bool CoversHost(const Site& pattern, std::string_view host) {
  return IsWildcard(pattern) ? host.ends_with(std::string_view(pattern.host).substr(1))
                             : host == pattern.host;
}

// Browsers leave the default port out of an origin.
bool HasPortOf(const Site& site, const Site& origin) {
  return site.port == origin.port ||
         (origin.port.empty() && site.port == (origin.scheme == "https" ? "443" : "80"));
}

// False for the origin "null", for instance.
bool NamesSite(const Site& origin) { return !origin.scheme.empty() && !origin.host.empty(); }

bool IsSame(const Site& site, const Site& origin) {
  return site.host == origin.host && HasPortOf(site, origin);
}

// Each proxy appends to these headers, and the first one has seen the browser's request.
std::string FirstOf(const Message& request, std::string_view header) {
  const std::vector<std::string> values = request.HeaderList(header);
  return values.empty() ? "" : values.front();
}

}  // namespace

Site Site::Of(std::string_view text) {
  Site site;
  const std::string lower = absl::AsciiStrToLower(ToAbsl(Trimmed(text, " /")));
  text = lower;
  if (const size_t end = text.find("://"); end != text.npos) {
    site.scheme = text.substr(0, end);
    text.remove_prefix(end + 3);
  }
  const size_t colon = text.rfind(':');
  const bool has_port =
      colon != text.npos && text.find_first_not_of("0123456789", colon + 1) == text.npos;
  site.host = has_port ? text.substr(0, colon) : text;
  if (has_port) site.port = text.substr(colon + 1);
  return site;
}

Site Site::Requested(const Message& request) {
  const std::string forwarded = FirstOf(request, "x-forwarded-host");
  return Of(forwarded.empty() ? request.Header("host").value_or("") : forwarded);
}

bool OriginMatchesHost(const Message& request) {
  const std::optional<std::string_view> header = request.Header("origin");
  if (!header.has_value()) return true;
  const Site origin = Site::Of(*header);
  return NamesSite(origin) && IsSame(Site::Of(request.Header("host").value_or("")), origin);
}

absl::Status CheckOriginPattern(std::string_view text) {
  const Site site = Site::Of(text);
  const std::string host = site.host.substr(IsWildcard(site) ? 2 : 0);
  const std::string address = site.port.empty() ? host : host + ":" + site.port;
  if (!site.scheme.empty() && host.find_first_of("/*") == host.npos &&
      config::ParseAddress(address, {config::AddressUse::kConnect, /*default_port=*/80}).ok()) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      fmt::format("\"{}\" is not an origin: give scheme, host and port without a path, such as "
                  "https://app.example.com, https://*.example.com or http://localhost:5173",
                  text));
}

Origins::Origins(const std::vector<std::string>& hosts, const std::vector<std::string>& listed) {
  for (const std::string& host : hosts) hosts_.push_back(Site::Of(host));
  for (const std::string& origin : listed) listed_.push_back(Site::Of(origin));
}

bool Origins::IsOwn(const Message& request) const {
  // The browser's own verdict also holds behind a proxy that rewrites Host. Browsers send it only
  // over HTTPS and to loopback.
  if (const std::optional<std::string_view> site = request.Header("sec-fetch-site")) {
    return *site == "same-origin" || *site == "none";
  }
  if (OriginMatchesHost(request)) return true;
  const Site origin = Site::Of(request.Header("origin").value_or(""));
  if (!NamesSite(origin)) return false;
  // A page of another origin cannot set X-Forwarded-* without a preflight, which is refused.
  Site requested = Site::Requested(request);
  if (IsSame(requested, origin)) return true;
  if (requested.port.empty()) requested.port = FirstOf(request, "x-forwarded-port");
  if (IsSame(requested, origin)) return true;
  // If the proxy passes the public name on, a page of one name under a wildcard must not send
  // requests to another.
  const auto is_requested = [&](const Site& name) { return CoversHost(name, requested.host); };
  const bool has_other_name =
      requested.host != origin.host &&
      (request.Header("x-forwarded-host").has_value() ||
       (!IsIpAddress(requested.host) && std::any_of(hosts_.begin(), hosts_.end(), is_requested)));
  return std::any_of(hosts_.begin(), hosts_.end(), [&](const Site& name) {
    return CoversHost(name, origin.host) && HasPortOf(name, origin) &&
           !(IsWildcard(name) && has_other_name);
  });
}

bool Origins::IsListed(const Message& request) const {
  if (listed_.empty()) return false;
  const Site origin = Site::Of(request.Header("origin").value_or(""));
  return std::any_of(listed_.begin(), listed_.end(), [&](const Site& pattern) {
    return pattern.scheme == origin.scheme && CoversHost(pattern, origin.host) &&
           HasPortOf(pattern, origin);
  });
}

}  // namespace flotilla::http
