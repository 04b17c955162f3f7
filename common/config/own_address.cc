#include "common/config/own_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <limits>
#include <map>
#include <memory>
#include <sstream>

#include "common/base/status_macros.h"
#include "common/config/address.h"
#include "spdlog/fmt/fmt.h"

namespace flotilla::config {
namespace {

constexpr char kIpv4Routes[] = "/proc/net/route";
constexpr char kIpv6Routes[] = "/proc/net/ipv6_route";
constexpr uint32_t kNoRoute = std::numeric_limits<uint32_t>::max();

std::string TextOf(const char* path) {
  std::ifstream file(path);
  return std::string(std::istreambuf_iterator<char>(file), {});
}

bool IsIpv6(const InterfaceAddress& address) { return address.host.find(':') != std::string::npos; }

// Empty when other machines cannot reach it.
std::string HostOf(const sockaddr* address) {
  char text[INET6_ADDRSTRLEN] = "";
  if (address->sa_family == AF_INET) {
    const in_addr& host = reinterpret_cast<const sockaddr_in*>(address)->sin_addr;
    const uint32_t number = ntohl(host.s_addr);
    const bool is_local = number >> 24 == 127 || number >> 16 == 0xA9FE;  // 169.254.0.0/16
    if (!is_local) inet_ntop(AF_INET, &host, text, sizeof(text));
  } else if (address->sa_family == AF_INET6) {
    const in6_addr& host = reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
    const bool is_local = IN6_IS_ADDR_LOOPBACK(&host) || IN6_IS_ADDR_LINKLOCAL(&host);
    if (!is_local) inet_ntop(AF_INET6, &host, text, sizeof(text));
  }
  return text;
}

// The lowest metric of a default route by interface.
std::map<std::string, uint32_t> DefaultRoutes(std::string_view text, bool is_ipv6) {
  // Columns, see proc(5) and the kernel's route.c: IPv4 has the interface first, then destination,
  // gateway, flags, two counters, metric and mask; IPv6 destination, its length, source, its
  // length, next hop, metric, two counters, flags and the interface.
  const size_t destination = is_ipv6 ? 0 : 1, mask = is_ipv6 ? 1 : 7;
  const size_t metric = is_ipv6 ? 5 : 6, interface = is_ipv6 ? 9 : 0;
  std::map<std::string, uint32_t> routes;
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream fields(line);
    const std::vector<std::string> columns{std::istream_iterator<std::string>(fields), {}};
    if (columns.size() <= std::max(mask, interface)) continue;
    const auto is_zero = [&](size_t column) {
      return columns[column].find_first_not_of('0') == std::string::npos;
    };
    if (!is_zero(destination) || !is_zero(mask) || columns[interface] == "lo") continue;
    const auto cost =
        static_cast<uint32_t>(std::strtoul(columns[metric].c_str(), nullptr, is_ipv6 ? 16 : 10));
    const auto [known, is_new] = routes.emplace(columns[interface], cost);
    known->second = std::min(known->second, cost);
  }
  return routes;
}

}  // namespace

void SortByRoute(std::vector<InterfaceAddress>& addresses, std::string_view ipv4_routes,
                 std::string_view ipv6_routes) {
  const std::map<std::string, uint32_t> routes[] = {DefaultRoutes(ipv4_routes, false),
                                                    DefaultRoutes(ipv6_routes, true)};
  const auto rank = [&routes](const InterfaceAddress& address) {
    const std::map<std::string, uint32_t>& family = routes[IsIpv6(address) ? 1 : 0];
    const auto route = family.find(address.interface);
    const uint32_t cost = route == family.end() ? kNoRoute : route->second;
    return std::make_tuple(cost == kNoRoute, IsIpv6(address), cost);
  };
  std::stable_sort(addresses.begin(), addresses.end(),
                   [&rank](const auto& a, const auto& b) { return rank(a) < rank(b); });
}

std::vector<InterfaceAddress> OwnAddresses() {
  std::vector<InterfaceAddress> addresses;
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) return addresses;
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owner(first, &freeifaddrs);
  for (const ifaddrs* at = first; at != nullptr; at = at->ifa_next) {
    const bool is_up = (at->ifa_flags & IFF_UP) != 0 && (at->ifa_flags & IFF_LOOPBACK) == 0;
    if (!is_up || at->ifa_addr == nullptr) continue;
    const std::string host = HostOf(at->ifa_addr);
    if (!host.empty()) addresses.push_back({at->ifa_name, host});
  }
  SortByRoute(addresses, TextOf(kIpv4Routes), TextOf(kIpv6Routes));
  return addresses;
}

absl::StatusOr<std::string> AdvertisedAddress(const std::string& listen,
                                              const std::string& advertise,
                                              const std::vector<InterfaceAddress>& own) {
  const std::string given = advertise.empty() ? listen : WithPortOf(advertise, listen);
  ASSIGN_OR_RETURN(Address address, ParseAddress(given, {AddressUse::kListen}));
  const std::string option = advertise.empty() ? "listen" : "advertise";
  if (address.host.find('%') != std::string::npos) {
    return absl::InvalidArgumentError(fmt::format(
        "{}: other machines cannot connect to {}, whose IPv6 zone is local: give --advertise",
        option, given));
  }
  if (!address.IsWildcard()) return given;
  for (const InterfaceAddress& candidate : own) {
    // 0.0.0.0 is IPv4 alone, the others both families.
    if (address.host == "0.0.0.0" && IsIpv6(candidate)) continue;
    address.host = candidate.host;
    return address.ToString();
  }
  return absl::InvalidArgumentError(fmt::format(
      "{}: {} stands for all addresses of this machine, and it has none that other machines can "
      "reach: give --advertise, the address for clients and other servers",
      option, given));
}

std::string WithHostOf(const std::string& advertised, const std::string& listen) {
  absl::StatusOr<Address> address = ParseAddress(listen, {AddressUse::kListen});
  const absl::StatusOr<Address> shown = ParseAddress(advertised, {AddressUse::kListen});
  if (!address.ok() || !shown.ok() || !address->IsWildcard()) return listen;
  address->host = shown->host;
  return address->ToString();
}

std::string WithPortOf(const std::string& advertised, const std::string& listen) {
  absl::StatusOr<Address> address = ParseAddress(advertised, {AddressUse::kListen});
  const absl::StatusOr<Address> bound = ParseAddress(listen, {AddressUse::kListen});
  if (!address.ok() || !bound.ok() || address->port != 0) return advertised;
  address->port = bound->port;
  return address->ToString();
}

std::string DescribeAdvertised(const std::string& listen, const std::string& advertise,
                               const std::string& advertised) {
  if (advertised == (advertise.empty() ? listen : WithPortOf(advertise, listen))) return "";
  return fmt::format(
      "advertise: clients and other servers get {}, because {} stands for all addresses of this "
      "machine; --advertise sets another",
      advertised, advertise.empty() ? listen : advertise);
}

}  // namespace flotilla::config
