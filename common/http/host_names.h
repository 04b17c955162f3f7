// The values of the header Host that name this server, against DNS rebinding: addresses, names that
// cannot be publicly registered (no dot, or in a private domain), and configured names.
//
// Not thread-safe.
#ifndef FLOTILLA_COMMON_HTTP_HOST_NAMES_H_
#define FLOTILLA_COMMON_HTTP_HOST_NAMES_H_

#include <string>
#include <vector>

#include "common/http/request_reader.h"

namespace flotilla::http {

class HostNames {
 public:
  // `names`: hosts, or addresses whose hosts count. "*.example.com" stands for its subdomains.
  explicit HostNames(const std::vector<std::string>& names);

  // Also true without the header, because browsers always send it.
  bool Allows(const Message& request);

 private:
  // In lower case. One that begins with a dot stands for all names that end so.
  std::vector<std::string> names_;
  // Most requests have the same header.
  std::string last_allowed_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_HOST_NAMES_H_
