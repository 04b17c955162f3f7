// Regions: one, several by key, store or problem, the busiest and largest, and changes of ranges.
#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "pd/http/forms.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"
#include "pd/http/region_checks.h"

namespace flotilla::pd {
namespace {

constexpr size_t kUsualLimit = 16;
constexpr size_t kMaxRegions = 10'240;
// As the reference PD labels pages of regions.
constexpr char kRegionsType[] = "application/octet-stream";

http::Response RegionOrNull(const RegionPtr& region) {
  if (region == nullptr) return {.body = "null"};
  JsonWriter json;
  WriteRegion(*region, json);
  return {.body = json.text(), .content_type = kRegionsType};
}

http::Response Regions(const std::vector<RegionPtr>& regions) {
  JsonWriter json;
  WriteRegions(regions, json);
  return {.body = json.text(), .content_type = kRegionsType};
}

// 0: all.
absl::StatusOr<size_t> LimitIn(const http::Request& request) {
  const std::string text = Parameter(request, "limit");
  if (text.empty()) return kUsualLimit;
  int64_t asked = 0;
  if (!absl::SimpleAtoi(text, &asked)) return absl::InvalidArgumentError("limit is not a number");
  return asked <= 0 ? 0 : std::min<size_t>(static_cast<size_t>(asked), kMaxRegions);
}

// ?format=hex: `text` is in hexadecimal.
absl::StatusOr<std::string> KeyInFormat(const http::Request& request, const std::string& text) {
  const std::string format = Parameter(request, "format");
  if (format == "hex") return ParseHexKey(text);
  if (format.empty() || format == "raw") return text;
  return absl::InvalidArgumentError("format should be hex or raw");
}

Page AllRegions(const PageCall& call) {
  return Regions(call.state->cluster.ScanRegions({"", ""}, 0));
}

Page RegionCount(const PageCall& call) {
  JsonWriter json;
  json.BeginObject().Key("count").Number(call.state->cluster.region_count());
  json.Key("regions").Null().EndObject();
  return Answer(json);
}

Page RegionsFromKey(const PageCall& call) {
  ASSIGN_OR_RETURN(const size_t limit, LimitIn(call.request));
  KeyRange range;
  ASSIGN_OR_RETURN(range.start, KeyInFormat(call.request, Parameter(call.request, "key")));
  ASSIGN_OR_RETURN(range.end, KeyInFormat(call.request, Parameter(call.request, "end_key")));
  return Regions(call.state->cluster.ScanRegions(range, limit));
}

Page RegionsOfStore(const PageCall& call) {
  std::vector<RegionPtr> regions;
  call.state->cluster.WithView([&](const ClusterView& view) {
    const StoreRegions& on_store = view.regions.On(StoreId(IdIn(call.request)));
    for (const RegionSet* set : {&on_store.led, &on_store.followed}) {
      for (size_t i = 0; i < set->size(); ++i) regions.push_back(view.regions.Find(set->at(i)));
    }
  });
  return Regions(regions);
}

Page RegionById(const PageCall& call) {
  return RegionOrNull(call.state->cluster.GetRegion(RegionId(IdIn(call.request))));
}

Page RegionOfKey(const PageCall& call) {
  constexpr std::string_view kBefore = "/region/key/";
  std::string_view sent = call.request.target;
  sent = sent.substr(std::min(sent.size(), sent.find(kBefore) + kBefore.size()));
  // Unlike in other paths, + is a space here.
  const std::string text =
      http::PercentDecode(sent.substr(0, sent.find('?')), /*plus_is_space=*/true);
  ASSIGN_OR_RETURN(const std::string key, KeyInFormat(call.request, text));
  return RegionOrNull(call.state->cluster.GetRegionByKey(key));
}

Page Siblings(const PageCall& call) {
  const RegionPtr region = call.state->cluster.GetRegion(RegionId(IdIn(call.request)));
  if (region == nullptr) {
    return Say(404, absl::StrCat("region ", call.request.captures.at(0), " not found"));
  }
  std::vector<RegionPtr> siblings;
  if (const RegionPtr left = call.state->cluster.GetPreviousRegion(region->start())) {
    siblings.push_back(left);
  }
  if (!region->end().empty()) {
    if (const RegionPtr right = call.state->cluster.GetRegionByKey(region->end())) {
      siblings.push_back(right);
    }
  }
  return Regions(siblings);
}

// The regions with the most of `figure`, the highest first.
template <uint64_t (*figure)(const RegionInfo&)>
Page Top(const PageCall& call) {
  ASSIGN_OR_RETURN(const size_t limit, LimitIn(call.request));
  std::vector<RegionPtr> regions = call.state->cluster.ScanRegions({"", ""}, 0);
  const size_t count = std::min(limit == 0 ? kMaxRegions : limit, regions.size());
  std::partial_sort(regions.begin(), regions.begin() + static_cast<std::ptrdiff_t>(count),
                    regions.end(),
                    [](const RegionPtr& a, const RegionPtr& b) { return figure(*a) > figure(*b); });
  regions.resize(count);
  return Regions(regions);
}

uint64_t BytesWritten(const RegionInfo& region) { return region.bytes_written; }
uint64_t BytesRead(const RegionInfo& region) { return region.bytes_read; }
uint64_t ConfVer(const RegionInfo& region) { return region.conf_ver(); }
uint64_t Version(const RegionInfo& region) { return region.version(); }
uint64_t Size(const RegionInfo& region) { return region.approximate_bytes; }
uint64_t Keys(const RegionInfo& region) { return region.approximate_keys; }
uint64_t WriteQueries(const RegionInfo& region) { return region.write_queries; }
uint64_t ReadQueries(const RegionInfo& region) { return region.read_queries; }
uint64_t CpuPercent(const RegionInfo& region) { return region.cpu_percent; }

Page RegionsWithProblem(const PageCall& call) {
  const auto regions = FindRegions(*call.state, call.request.captures.at(0));
  return regions.has_value() ? Regions(*regions) : NotFoundPage();
}

// How many regions lie in each class of `width`, from the lowest.
Page Histogram(const PageCall& call, uint64_t min_width, uint64_t (*figure)(const RegionInfo&)) {
  uint64_t width = min_width;
  if (const std::string text = Parameter(call.request, "bound"); !text.empty()) {
    if (!absl::SimpleAtoi(text, &width)) return Say(400, "bound is not a number");
    width = std::max(width, min_width);
  }
  std::map<uint64_t, uint64_t> counts;
  for (const RegionPtr& region : call.state->cluster.ScanRegions({"", ""}, 0)) {
    ++counts[figure(*region) / width];
  }
  JsonWriter json;
  json.BeginArray();
  for (const auto& [at, count] : counts) {
    json.BeginObject().Key("start").Number(at * width).Key("end").Number(at * width + width - 1);
    json.Key("count").Number(count).EndObject();
  }
  json.EndArray();
  return Answer(json);
}

Page SizeHistogram(const PageCall& call) {
  return Histogram(call, 1,
                   [](const RegionInfo& region) { return region.approximate_bytes / kMiB; });
}

Page KeyHistogram(const PageCall& call) { return Histogram(call, 1000, &Keys); }

Page RangeHoles(const PageCall& call) {
  JsonWriter json;
  json.BeginArray();
  for (const KeyRange& hole : FindHoles(call.state->cluster.ScanRegions({"", ""}, 0))) {
    json.BeginArray().String(HexKey(hole.start)).String(HexKey(hole.end)).EndArray();
  }
  json.EndArray();
  return Answer(json);
}

// What bulk loaders wait for after they have set a placement rule.
Page Replicated(const PageCall& call) {
  ASSIGN_OR_RETURN(const KeyRange range, ParseHexRange(Parameter(call.request, "startKey"),
                                                       Parameter(call.request, "endKey")));
  return Say(200, IsReplicated(*call.state, range) ? "REPLICATED" : "INPROGRESS");
}

absl::StatusOr<KeyRange> RangeIn(const JsonBody& body) {
  ASSIGN_OR_RETURN(const std::string start, body.String("start_key", ""));
  ASSIGN_OR_RETURN(const std::string end, body.String("end_key", ""));
  return ParseHexRange(start, end);
}

// The checkers look at every region all the time, and need no hint.
Page Accelerate(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "start_key end_key"));
  ASSIGN_OR_RETURN(const KeyRange range, RangeIn(body));
  return Say(200, absl::StrCat("Accelerate regions scheduling in a given range [",
                               HexKey(range.start), ",", HexKey(range.end), ")"));
}

// PD retries nothing here, which satisfies every retry limit, and spreads leaders over all stores
// whatever their group is.
absl::Status CheckHints(const JsonBody& body) {
  RETURN_IF_ERROR(body.Id("retry_limit", 0).status());
  return body.String("group", "").status();
}

absl::StatusOr<pdpb::ScatterRegionRequest> ScatterRequest(const PageCall& call) {
  ASSIGN_OR_RETURN(
      const JsonBody body,
      JsonBody::Parse(call.request.body, "regions_id start_key end_key group retry_limit"));
  RETURN_IF_ERROR(CheckHints(body));
  pdpb::ScatterRegionRequest request;
  ASSIGN_OR_RETURN(const std::vector<Json> ids, body.List("regions_id"));
  for (const Json& id : ids) {
    const uint64_t number = WholeNumberOf(id).value_or(0);
    if (number == 0) {
      return absl::InvalidArgumentError("field \"regions_id\" should be a list of ids");
    }
    request.add_regions_id(number);
  }
  const bool has_range = body.fields().contains("start_key") || body.fields().contains("end_key");
  if (has_range == !ids.empty()) {
    return absl::InvalidArgumentError(
        "set either \"regions_id\", or \"start_key\" and \"end_key\"");
  }
  if (!has_range) return request;
  ASSIGN_OR_RETURN(const KeyRange range, RangeIn(body));
  for (const RegionPtr& region : call.state->cluster.ScanRegions(range, kMaxRegions + 1)) {
    request.add_regions_id(region->id().value());
  }
  if (static_cast<size_t>(request.regions_id_size()) > kMaxRegions) {
    return absl::InvalidArgumentError(
        absl::StrCat("the range has more than ", kMaxRegions, " regions; scatter it in parts"));
  }
  if (request.regions_id().empty()) return absl::NotFoundError("no region lies in that range");
  return request;
}

Page Scatter(const PageCall& call) {
  ASSIGN_OR_RETURN(pdpb::ScatterRegionRequest request, ScatterRequest(call));
  ASSIGN_OR_RETURN(const auto response,
                   call.Ask(call.admin.splits, &SplitApi::ScatterRegion, std::move(request)));
  JsonWriter json;
  json.BeginObject().Key("processed-percentage").Number(response.finished_percentage());
  json.EndObject();
  return Answer(json);
}

Page Split(const PageCall& call) {
  pdpb::SplitRegionsRequest request;
  ASSIGN_OR_RETURN(const JsonBody body,
                   JsonBody::Parse(call.request.body, "split_keys retry_limit"));
  RETURN_IF_ERROR(CheckHints(body));
  ASSIGN_OR_RETURN(const auto keys, body.Strings("split_keys"));
  for (const std::string& text : keys) {
    ASSIGN_OR_RETURN(*request.add_split_keys(), ParseHexKey(text));
  }
  ASSIGN_OR_RETURN(const auto response,
                   call.Ask(call.admin.splits, &SplitApi::SplitRegions, std::move(request)));
  JsonWriter json;
  json.BeginObject().Key("processed-percentage").Number(response.finished_percentage());
  json.Key("regions-id").BeginArray();
  for (const uint64_t id : response.regions_id()) json.Number(id);
  json.EndArray().EndObject();
  return Answer(json);
}

constexpr LeaderRoute kRegionRoutes[] = {
    {"GET", "/regions", &AllRegions},
    {"GET", "/regions/count", &RegionCount},
    {"GET", "/regions/key", &RegionsFromKey, "key end_key limit format"},
    {"GET", "/regions/store/{id:0-9}", &RegionsOfStore},
    {"GET", "/regions/sibling/{id:0-9}", &Siblings},
    {"GET", "/regions/writeflow", &Top<&BytesWritten>, "limit"},
    {"GET", "/regions/writequery", &Top<&WriteQueries>, "limit"},
    {"GET", "/regions/readflow", &Top<&BytesRead>, "limit"},
    {"GET", "/regions/readquery", &Top<&ReadQueries>, "limit"},
    {"GET", "/regions/confver", &Top<&ConfVer>, "limit"},
    {"GET", "/regions/version", &Top<&Version>, "limit"},
    {"GET", "/regions/size", &Top<&Size>, "limit"},
    {"GET", "/regions/keys", &Top<&Keys>, "limit"},
    {"GET", "/regions/cpu", &Top<&CpuPercent>, "limit"},
    {"GET", "/regions/check/hist-size", &SizeHistogram, "bound"},
    {"GET", "/regions/check/hist-keys", &KeyHistogram, "bound"},
    {"GET", "/regions/check/{problem:a-z-}", &RegionsWithProblem},
    {"GET", "/regions/range-holes", &RangeHoles},
    {"GET", "/regions/replicated", &Replicated, "startKey endKey"},
    {"POST", "/regions/accelerate-schedule", &Accelerate},
    {"POST", "/regions/scatter", &Scatter},
    {"POST", "/regions/split", &Split},
    {"GET", "/region/id/{id:0-9}", &RegionById},
    {"GET", "/region/key/{key...}", &RegionOfKey, "format"},
};

}  // namespace

std::span<const LeaderRoute> RegionRoutes() { return kRegionRoutes; }

}  // namespace flotilla::pd
