#include "client/web/router.h"

#include <fmt/format.h>

namespace flotilla::web {

void Router::Add(Route route, Handler handler) {
  paths_.Add(route.method, route.path);
  const metrics::Labels labels = {{"method", route.method}, {"route", route.path}};
  Entry& entry = entries_.emplace_back();
  entry.route = std::move(route);
  entry.handler = std::move(handler);
  for (size_t i = 0; i < entry.responses.size(); ++i) {
    metrics::Labels with_status = labels;
    with_status["status"] = fmt::format("{}xx", i + 2);
    entry.responses[i] = &metrics_->AddCounter(
        "flotilla_web_responses_total", "Responses of routes, by class of status", with_status);
  }
  entry.seconds =
      &metrics_->AddHistogram("flotilla_web_request_seconds",
                              "Time from the headers of a request until its response begins",
                              metrics::ExponentialBounds(0.000125, 4, 10), labels);
}

Router::Match Router::Find(std::string_view method, std::string_view raw_path) const {
  http::Router::Match found = paths_.Find(method, raw_path);
  if (found.route.has_value()) return {&entries_[*found.route], std::move(found.parameters), ""};
  Match match;
  for (const std::string& other : found.methods) {
    if (match.allowed.find(other) != std::string::npos) continue;
    match.allowed += (match.allowed.empty() ? "" : ", ") + other;
  }
  return match;
}

void Router::Stop() {
  for (const std::function<void()>& stop : std::exchange(stops_, {})) stop();
}

}  // namespace flotilla::web
