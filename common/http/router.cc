#include "common/http/router.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/check.h"

namespace flotilla::http {
namespace {

// "a-d_" becomes "abcd_".
std::string ExpandRanges(std::string_view ranges) {
  std::string characters;
  while (!ranges.empty()) {
    const size_t last = ranges.size() >= 3 && ranges[1] == '-' ? 2 : 0;
    const auto end = static_cast<unsigned char>(ranges[last]);
    for (int c = static_cast<unsigned char>(ranges[0]); c <= end; ++c) {
      characters += static_cast<char>(c);
    }
    ranges.remove_prefix(last + 1);
  }
  return characters;
}

}  // namespace

Router::Segment Router::ParseSegment(std::string_view text) {
  if (!text.starts_with('{')) return {Segment::Kind::kLiteral, std::string(text), ""};
  const std::string_view name = text.substr(1, text.find_first_of(".+:}") - 1);
  const std::string_view rest = Trimmed(text.substr(1 + name.size()), "}");
  const std::string_view extent = rest.substr(0, rest.find(':'));
  CHECK(text.ends_with('}') && (extent.empty() || extent == "..." || extent == "+")) << text;
  const Segment::Kind kind = extent.empty()  ? Segment::Kind::kOne
                             : extent == "+" ? Segment::Kind::kNonEmptyRest
                                             : Segment::Kind::kRest;
  return {kind, std::string(name),
          ExpandRanges(rest.substr(std::min(extent.size() + 1, rest.size())))};
}

void Router::Add(std::string method, std::string_view pattern) {
  CHECK(pattern.starts_with('/')) << pattern;
  routes_.push_back({std::move(method), {}});
  for (const absl::string_view text : absl::StrSplit(ToAbsl(pattern.substr(1)), '/')) {
    routes_.back().segments.push_back(ParseSegment(FromAbsl(text)));
  }
}

bool Router::Matches(const Route& route, std::string_view path, Parameters& parameters) {
  parameters.clear();
  for (const auto& [kind, text, characters] : route.segments) {
    if (!path.starts_with('/')) return false;
    path.remove_prefix(1);
    const bool takes_rest = kind == Segment::Kind::kRest || kind == Segment::Kind::kNonEmptyRest;
    const std::string_view part = takes_rest ? path : path.substr(0, path.find('/'));
    path.remove_prefix(part.size());
    if (kind == Segment::Kind::kLiteral) {
      if (part != text) return false;
      continue;
    }
    if (part.empty() && kind != Segment::Kind::kRest) return false;
    if (!characters.empty() && part.find_first_not_of(characters) != part.npos) return false;
    parameters.emplace_back(text, part);
  }
  return path.empty();
}

Router::Match Router::Find(std::string_view method, std::string_view path) const {
  if (method == "HEAD") method = "GET";
  Parameters parameters;
  for (size_t i = 0; i < routes_.size(); ++i) {
    if (routes_[i].method == method && Matches(routes_[i], path, parameters)) {
      return {i, std::move(parameters), {}};
    }
  }
  Match match;
  for (const Route& route : routes_) {
    if (Matches(route, path, parameters)) match.methods.push_back(route.method);
  }
  return match;
}

}  // namespace flotilla::http
