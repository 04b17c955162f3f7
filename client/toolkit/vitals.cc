#include "client/toolkit/vitals.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <tuple>

#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/pdclient/waiter.h"

namespace flotilla::toolkit {
namespace {

using debug::v1::Vitals;

constexpr size_t kSlowRequestsListed = 20;

struct VitalRates {
  double cores = 0;
  // None: it has not synced.
  std::optional<double> sync_seconds;
};

// Without an earlier report of the same process, the figures are those since its start.
VitalRates RatesOf(const absl::StatusOr<Vitals>& earlier, const Vitals& now) {
  const Vitals before =
      earlier.ok() && earlier->uptime_ms() < now.uptime_ms() ? *earlier : Vitals();
  VitalRates rates;
  const int64_t ms = std::max<int64_t>(1, now.uptime_ms() - before.uptime_ms());
  rates.cores = (now.cpu_seconds() - before.cpu_seconds()) * 1000 / static_cast<double>(ms);
  // An idle server shows the mean of all its syncs.
  const Vitals& from = now.syncs() > before.syncs() ? before : Vitals::default_instance();
  if (now.syncs() > 0)
    rates.sync_seconds = (now.sync_seconds() - from.sync_seconds()) /
                         static_cast<double>(now.syncs() - from.syncs());
  return rates;
}

std::string MillisText(double seconds) { return fmt::format("{:.1f} ms", seconds * 1000); }

std::string SlowRequestsText(const std::vector<ServerVitals>& servers) {
  std::vector<std::tuple<double, int64_t, std::string, std::string>> requests;
  for (const ServerVitals& server : servers) {
    if (!server.vitals.ok()) continue;
    for (const Vitals::SlowRequest& one : server.vitals->slow_requests()) {
      requests.emplace_back(one.seconds(), one.ended_at_ms(), server.name, one.text());
    }
  }
  if (requests.empty()) return "";
  std::ranges::sort(requests, std::greater());
  requests.resize(std::min(requests.size(), kSlowRequestsListed));
  Table table({"ENDED (UTC)", "SERVER", "SLOWEST REQUESTS OF THE LAST TEN MINUTES"});
  for (const auto& [seconds, ended_at_ms, name, text] : requests)
    table.AddRow({UtcText(ended_at_ms), name, text});
  return "\n" + table.Take();
}

}  // namespace

std::vector<ServerVitals> ListServers(const ClusterState& state) {
  std::vector<ServerVitals> servers;
  for (const ListedServer& one : ServersInService(state))
    servers.push_back({one.name, one.address});
  return servers;
}

void LoadVitals(client::ServerProbe& probe, std::vector<ServerVitals>& servers) {
  std::deque<pdclient::Waiter<Vitals>> answers;
  for (const ServerVitals& server : servers)
    probe.GetVitals(server.address, answers.emplace_back().callback());
  for (size_t i = 0; i < servers.size(); ++i) {
    absl::StatusOr<Vitals>& vitals = servers[i].vitals = answers[i].Wait();
    if (absl::IsUnavailable(vitals.status()) || absl::IsDeadlineExceeded(vitals.status())) {
      vitals = absl::UnavailableError(absl::IsUnavailable(vitals.status()) ? "it is not reachable"
                                                                           : "it does not answer");
    }
  }
}

Json VitalsToJson(const std::vector<ServerVitals>& servers) {
  Json list = Json::array();
  for (const auto& [name, address, vitals] : servers) {
    Json& json = list.emplace_back(Json{{"name", name}, {"address", address}});
    if (!vitals.ok()) {
      json["error"] = FromAbsl(vitals.status().message());
      continue;
    }
    Json slow = Json::array();
    for (const Vitals::SlowRequest& one : vitals->slow_requests()) {
      slow.push_back(
          {{"ended_at_ms", one.ended_at_ms()}, {"seconds", one.seconds()}, {"text", one.text()}});
    }
    json["vitals"] = {{"uptime_ms", vitals->uptime_ms()},
                      {"cpu_seconds", vitals->cpu_seconds()},
                      {"cores", vitals->cores()},
                      {"resident_bytes", vitals->resident_bytes()},
                      {"memory_limit_bytes", vitals->memory_limit_bytes()},
                      {"memory_budget_bytes", vitals->memory_budget_bytes()},
                      {"disk_bytes", vitals->disk_bytes()},
                      {"disk_available_bytes", vitals->disk_available_bytes()},
                      {"syncs", vitals->syncs()},
                      {"sync_seconds", vitals->sync_seconds()},
                      {"slow_requests", std::move(slow)}};
  }
  return list;
}

std::string DescribeVitals(const std::vector<ServerVitals>& before,
                           const std::vector<ServerVitals>& now) {
  Table table({"SERVER", "ADDRESS", ">UP", ">CORES", ">MEMORY", ">DISK FREE", ">MEAN SYNC"});
  std::string missing;
  for (size_t i = 0; i < now.size(); ++i) {
    const auto& [name, address, vitals] = now[i];
    if (!vitals.ok()) {
      table.AddRow({name, address, "?", "?", "?", "?", "?"});
      missing += FormatLine("! {}: {}", name, FromAbsl(vitals.status().message()));
      continue;
    }
    const VitalRates rates = RatesOf(before[i].vitals, *vitals);
    table.AddRow(
        {name, address, HumanSeconds(vitals->uptime_ms() / 1000),
         fmt::format("{:.2f} of {}", rates.cores, vitals->cores()),
         HumanBytes(vitals->resident_bytes()) + " of " + HumanBytes(vitals->memory_limit_bytes()),
         HumanBytes(vitals->disk_available_bytes()) + " of " + HumanBytes(vitals->disk_bytes()),
         rates.sync_seconds ? MillisText(*rates.sync_seconds) : "-"});
  }
  return table.Take() + missing + SlowRequestsText(now);
}

}  // namespace flotilla::toolkit
