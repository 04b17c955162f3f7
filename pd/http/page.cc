#include "pd/http/page.h"

#include <algorithm>
#include <map>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/base/abridged.h"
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

http::Response Answer(const JsonWriter& json) { return {.body = json.text()}; }

http::Response Say(int status, std::string_view text) {
  JsonWriter json;
  json.String(text);
  return {.status = status, .body = json.text()};
}

http::Response Outcome(const absl::Status& status, std::string_view text) {
  return status.ok() ? Say(200, text)
                     : Say(HttpStatusOf(status), Abridged(FromAbsl(status.message())));
}

http::Response NotFoundPage() {
  return {.status = 404, .body = "404 page not found\n", .content_type = "text/plain"};
}

std::string Parameter(const http::Request& request, const std::string& name) {
  const std::string* const value = http::FindParameter(request.query, name);
  return value == nullptr ? "" : *value;
}

absl::StatusOr<bool> SwitchIn(const http::Request& request, const std::string& name) {
  const std::string* const value = http::FindParameter(request.query, name);
  if (value == nullptr) return false;
  bool is_on = true;
  if (value->empty() || absl::SimpleAtob(*value, &is_on)) return is_on;
  return absl::InvalidArgumentError(absl::StrCat(name, " should be true or false"));
}

absl::Status CheckQuery(const http::Request& request, std::string_view known) {
  const std::vector<std::string> names = absl::StrSplit(ToAbsl(known), ' ', absl::SkipEmpty());
  std::map<std::string, int> counts;
  for (const auto& [name, value] : request.query) ++counts[name];
  for (const auto& [name, count] : counts) {
    if (std::ranges::count(names, name + "...") > 0) continue;
    if (name.ends_with("...") || std::ranges::count(names, name) == 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("unsupported query parameter \"", absl::CHexEscape(name),
                       "\"; this route takes ", known.empty() ? "none" : ToAbsl(known)));
    }
    if (count > 1) {
      return absl::InvalidArgumentError(
          absl::StrCat("query parameter \"", name, "\" is given twice"));
    }
  }
  return absl::OkStatus();
}

std::vector<std::string> Parameters(const http::Request& request, std::string_view name) {
  std::vector<std::string> values;
  for (const auto& [key, value] : request.query) {
    if (key == name) values.push_back(value);
  }
  return values;
}

uint64_t IdIn(const http::Request& request, size_t index) {
  uint64_t id = 0;
  return absl::SimpleAtoi(request.captures.at(index), &id) ? id : 0;
}

}  // namespace flotilla::pd
