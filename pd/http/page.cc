#include "pd/http/page.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

int HttpStatusOf(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kOutOfRange:
      return 400;
    case absl::StatusCode::kNotFound:
      return 404;
    case absl::StatusCode::kAlreadyExists:
      return 409;
    case absl::StatusCode::kUnimplemented:
      return 501;
    case absl::StatusCode::kUnavailable:
      return 503;
    default:
      return 500;
  }
}

}  // namespace

absl::Status HeaderStatus(const pdpb::ResponseHeader& header) {
  if (!header.has_error()) return absl::OkStatus();
  const std::string& message = header.error().message();
  switch (header.error().type()) {
    case pdpb::INVALID_VALUE:
      return absl::InvalidArgumentError(message);
    case pdpb::ENTRY_NOT_FOUND:
    case pdpb::REGION_NOT_FOUND:
      return absl::NotFoundError(message);
    case pdpb::DUPLICATED_ENTRY:
      return absl::AlreadyExistsError(message);
    default:
      return absl::FailedPreconditionError(message);
  }
}

Admin::Admin(const Parts& parts)
    : on(parts),
      guard(parts.leadership),
      stores(&guard, parts.store),
      policies(&guard, parts.store, parts.clock),
      operators(&guard, parts.store),
      splits(&guard, parts.store, parts.clock),
      gc(&guard, parts.store, parts.clock),
      keyspaces(&guard, parts.store),
      repairs(&guard, parts.store, parts.clock),
      membership(&guard, parts.leadership, parts.store, parts.members, parts.membership,
                 parts.clock),
      shared_keys(parts.leadership, parts.store, parts.clock),
      resource_groups(parts.leadership, &shared_keys, parts.clock) {}

uint64_t Admin::ClusterId() const { return MustRead(on.store->reader().Cluster()).cluster_id(); }

rpc::HttpResponse Answer(const JsonWriter& json) { return {.body = json.text()}; }

rpc::HttpResponse Say(int status, std::string_view text) {
  JsonWriter json;
  json.String(text);
  return {.status = status, .body = json.text()};
}

rpc::HttpResponse Outcome(const absl::Status& status, std::string_view text) {
  return status.ok() ? Say(200, text) : Say(HttpStatusOf(status), FromAbsl(status.message()));
}

rpc::HttpResponse NotFoundPage() {
  return {.status = 404, .body = "404 page not found\n", .content_type = "text/plain"};
}

std::string Parameter(const rpc::HttpRequest& request, const std::string& name) {
  const auto it = request.query.find(name);
  return it == request.query.end() ? "" : it->second;
}

absl::StatusOr<bool> SwitchIn(const rpc::HttpRequest& request, const std::string& name) {
  const auto it = request.query.find(name);
  if (it == request.query.end()) return false;
  bool is_on = true;
  if (it->second.empty() || absl::SimpleAtob(it->second, &is_on)) return is_on;
  return absl::InvalidArgumentError(absl::StrCat(name, " should be true or false"));
}

absl::Status CheckQuery(const rpc::HttpRequest& request, std::string_view known) {
  const std::vector<std::string> names = absl::StrSplit(ToAbsl(known), ' ', absl::SkipEmpty());
  for (const auto& [name, value] : request.query) {
    if (std::ranges::count(names, name + "...") > 0) continue;
    if (name.ends_with("...") || std::ranges::count(names, name) == 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("unsupported query parameter \"", absl::CHexEscape(name),
                       "\"; this route takes ", known.empty() ? "none" : ToAbsl(known)));
    }
    if (Parameters(request, name).size() > 1) {
      return absl::InvalidArgumentError(
          absl::StrCat("query parameter \"", name, "\" is given twice"));
    }
  }
  return absl::OkStatus();
}

// The values that are repeated are plain words and numbers, which need no decoding.
std::vector<std::string> Parameters(const rpc::HttpRequest& request, std::string_view name) {
  std::vector<std::string> values;
  const size_t question = request.target.find('?');
  if (question == std::string::npos) return values;
  for (const auto part : absl::StrSplit(request.target.substr(question + 1), '&')) {
    const std::pair<std::string, std::string> pair = absl::StrSplit(part, absl::MaxSplits('=', 1));
    if (pair.first == name) values.push_back(pair.second);
  }
  return values;
}

uint64_t IdIn(const rpc::HttpRequest& request, size_t index) {
  uint64_t id = 0;
  return absl::SimpleAtoi(request.captures.at(index), &id) ? id : 0;
}

}  // namespace flotilla::pd
