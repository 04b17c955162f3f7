#include "client/toolkit/usage_json.h"

#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

namespace flotilla::toolkit {
namespace {

Json RatesToJson(const usage::v1::Rates& rates) {
  return {{"requests_per_second", rates.requests()},
          {"errors_per_second", rates.errors()},
          {"delayed_per_second", rates.delayed()},
          {"read_bytes_per_second", rates.read_bytes()},
          {"written_bytes_per_second", rates.written_bytes()},
          {"cpu_cores", rates.cpu_cores()},
          {"mean_ms", rates.mean_seconds() * 1000},
          {"p99_ms", rates.p99_seconds() * 1000}};
}

}  // namespace

Json QuotaToJson(const usage::v1::Quota& quota) {
  const auto limit = [](uint64_t value) { return value == 0 ? Json() : Json(value); };
  return {{"size_bytes", limit(quota.size_bytes())},
          {"requests_per_second", limit(quota.requests_per_second())},
          {"audits_writes", quota.audits_writes()}};
}

Json UsageToJson(const usage::v1::GetUsageResponse& usage) {
  Json keyspaces = Json::array();
  for (const usage::v1::KeyspaceUsage& row : usage.keyspaces()) {
    Json json{{"name", row.name()},
              {"bytes", row.size().bytes()},
              {"keys", row.size().keys()},
              {"quota", QuotaToJson(row.quota())}};
    json.update(RatesToJson(row.rates()));
    json["users"] = Json::array();
    for (const usage::v1::KeyspaceUsage::User& user : row.users()) {
      json["users"].push_back({{"name", user.name()}});
      json["users"].back().update(RatesToJson(user.rates()));
    }
    keyspaces.push_back(std::move(json));
  }
  const auto& silent = usage.silent_stores();
  return {{"keyspaces", std::move(keyspaces)},
          {"silent_stores", std::vector<uint64_t>(silent.begin(), silent.end())}};
}

}  // namespace flotilla::toolkit
