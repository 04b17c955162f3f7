// The values of the header Host that name this server, against DNS rebinding: addresses, names that
// cannot be publicly registered (no dot, or in a private domain), and configured names.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_HOST_NAMES_H_
#define FLOTILLA_COMMON_RPC_HOST_NAMES_H_

#include <string>
#include <string_view>
#include <vector>

namespace flotilla::rpc {

class HostNames {
 public:
  // `names`: hosts, or addresses whose hosts count. "*.example.com" stands for its subdomains.
  explicit HostNames(const std::vector<std::string>& names);

  // `header`: a host, with or without a port.
  bool Allows(std::string_view header) const;

 private:
  // In lower case. One that begins with a dot stands for all names that end so.
  std::vector<std::string> names_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_HOST_NAMES_H_
