#include "pd/pd_config.h"

#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/config/address.h"
#include "common/config/cpu_budget.h"
#include "common/config/own_address.h"
#include "common/env/process.h"

namespace flotilla::pd {
namespace {

using std::chrono::milliseconds;

constexpr int kStatusPort = 2381;

void AddAddresses(config::OptionSet& options, PdConfig& config) {
  options.Add(&config.name,
              config::ForUsers({"name", "Name of this member, unique among PD's members."}));
  using config::AddressUse;
  options.AddAddress(
      &config.listen,
      config::ForUsers(
          {"listen", "Address to listen on for clients, stores and the other members."}),
      {AddressUse::kListen, config::kPdPort});
  options.AddAddress(
      &config.advertise,
      config::ForUsers(
          {"advertise",
           "Address that is advertised to clients, stores and the other members. Empty: "
           "`listen`; if that is 0.0.0.0 or [::], this member's address in "
           "`initial-cluster`, or one of this machine."}),
      {AddressUse::kAdvertise});
  options.AddAddress(
      &config.status_address,
      config::ForUsers({"status-address",
                        "Address of the HTTP server: /metrics, /health, /ready, "
                        "/status, /config, /log-level and /pd/api/v1. Empty: none."}),
      {AddressUse::kListen, kStatusPort});
  options.Add(&config.data_dir,
              config::ForUsers(
                  {"data-dir", "Directory of this member's data; created if it does not exist."}));
  options.Add(
      &config.initial_cluster,
      config::ForUsers(
          {"initial-cluster",
           "The initial members of a new cluster, including this one, as name=host:port: 1, 3 or "
           "5. "
           "Empty: only this member. Once the cluster exists, its own list of members applies."}));
  options.Add(&config.leader_priority,
              {"leader-priority",
               "PD's leader hands over to a healthy member with a higher priority. Raise it on the "
               "members in the zone of the applications.",
               "level"},
              {0, 100});
  options.AddAddresses(
      &config.join,
      config::ForUsers(
          {"join",
           "Addresses of members of an existing cluster, host:port, that this member "
           "joins. Ignored if its data directory already belongs to a cluster. Together with "
           "initial-cluster, all members can have the same options: one that is not listed "
           "there joins, and one that has lost its directory replaces its former self."}),
      {AddressUse::kConnect, config::kPdPort});
}

void AddStorage(config::OptionSet& options, PdConfig& config) {
  options.AddSize(&config.storage.reserve_bytes,
                  {"storage.reserve",
                   "Disk space kept in reserve. With less of it free, this member logs a warning "
                   "and continues. 0: none."},
                  {0, 1024 * kGiB});
}

void AddRaft(config::OptionSet& options, PdConfig& config) {
  options.Add(&config.raft.tick, {"raft.tick", "Duration of a Raft tick."},
              {milliseconds(10), milliseconds(10'000)});
  options.Add(&config.raft.election_ticks,
              {"raft.election-ticks",
               "Election timeout: a member campaigns after one to two times as many ticks without "
               "a leader.",
               "ticks"},
              {3, 1000});
  options.Add(&config.raft.heartbeat_ticks,
              {"raft.heartbeat-ticks", "Heartbeat interval of the PD leader, in ticks.", "ticks"},
              {1, 100});
  options.Add(
      &config.raft.max_log_entries,
      {"raft.max-log-entries",
       "Raft log entries kept for slow members; a member that is further behind gets a snapshot.",
       "entries"},
      {128, 10'000'000});
  options.AddCheck([&config]() -> absl::Status {
    if (config.raft.heartbeat_ticks * 2 < config.raft.election_ticks) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        "raft.election-ticks (", config.raft.election_ticks,
        ") must be more than twice raft.heartbeat-ticks (", config.raft.heartbeat_ticks, ")"));
  });
}

// An entry of initial-cluster.
absl::StatusOr<Member> FounderOf(std::string_view entry, bool has_tls) {
  const auto bad = [entry](std::string_view problem) {
    return absl::InvalidArgumentError(
        absl::StrCat("initial-cluster: \"", std::string(entry), "\" ", std::string(problem)));
  };
  const size_t equals = entry.find('=');
  const std::string name(FromAbsl(absl::StripAsciiWhitespace(ToAbsl(entry.substr(0, equals)))));
  if (equals == entry.npos || name.empty()) return bad("is not of the form name=host:port");
  const absl::StatusOr<config::Address> address = config::ParseAddress(
      entry.substr(equals + 1), {config::AddressUse::kConnect, config::kPdPort});
  if (!address.ok()) return bad(FromAbsl(address.status().message()));
  if (address->IsWildcard()) return bad("has an address that other members cannot connect to");
  if (address->wants_tls && !has_tls) {
    return bad("asks for TLS, which requires security.ca, security.cert and security.key");
  }
  return Member{name, address->ToString(), MemberId(name)};
}

// A server that listens on all addresses has the one that its founders know it by.
absl::Status SetReachable(PdConfig& config) {
  const absl::StatusOr<config::Address> listen =
      config::ParseAddress(config.listen, {config::AddressUse::kListen});
  if (!listen.ok()) return listen.status();
  if (config.advertise.empty() && listen->IsWildcard()) {
    for (const std::string& entry : config.initial_cluster) {
      ASSIGN_OR_RETURN(const Member founder, FounderOf(entry, config.security.has_tls()));
      if (founder.name != config.name) continue;
      config.reachable = founder.address;
      return absl::OkStatus();
    }
  }
  ASSIGN_OR_RETURN(config.reachable, config::AdvertisedAddress(config.listen, config.advertise,
                                                               config::OwnAddresses()));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<Member>> MembersOf(const PdConfig& config) {
  const std::vector<Member> alone = {{config.name, config.advertised(), MemberId(config.name)}};
  if (config.initial_cluster.empty()) return alone;
  if (!config.join.empty() && config.initial_cluster.size() == 1) {
    return absl::InvalidArgumentError(
        "join and an initial-cluster of one member exclude each other: after the loss of its "
        "directory, that member would found a second cluster");
  }
  std::vector<Member> members;
  std::set<std::string> names;
  std::set<std::string> addresses;
  bool self_found = false;
  for (const std::string& entry : config.initial_cluster) {
    ASSIGN_OR_RETURN(Member member, FounderOf(entry, config.security.has_tls()));
    if (!names.insert(member.name).second || !addresses.insert(member.address).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("initial-cluster: the name or address of \"", entry, "\" comes twice"));
    }
    if (member.name == config.name) {
      self_found = true;
      if (member.address != config.advertised()) {
        return absl::InvalidArgumentError(absl::StrCat("initial-cluster: member ", config.name,
                                                       " is at ", member.address,
                                                       ", but advertises ", config.advertised()));
      }
    }
    members.push_back(std::move(member));
  }
  if (!self_found && config.join.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("initial-cluster: this member, \"", config.name, "\", is not in it"));
  }
  if (members.size() != 1 && members.size() != 3 && members.size() != 5) {
    return absl::InvalidArgumentError(
        absl::StrCat("initial-cluster: ", members.size(), " members, should be 1, 3 or 5"));
  }
  return self_found ? members : alone;
}

void AddOptions(config::OptionSet& options, PdConfig& config) {
  AddAddresses(options, config);
  config::AddConnectionLimits(options, config.server);
  config::AddCpuBudget(options, config.cpu_budget_cores, env::UsableCores());
  config::AddSecurity(options, config.security,
                      {{"listen", &config.listen}, {"status-address", &config.status_address}});
  config::AddEncryption(options, config.encryption);
  AddStorage(options, config);
  AddRaft(options, config);
  AddScheduleOptions(options, config.schedule);
  options.Add(&config.log.level, config::ForUsers({"log.level", "Minimum level of log lines."}),
              {"trace", "debug", "info", "warning", "error"});
  options.Add(&config.log.file, {"log.file", "File to log to. Empty: standard error."});
  options.Add(&config.log.format,
              {"log.format", "Form of log lines: json writes one object for each."},
              {"text", "json"});
  options.Add(&config.log.slow_requests,
              {"log.slow-requests",
               "Requests slower than this are logged, at most one in five seconds. 0: none."},
              {milliseconds(0), milliseconds(3'600'000)});
  options.AddCheck([&config]() -> absl::Status {
    if (config.name.empty()) return absl::InvalidArgumentError("name must not be empty");
    if (config.data_dir.empty()) return absl::InvalidArgumentError("data-dir must not be empty");
    if (config.listen.empty()) return absl::InvalidArgumentError("listen must not be empty");
    RETURN_IF_ERROR(SetReachable(config));
    return MembersOf(config).status();
  });
  options.AddNote([&config] {
    return config::DescribeAdvertised(config.listen, config.advertise, config.advertised());
  });
}

}  // namespace flotilla::pd
