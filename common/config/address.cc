#include "common/config/address.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "spdlog/fmt/fmt.h"

namespace flotilla::config {
namespace {

constexpr std::string_view kSpace = " \t\r\n";
constexpr size_t kMaxHostBytes = 253;  // RFC 1035
constexpr size_t kMaxQuotedBytes = 100;
constexpr int kMaxPort = 65535;

// The problem with `text`, which is quoted up to a bound, what cannot be seen as its bytes.
absl::Status Bad(std::string_view text, std::string_view problem) {
  std::string quoted;
  for (const char c : text.substr(0, kMaxQuotedBytes)) {
    const auto byte = static_cast<unsigned char>(c);
    quoted += byte < 0x20 || byte >= 0x7F ? fmt::format("\\x{:02x}", byte) : std::string(1, c);
  }
  if (text.size() > kMaxQuotedBytes) quoted += "...";
  return absl::InvalidArgumentError(fmt::format("\"{}\": {}", quoted, problem));
}

// In its shortest form, with its zone; nothing when it is not an IPv6 address.
std::optional<std::string> CanonicalIpv6(std::string_view text) {
  const size_t percent = text.find('%');
  in6_addr parsed = {};
  if (inet_pton(AF_INET6, std::string(text.substr(0, percent)).c_str(), &parsed) != 1) return {};
  char shortest[INET6_ADDRSTRLEN];
  std::string result = inet_ntop(AF_INET6, &parsed, shortest, sizeof(shortest));
  if (percent == text.npos) return result;
  std::string_view zone = text.substr(percent + 1);
  // In an URL the sign before the zone is itself encoded: "%25eth0".
  if (zone.size() > 2 && zone.substr(0, 2) == "25") zone.remove_prefix(2);
  const bool is_zone = !zone.empty() && std::all_of(zone.begin(), zone.end(), [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.' || c == '@';
  });
  if (!is_zone) return {};
  return result + "%" + std::string(zone);
}

bool IsIpv4(const std::string& host) {
  in_addr parsed = {};
  return inet_pton(AF_INET, host.c_str(), &parsed) == 1;
}

// Empty: it is the name of a host or an IPv4 address.
std::string ProblemOfName(std::string_view host) {
  if (host.size() > kMaxHostBytes) {
    return fmt::format("the host has {} characters, {} are allowed", host.size(), kMaxHostBytes);
  }
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  const auto bad =
      std::find_if(host.begin(), host.end(), [&](char c) { return !is_allowed(c) && c != '.'; });
  if (bad != host.end()) {
    const auto byte = static_cast<unsigned char>(*bad);
    const std::string shown =
        byte >= 0x20 && byte < 0x7F ? std::string(1, *bad) : fmt::format("\\x{:02x}", byte);
    return fmt::format("a host has letters, digits, '-', '_' and '.', but here is '{}'", shown);
  }
  if (host.front() == '.' || host.find("..") != host.npos) return "the host has an empty part";
  if (std::none_of(host.begin(), host.end(),
                   [](char c) { return !absl::ascii_isdigit(c) && c != '.'; }) &&
      !IsIpv4(std::string(host))) {
    return host.find('.') == host.npos
               ? fmt::format("{} is a number, not a host; with a port it is host:port", host)
               : fmt::format("{} is not an IPv4 address", host);
  }
  return "";
}

struct HostAndPort {
  std::string host;
  std::optional<std::string_view> port;
};

// "::1", "2001:db8::1:20160": several colons and no brackets.
absl::StatusOr<HostAndPort> SplitBareIpv6(std::string_view text, std::string_view rest) {
  const size_t colon = rest.rfind(':');
  const std::string_view port = rest.substr(colon + 1);
  const std::optional<std::string> whole = CanonicalIpv6(rest);
  std::optional<std::string> host = CanonicalIpv6(rest.substr(0, colon));
  if (!std::all_of(port.begin(), port.end(), absl::ascii_isdigit)) host.reset();
  if (whole && host) {
    return Bad(text, fmt::format("is ambiguous: write [{}]:{} with port {}, or [{}]", *host, port,
                                 port, *whole));
  }
  if (whole) return HostAndPort{*whole, std::nullopt};
  if (host) return HostAndPort{*host, port};
  return Bad(text, "is neither host:port nor an IPv6 address; write [IPV6]:PORT");
}

absl::StatusOr<HostAndPort> Split(std::string_view text, std::string_view rest) {
  if (rest.front() == '[') {
    const size_t end = rest.find(']');
    if (end == rest.npos) return Bad(text, "the bracket [ is not closed");
    const std::optional<std::string> host = CanonicalIpv6(rest.substr(1, end - 1));
    if (!host) return Bad(text, "the text in brackets is not an IPv6 address");
    const std::string_view after = rest.substr(end + 1);
    if (after.empty()) return HostAndPort{*host, std::nullopt};
    if (after.front() != ':') return Bad(text, "after the bracket ] only :PORT may follow");
    return HostAndPort{*host, after.substr(1)};
  }
  const size_t colon = rest.find(':');
  if (colon != rest.npos && rest.find(':', colon + 1) != rest.npos) {
    return SplitBareIpv6(text, rest);
  }
  HostAndPort split{std::string(rest.substr(0, colon)), std::nullopt};
  if (colon != rest.npos) split.port = rest.substr(colon + 1);
  if (split.host.empty()) return split;
  if (const std::string problem = ProblemOfName(split.host); !problem.empty()) {
    return Bad(text, problem);
  }
  return split;
}

absl::StatusOr<int> ParsePort(std::string_view text, std::optional<std::string_view> port,
                              const AddressRules& rules) {
  if (!port.has_value()) {
    if (rules.default_port != 0 || rules.use == AddressUse::kAdvertise) return rules.default_port;
    return Bad(text, "the port is missing, host:port");
  }
  if (port->empty()) return Bad(text, "there is no port after the colon");
  if (!std::all_of(port->begin(), port->end(), absl::ascii_isdigit)) {
    return Bad(text, "the port is not a number");
  }
  int number = 0;
  const auto [end, error] = std::from_chars(port->data(), port->data() + port->size(), number);
  if (error != std::errc() || number > kMaxPort) {
    return Bad(text, fmt::format("the port is above {}", kMaxPort));
  }
  if (number == 0 && rules.use == AddressUse::kConnect)
    return Bad(text, "port 0 is not valid here");
  return number;
}

// Takes http:// or https:// off the front, and slashes off the end.
absl::Status TakeScheme(std::string_view text, std::string_view& rest, bool& wants_tls) {
  if (const size_t end = rest.find("://"); end != rest.npos) {
    const std::string scheme = absl::AsciiStrToLower(ToAbsl(rest.substr(0, end)));
    if (scheme != "http" && scheme != "https") {
      return Bad(text, "only http:// and https:// may precede an address");
    }
    wants_tls = scheme == "https";
    rest.remove_prefix(end + 3);
  }
  while (!rest.empty() && rest.back() == '/') rest.remove_suffix(1);
  if (rest.find_first_of("/?#") != rest.npos) return Bad(text, "an address has no path");
  if (rest.find('@') != rest.npos && rest.find('%') == rest.npos) {
    return Bad(text, "an address has no user");
  }
  return absl::OkStatus();
}

absl::Status CheckUse(std::string_view text, const Address& address, AddressUse use) {
  if (use == AddressUse::kConnect && address.host.empty()) {
    return Bad(text,
               fmt::format("the host is missing; this machine is 127.0.0.1:{}", address.port));
  }
  if (use == AddressUse::kAdvertise && address.host.find('%') != std::string::npos) {
    return Bad(text, "other machines cannot use an address with a zone");
  }
  return absl::OkStatus();
}

}  // namespace

std::string Address::ToString() const {
  const bool is_ipv6 = host.find(':') != std::string::npos;
  return is_ipv6 ? fmt::format("[{}]:{}", host, port) : fmt::format("{}:{}", host, port);
}

bool Address::IsWildcard() const {
  return host.empty() || host == "0.0.0.0" || host == "::" || host == "::ffff:0.0.0.0";
}

bool Address::IsLoopback() const {
  if (absl::AsciiStrToLower(host) == "localhost") return true;
  in_addr v4 = {};
  if (inet_pton(AF_INET, host.c_str(), &v4) == 1) return ntohl(v4.s_addr) >> 24 == 127;
  in6_addr v6 = {};
  if (inet_pton(AF_INET6, host.substr(0, host.find('%')).c_str(), &v6) != 1) return false;
  return IN6_IS_ADDR_LOOPBACK(&v6) || (IN6_IS_ADDR_V4MAPPED(&v6) && v6.s6_addr[12] == 127);
}

absl::StatusOr<Address> ParseAddress(std::string_view text, const AddressRules& rules) {
  std::string_view rest = Trimmed(text, kSpace);
  Address address;
  RETURN_IF_ERROR(TakeScheme(text, rest, address.wants_tls));
  if (rest.empty()) return Bad(text, "is not an address: expected host:port");
  ASSIGN_OR_RETURN(HostAndPort split, Split(text, rest));
  ASSIGN_OR_RETURN(address.port, ParsePort(text, split.port, rules));
  address.host = std::move(split.host);
  RETURN_IF_ERROR(CheckUse(text, address, rules.use));
  return address;
}

absl::StatusOr<std::vector<Address>> ParseAddresses(std::string_view text,
                                                    const AddressRules& rules) {
  constexpr std::string_view kSeparators = ", \t\r\n";
  std::vector<Address> addresses;
  for (size_t at = text.find_first_not_of(kSeparators); at != text.npos;
       at = text.find_first_not_of(kSeparators, at)) {
    const size_t end = std::min(text.find_first_of(kSeparators, at), text.size());
    ASSIGN_OR_RETURN(Address address, ParseAddress(text.substr(at, end - at), rules));
    at = end;
    const bool is_known = std::any_of(
        addresses.begin(), addresses.end(),
        [&address](const Address& other) { return other.ToString() == address.ToString(); });
    if (!is_known) addresses.push_back(std::move(address));
  }
  return addresses;
}

}  // namespace flotilla::config
