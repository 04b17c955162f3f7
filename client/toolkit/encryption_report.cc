#include "client/toolkit/encryption_report.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "client/sdk/backup_jobs.h"
#include "client/toolkit/ask_each.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/pdclient/leader_finder.h"

namespace flotilla::toolkit {
namespace {

using EncryptionStatus = encryption::v1::Status;

template <typename Ask>
EncryptionReport AskServers(const ClusterState& state, Ask ask) {
  EncryptionReport report;
  auto answers = AskEach<absl::StatusOr<EncryptionStatus>>(
      ServersInService(state),
      [&](const ListedServer& server, pdclient::Callback<EncryptionStatus> done) {
        report.push_back({server.name, server.address, EncryptionStatus()});
        server.health.ok() ? ask(server.address, std::move(done)) : std::move(done)(server.health);
      });
  for (size_t i = 0; i < report.size(); ++i) report[i].status = std::move(answers[i]);
  return report;
}

std::string SomeOf(const std::vector<std::string>& names) {
  constexpr size_t kNamed = 5;
  if (names.size() <= kNamed) return fmt::format("{}", fmt::join(names, ", "));
  return fmt::format("{} and {} more", fmt::join(names.begin(), names.begin() + kNamed, ", "),
                     names.size() - kNamed);
}

void WarnOfBackups(const backup::v1::GetJobsResponse& backups, std::vector<std::string>& warnings) {
  const backup::v1::LastBackup& last = backups.jobs().last_backup();
  bool is_last_wanted = false;
  for (const backup::v1::ScheduleState& state : backups.jobs().schedules()) {
    const backup::v1::Schedule& schedule = state.schedule();
    is_last_wanted |= schedule.allows_unencrypted() && schedule.location() == last.location();
    if (!schedule.key_file().empty() || schedule.allows_unencrypted()) continue;
    warnings.push_back(fmt::format(
        "the cluster is encrypted, but schedule {} has no key, and makes {} backups: set it again "
        "with --key-file or --unencrypted",
        schedule.name(), schedule.has_allows_unencrypted() ? "no" : "unencrypted"));
  }
  if (last.has_is_encrypted() && !last.is_encrypted() && !is_last_wanted) {
    warnings.push_back(fmt::format(
        "the cluster is encrypted, but its last backup, {}, is not: use --key-file", last.id()));
  }
}

Json ServerEncryptionToJson(const ServerEncryption& server) {
  Json json{{"name", server.name}, {"address", server.address}};
  if (!server.status.ok()) {
    json["error"] = FromAbsl(server.status.status().message());
    return json;
  }
  const EncryptionStatus& status = *server.status;
  const bool is_off = status.state() == EncryptionStatus::OFF;
  json["state"] = StateText(status);
  json["master_key"] = is_off ? Json() : Json(status.master_key());
  json["plain_bytes"] = is_off ? Json() : Json(status.plain_bytes());
  json["is_retiring"] = status.is_retiring();
  json["data_keys"] = Json::array();
  for (const EncryptionStatus::DataKey& key : status.data_keys()) {
    json["data_keys"].push_back({{"id", fmt::format("{:016x}", key.id())},
                                 {"created_at_ms", key.created_ms()},
                                 {"bytes", key.bytes()},
                                 {"is_current", key.is_current()}});
  }
  return json;
}

}  // namespace

absl::StatusOr<ClusterState> LoadServersAndBackups(client::Admin& admin) {
  ASSIGN_OR_RETURN(ClusterState state, LoadServers(admin));
  if (auto jobs = client::GetBackupJobs(admin.pd()); jobs.ok()) state.backups = *std::move(jobs);
  return state;
}

EncryptionReport GetEncryption(client::ServerProbe& probe, const ClusterState& state,
                               bool measures) {
  return AskServers(state, [&](const std::string& address, auto done) {
    probe.GetEncryption(address, measures, std::move(done));
  });
}

absl::StatusOr<bool> IsEncrypted(client::Session& session) {
  ASSIGN_OR_RETURN(client::Admin* const admin, session.admin());
  // A user may not ask for the details that LoadServers adds.
  ASSIGN_OR_RETURN(const pdpb::GetMembersResponse members, admin->Members());
  ASSIGN_OR_RETURN(const std::vector<metapb::Store> stores, admin->Stores());
  std::vector<std::string> addresses;
  for (const pdpb::Member& member : members.members()) {
    if (member.client_urls_size() > 0)
      addresses.emplace_back(pdclient::StripScheme(member.client_urls(0)));
  }
  for (const metapb::Store& store : stores) addresses.push_back(store.address());
  // A request that measures may take longer, so it also reaches servers that are busy.
  for (const bool measures : {false, true}) {
    const auto answers = AskEach<absl::StatusOr<EncryptionStatus>>(
        addresses, [&](const std::string& address, pdclient::Callback<EncryptionStatus> done) {
          session.probe().GetEncryption(address, measures, std::move(done));
        });
    bool is_known = false;
    for (const absl::StatusOr<EncryptionStatus>& answer : answers) {
      if (answer.ok() && answer->state() == EncryptionStatus::ON) return true;
      // Release 0.5.0 refuses users, whose backups must go on during a rolling upgrade.
      is_known |= answer.ok() || absl::IsPermissionDenied(answer.status());
    }
    if (is_known) return false;
  }
  return absl::UnavailableError("no server has reported whether the cluster is encrypted");
}

EncryptionReport ChangeEncryption(client::ServerProbe& probe, const ClusterState& state,
                                  encryption::v1::ChangeRequest::Action action) {
  return AskServers(state, [&](const std::string& address, auto done) {
    probe.ChangeEncryption(address, action, std::move(done));
  });
}

const char* StateText(const EncryptionStatus& status) {
  if (status.state() == EncryptionStatus::ON) return "on";
  if (status.state() == EncryptionStatus::WAITING) return "waiting";
  return status.state() == EncryptionStatus::TURNING_OFF ? "turning off" : "off";
}

uint64_t BytesToRetire(const EncryptionStatus& status) {
  uint64_t bytes = status.state() == EncryptionStatus::ON ? status.plain_bytes() : 0;
  for (const EncryptionStatus::DataKey& key : status.data_keys())
    bytes += key.is_current() ? 0 : key.bytes();
  return bytes;
}

std::vector<std::string> EncryptionWarnings(const EncryptionReport& report,
                                            const ClusterState& state) {
  std::vector<std::string> warnings;
  std::map<EncryptionStatus::State, std::vector<std::string>> names;
  std::vector<std::string> with_plain_files;
  for (const auto& [name, address, status] : report) {
    if (!status.ok()) continue;
    names[status->state()].push_back(name);
    if (status->state() == EncryptionStatus::ON && status->plain_bytes() > 0)
      with_plain_files.push_back(name);
    for (const std::string& problem : status->problems()) {
      warnings.push_back(fmt::format("the encryption of {} {}", name, problem));
    }
  }
  const auto warn = [&warnings](const std::vector<std::string>& servers, const char* before,
                                const char* after) {
    if (!servers.empty()) warnings.push_back(before + SomeOf(servers) + after);
  };
  warn(names[EncryptionStatus::WAITING], "encryption has not begun yet on ", "");
  warn(names[EncryptionStatus::TURNING_OFF],
       "encryption is off for new files, but the master key is still needed on ",
       ": run `flotilla encryption retire`");
  if (names[EncryptionStatus::ON].empty()) return warnings;
  warn(names[EncryptionStatus::OFF], "only some replicas are encrypted: start ",
       " with --encryption.key-file too");
  warn(with_plain_files, "older files are not encrypted yet on ",
       ": run `flotilla encryption retire`");
  if (state.backups.has_value()) WarnOfBackups(*state.backups, warnings);
  return warnings;
}

Json EncryptionToJson(const EncryptionReport& report, const ClusterState& state) {
  Json servers = Json::array();
  for (const ServerEncryption& server : report) servers.push_back(ServerEncryptionToJson(server));
  return {{"servers", std::move(servers)}, {"warnings", EncryptionWarnings(report, state)}};
}

}  // namespace flotilla::toolkit
