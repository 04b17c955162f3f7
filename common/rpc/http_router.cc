// cpp-httplib decodes. Its own server is not used: threads wait there for slow
// clients, and its parser makes an error of a "?" in a query and loses what follows a second "=".

#include "common/rpc/http_router.h"

#include <fmt/format.h>
#include <httplib.h>

#include <algorithm>
#include <exception>
#include <string_view>
#include <utility>

#include "common/base/log.h"
#include "common/rpc/http_compression.h"
#include "common/rpc/http_encoding.h"
#include "common/tls/access.h"

namespace flotilla::rpc {
namespace {

std::string Decode(std::string_view text, bool plus_is_space) {
  return httplib::detail::decode_url(std::string(text), plus_is_space);
}

std::map<std::string, std::string> ParseQuery(std::string_view text) {
  std::map<std::string, std::string> query;
  while (!text.empty()) {
    const std::string_view part = text.substr(0, text.find('&'));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    const size_t equals = std::min(part.find('='), part.size());
    const std::string_view value = part.substr(std::min(equals + 1, part.size()));
    if (!part.empty()) query.emplace(Decode(part.substr(0, equals), true), Decode(value, true));
  }
  return query;
}

HttpRequest ToRequest(const HttpMessage& message, const std::string& caller) {
  HttpRequest request;
  request.target = message.target;
  const std::string_view target = message.target;
  const size_t question = std::min(target.find('?'), target.size());
  request.path = Decode(target.substr(0, question), false);
  request.query = ParseQuery(target.substr(std::min(question + 1, target.size())));
  request.body = message.body;
  request.caller = caller;
  return request;
}

}  // namespace

void HttpRouter::Add(const std::string& method, const std::string& pattern, HttpHandler handler) {
  routes_.push_back({method, std::regex(pattern), std::move(handler)});
}

std::string HttpRouter::Respond(const HttpMessage& message, const std::string& caller) const {
  HttpResponse response;
  // Of the standard library's: a path that its regular expressions cannot take, for instance.
  try {
    HttpRequest request = ToRequest(message, caller);
    // HAProxy's health checks use OPTIONS unless a method is configured.
    if (message.IsServerCheck()) request.path = "/health";
    const bool is_get = message.method == "HEAD" ||
                        (message.method == "OPTIONS" && tls::AccessPolicy::IsProbe(request.path));
    response = Run(is_get ? "GET" : message.method, request);
  } catch (const std::exception& error) {
    LOG_ERROR("HTTP request from {} failed: {}", caller, error.what());
    response = {.status = 500, .body = "internal error\n", .content_type = "text/plain"};
  }
  MaybeCompress(response, message);
  return EncodeResponse(response, message);
}

HttpResponse HttpRouter::Run(const std::string& method, HttpRequest& request) const {
  std::string allowed;
  for (const Route& route : routes_) {
    std::smatch match;
    if (!std::regex_match(request.path, match, route.pattern)) continue;
    if (route.method != method) {
      allowed += (allowed.empty() ? "" : ", ") + route.method;
      continue;
    }
    for (size_t i = 1; i < match.size(); ++i) request.captures.push_back(match[i].str());
    return route.handler(request);
  }
  if (allowed.empty()) {
    return {.status = 404, .body = "no such page\n", .content_type = "text/plain"};
  }
  return {.status = 405,
          .body = fmt::format("the methods of this page are: {}\n", allowed),
          .content_type = "text/plain",
          .headers = {{"Allow", allowed}}};
}

}  // namespace flotilla::rpc
