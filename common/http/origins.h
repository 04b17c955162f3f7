// The origin of the page that has sent a request: this server's own, possibly behind a proxy; one
// that the operator lists; or any other.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_HTTP_ORIGINS_H_
#define FLOTILLA_COMMON_HTTP_ORIGINS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/http/request_reader.h"

namespace flotilla::http {

// An origin, a host with its port, or a pattern of either. In lower case.
struct Site {
  // `text`: [scheme://]host[:port][/]. It is not validated.
  static Site Of(std::string_view text);
  // The name and port by which the browser reaches the server, as far as the proxy passes them on.
  static Site Requested(const Message& request);

  // Each may be empty.
  std::string scheme;
  // In a pattern, "*.example.com" stands for all subdomains.
  std::string host;
  std::string port;
};

// True if the header Origin names the same host and port as Host, or is absent.
bool OriginMatchesHost(const Message& request);

// InvalidArgument: `text` is not a value of --allow-origin.
absl::Status CheckOriginPattern(std::string_view text);

class Origins {
 public:
  // `hosts` and `listed`: the values of --allow-host and --allow-origin.
  Origins(const std::vector<std::string>& hosts, const std::vector<std::string>& listed);

  // Also true for a request that no page has sent.
  bool IsOwn(const Message& request) const;
  bool IsListed(const Message& request) const;
  bool has_listed() const { return !listed_.empty(); }

 private:
  std::vector<Site> hosts_;
  std::vector<Site> listed_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_ORIGINS_H_
