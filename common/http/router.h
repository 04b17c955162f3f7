// Finds the route of a request. Each segment of a route's pattern is literal, or a parameter:
//
//   {name}      one segment that is not empty
//   {name...}   the rest of the path, which may be empty or contain slashes
//   {name+}     the rest of the path, which must not be empty
//
// A parameter may list the characters that it takes, such as {id:0-9} or {name:a-z0-9-}.
//
// Thread-safe once all routes are added.
#ifndef FLOTILLA_COMMON_HTTP_ROUTER_H_
#define FLOTILLA_COMMON_HTTP_ROUTER_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/http/url.h"

namespace flotilla::http {

class Router {
 public:
  struct Match {
    // The number of the first route that has this method and path.
    std::optional<size_t> route;
    // Parts of the path; they are not decoded here.
    Parameters parameters;
    // Without a route: the method of each route that has this path, for the header Allow.
    std::vector<std::string> methods;
  };

  // Routes are numbered from 0, in the order in which they are added. GET also serves HEAD.
  void Add(std::string method, std::string_view pattern);
  Match Find(std::string_view method, std::string_view path) const;

 private:
  struct Segment {
    enum class Kind { kLiteral, kOne, kRest, kNonEmptyRest };
    Kind kind;
    // The literal, or the parameter's name.
    std::string text;
    // Empty: the parameter takes all characters.
    std::string characters;
  };
  struct Route {
    std::string method;
    std::vector<Segment> segments;
  };

  static Segment ParseSegment(std::string_view text);
  static bool Matches(const Route& route, std::string_view path, Parameters& parameters);

  std::vector<Route> routes_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_ROUTER_H_
