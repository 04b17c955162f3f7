// The state of the cluster as pages get it: sections of JSON, of which an update holds those that
// changed, the regions, and the samples of the last minutes.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_OVERVIEW_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_OVERVIEW_H_

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/toolkit/availability.h"
#include "client/web/cluster/advice.h"
#include "client/web/cluster/heat_map.h"
#include "client/web/cluster/load_meter.h"
#include "client/web/cluster/pd_reader.h"

namespace flotilla::web {

class Overview {
 public:
  static constexpr env::Duration kHistory = std::chrono::minutes(5);

  explicit Overview(Deployment deployment) : deployment_(std::move(deployment)) {}

  // If PD fails, its last report stays.
  void OnReport(absl::StatusOr<PdReport> report);
  void OnHealth(const std::string& address, absl::Status health);
  void OnLoad(uint64_t store, absl::StatusOr<inspection::v1::GetLoadResponse> load);
  void AddSample(env::Instant now, int64_t wall_ms);

  const PdReport& report() const { return report_; }
  const toolkit::OutageWatch& outages() const { return outages_; }
  // A store's check fails, and only a newer report of PD can tell whether the store is down.
  bool awaits_pd() const;
  // A JSON array. NotFound: there is no such store.
  absl::StatusOr<std::string> SamplesOf(uint64_t store) const;
  std::string HeatMapJson() const;

  // What changed since the last call, as a JSON object; empty: nothing.
  std::string TakeUpdate(env::Instant now);
  // The state as of the last TakeUpdate.
  std::string Snapshot() const;

 private:
  using Samples = std::deque<std::pair<env::Instant, std::string>>;

  void ApplyHealth();
  void JudgeAvailability(env::Instant now);
  std::map<std::string, toolkit::Json> MakeSections() const;
  toolkit::Json StatusToJson() const;
  toolkit::Json StoresToJson() const;

  const Deployment deployment_;
  PdReport report_;
  absl::Status pd_status_;
  // The error of each server that does not serve, by address.
  std::map<std::string, absl::Status> failures_;
  LoadMeters meters_;
  toolkit::OutageWatch outages_;
  HeatMap heat_;
  Samples samples_;
  std::map<uint64_t, Samples> store_samples_;

  // Since the last update.
  bool has_changed_ = true;
  bool has_new_rows_ = false;
  size_t new_samples_ = 0;
  // As of the last update.
  std::map<std::string, std::string> sections_;
  RegionRows rows_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_OVERVIEW_H_
