// The origin of the page that has sent a request: this server's own, possibly behind a proxy; one
// that the operator lists; or any other.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_ORIGINS_H_
#define FLOTILLA_CLIENT_WEB_ORIGINS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/rpc/http_request_reader.h"

namespace flotilla::web {

// An origin, a host with its port, or a pattern of either. In lower case.
struct Site {
  // `text`: [scheme://]host[:port][/]. It is not validated.
  static Site Of(std::string_view text);
  // The name and port by which the browser reaches the server, as far as the proxy passes them on.
  static Site Requested(const rpc::HttpMessage& request);

  // Each may be empty.
  std::string scheme;
  // In a pattern, "*.example.com" stands for all subdomains.
  std::string host;
  std::string port;
};

// InvalidArgument: `text` is not a value of --allow-origin.
absl::Status CheckOriginPattern(std::string_view text);

class Origins {
 public:
  // `hosts` and `listed`: see allowed_hosts and allowed_origins of WebOptions.
  Origins(const std::vector<std::string>& hosts, const std::vector<std::string>& listed);

  // Also true for a request that no page has sent.
  bool IsOwn(const rpc::HttpMessage& request) const;
  bool IsListed(const rpc::HttpMessage& request) const;
  bool has_listed() const { return !listed_.empty(); }

 private:
  std::vector<Site> hosts_;
  std::vector<Site> listed_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_ORIGINS_H_
