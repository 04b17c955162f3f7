// By which address others reach a server that listens on all addresses of its machine.
#ifndef FLOTILLA_COMMON_CONFIG_OWN_ADDRESS_H_
#define FLOTILLA_COMMON_CONFIG_OWN_ADDRESS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace flotilla::config {

struct InterfaceAddress {
  std::string interface;
  std::string host;  // IPv4 or IPv6, without brackets.
};

// Returns the addresses that other machines may reach: those of interfaces that are up, without
// loopback and link-local ones. Interfaces with a default route come first, IPv4 before IPv6.
std::vector<InterfaceAddress> OwnAddresses();

// The order of OwnAddresses. `ipv4_routes` and `ipv6_routes` are as Linux has them in
// /proc/net/route and /proc/net/ipv6_route.
void SortByRoute(std::vector<InterfaceAddress>& addresses, std::string_view ipv4_routes,
                 std::string_view ipv6_routes);

// `advertise` if it is given, else `listen`; a host that stands for all addresses of the machine is
// replaced by the first of `own` that `listen` covers. Both are host:port or empty, as options hold
// them. InvalidArgument, naming the option, when others could not connect to the result.
absl::StatusOr<std::string> AdvertisedAddress(const std::string& listen,
                                              const std::string& advertise,
                                              const std::vector<InterfaceAddress>& own);

// Returns the address of a second port that listens at `listen`. If `listen` stands for all
// addresses, the host is taken from `advertised`. An empty `listen` stays empty.
std::string WithHostOf(const std::string& advertised, const std::string& listen);

// `advertised`, with the port of `listen` where its own is 0, which stood for any free one.
std::string WithPortOf(const std::string& advertised, const std::string& listen);

// For log and --check-config, when `advertised` is not what the options name; else empty.
std::string DescribeAdvertised(const std::string& listen, const std::string& advertise,
                               const std::string& advertised);

}  // namespace flotilla::config

#endif  // FLOTILLA_COMMON_CONFIG_OWN_ADDRESS_H_
