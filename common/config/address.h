// Addresses of servers: the one parser for options, files, programs and the client library.
//
// Accepted: "host", "host:port", "[::1]:2379", "::1" and all of these as people copy them from
// other tools, with http:// or https:// before them, a slash or spaces around them. A missing port
// is the default port. What has two readings, such as "fe80::1:2379", is refused with both.
#ifndef FLOTILLA_COMMON_CONFIG_ADDRESS_H_
#define FLOTILLA_COMMON_CONFIG_ADDRESS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace flotilla::config {

inline constexpr int kPdPort = 2379;
inline constexpr int kStorePort = 20160;

struct Address {
  // A name, an IPv4 address or an IPv6 address without brackets, with its zone if it has one
  // ("fe80::1%eth0"). Empty: all addresses of the machine, of both families.
  std::string host;
  int port = 0;
  // It was written with https://.
  bool wants_tls = false;

  // "pd-1:2379", "[::1]:2379".
  std::string ToString() const;
  // Stands for all addresses of the machine.
  bool IsWildcard() const;
  // Only this machine can reach it. Names other than localhost are not looked up.
  bool IsLoopback() const;
};

enum class AddressUse {
  kListen,     // All addresses of the machine are allowed, and port 0 for any free one.
  kConnect,    // The address of another server.
  kAdvertise,  // By which others reach this server: without a zone, which is of this machine.
               // All addresses of the machine are allowed, and port 0 or none for the port at which
               // the server listens: AdvertisedAddress replaces them.
};

struct AddressRules {
  AddressUse use = AddressUse::kConnect;
  // 0: an address without a port is refused, unless it is kAdvertise.
  int default_port = 0;
};

// InvalidArgument quotes `text` and says what is wrong with it.
absl::StatusOr<Address> ParseAddress(std::string_view text, const AddressRules& rules);

// Separated by commas or spaces; nothing between two commas is no address. Each address once.
absl::StatusOr<std::vector<Address>> ParseAddresses(std::string_view text,
                                                    const AddressRules& rules);

}  // namespace flotilla::config

#endif  // FLOTILLA_COMMON_CONFIG_ADDRESS_H_
