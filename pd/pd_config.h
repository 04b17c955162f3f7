// What can be configured of a PD member: one struct with the defaults, and its options.
#ifndef FLOTILLA_PD_PD_CONFIG_H_
#define FLOTILLA_PD_PD_CONFIG_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/config/connection_limits.h"
#include "common/config/encryption.h"
#include "common/config/option_set.h"
#include "common/config/security.h"
#include "pd/meta/member.h"
#include "pd/schedule/schedule_config.h"

namespace flotilla::pd {

struct PdConfig {
  std::string name = "pd";
  std::string listen = "127.0.0.1:2379";
  std::string advertise;  // Empty: `listen`.
  // What others get; set by the check of the options, and else `advertise` or `listen`.
  std::string reachable;
  std::string status_address = "127.0.0.1:2381";
  std::string data_dir = "flotilla-pd-data";
  // name=host:port of every founder; empty: this one alone, unless it joins.
  std::vector<std::string> initial_cluster;
  // host:port of members of a cluster that this one joins.
  std::vector<std::string> join;
  uint32_t leader_priority = 0;

  config::ConnectionLimits server;
  int cpu_budget_cores = 0;
  config::Security security;
  config::Encryption encryption;

  struct {
    std::chrono::milliseconds tick{100};
    uint32_t election_ticks = 10;
    uint32_t heartbeat_ticks = 3;
    uint64_t max_log_entries = 10'000;
  } raft;

  ScheduleConfig schedule;

  struct {
    uint64_t reserve_bytes = 64ull << 20;
  } storage;

  struct {
    std::string level = "info";
    std::string file;
    std::string format = "text";
    std::chrono::milliseconds slow_requests{1000};
  } log;

  const std::string& advertised() const {
    if (!reachable.empty()) return reachable;
    return advertise.empty() ? listen : advertise;
  }
};

// Declares every option, and the checks of several together. `config` must outlive `options`.
void AddOptions(config::OptionSet& options, PdConfig& config);

// Returns the members in initial-cluster, or this one alone. InvalidArgument: an entry is
// malformed, a name or address comes twice, this member is missing or has another address, there
// are not 1, 3 or 5 members, or join is set together with initial-cluster.
absl::StatusOr<std::vector<Member>> MembersOf(const PdConfig& config);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_PD_CONFIG_H_
