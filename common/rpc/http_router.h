// The routes of an HTTP server: from a whole request to the bytes of its response. Internal to
// common/rpc.
//
// Thread-safe once all routes are there.
#ifndef FLOTILLA_COMMON_RPC_HTTP_ROUTER_H_
#define FLOTILLA_COMMON_RPC_HTTP_ROUTER_H_

#include <regex>
#include <string>
#include <string_view>
#include <vector>

#include "common/rpc/http_request_reader.h"
#include "common/rpc/http_server.h"

namespace flotilla::rpc {

class HttpRouter {
 public:
  // `pattern` must match the whole decoded path. Of several routes that match the first one counts.
  void Add(const std::string& method, const std::string& pattern, HttpHandler handler);

  // Runs the handler. HEAD is GET without the body. `caller`: see HttpRequest.
  std::string Respond(const HttpMessage& message, const std::string& caller) const;

 private:
  struct Route {
    std::string method;
    std::regex pattern;
    HttpHandler handler;
  };

  HttpResponse Run(const std::string& method, HttpRequest& request) const;

  std::vector<Route> routes_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_HTTP_ROUTER_H_
