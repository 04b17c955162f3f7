#include "client/web/router.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "absl/strings/str_split.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"

namespace flotilla::web {
namespace {

constexpr std::string_view kRestSuffix = "...}";

bool MatchesPath(const std::vector<std::string>& segments, std::string_view path,
                 Parameters& parameters) {
  parameters.clear();
  for (const std::string_view segment : segments) {
    if (!path.starts_with('/')) return false;
    path.remove_prefix(1);
    if (segment.ends_with(kRestSuffix)) {
      parameters.emplace_back(segment.substr(1, segment.size() - 1 - kRestSuffix.size()), path);
      return true;
    }
    const std::string_view part = path.substr(0, path.find('/'));
    path.remove_prefix(part.size());
    if (segment.starts_with('{') && !part.empty()) {
      parameters.emplace_back(segment.substr(1, segment.size() - 2), part);
    } else if (segment != part) {
      return false;
    }
  }
  return path.empty();
}

}  // namespace

absl::StatusOr<std::string> PercentDecode(std::string_view text, bool plus_is_space) {
  std::string bytes;
  bytes.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      bytes += plus_is_space && text[i] == '+' ? ' ' : text[i];
      continue;
    }
    const std::string_view digits = text.substr(i + 1, 2);
    unsigned char byte = 0;
    const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), byte, 16);
    if (parsed.ptr - digits.data() != 2) {
      return absl::InvalidArgumentError(
          "a % in the URL is not followed by two hexadecimal digits: write % itself as %25");
    }
    bytes += static_cast<char>(byte);
    i += 2;
  }
  return bytes;
}

absl::StatusOr<Parameters> ParseQuery(std::string_view target) {
  Parameters query;
  const size_t question = target.find('?');
  if (question == target.npos) return query;
  target.remove_prefix(question + 1);
  while (!target.empty()) {
    const std::string_view part = target.substr(0, target.find('&'));
    target.remove_prefix(std::min(part.size() + 1, target.size()));
    if (part.empty()) continue;
    const size_t equals = std::min(part.find('='), part.size());
    ASSIGN_OR_RETURN(std::string name, PercentDecode(part.substr(0, equals), true));
    ASSIGN_OR_RETURN(std::string value,
                     PercentDecode(part.substr(std::min(equals + 1, part.size())), true));
    query.emplace_back(std::move(name), std::move(value));
  }
  return query;
}

void Router::Add(Route route, Handler handler) {
  CHECK(route.path.starts_with('/')) << route.path;
  const metrics::Labels labels = {{"method", route.method}, {"route", route.path}};
  Entry& entry = entries_.emplace_back();
  const std::vector<std::string> segments = absl::StrSplit(route.path.substr(1), '/');
  entry.segments = segments;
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
  if (method == "HEAD") method = "GET";
  Match match;
  for (const Entry& entry : entries_) {
    if (entry.route.method == method && MatchesPath(entry.segments, raw_path, match.parameters)) {
      match.entry = &entry;
      return match;
    }
  }
  for (const Entry& entry : entries_) {
    if (!MatchesPath(entry.segments, raw_path, match.parameters)) continue;
    if (match.allowed.find(entry.route.method) != std::string::npos) continue;
    match.allowed += (match.allowed.empty() ? "" : ", ") + entry.route.method;
  }
  return match;
}

void Router::Stop() {
  for (const std::function<void()>& stop : std::exchange(stops_, {})) stop();
}

}  // namespace flotilla::web
