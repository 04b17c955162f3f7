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
  if (last.has_is_encrypted() && !last.is_encrypted()) {
    warnings.push_back(fmt::format(
        "the cluster is encrypted, but its last backup, {}, is not: use --key-file", last.id()));
  }
  for (const backup::v1::ScheduleState& state : backups.jobs().schedules()) {
    if (!state.schedule().key_file().empty()) continue;
    warnings.push_back(fmt::format(
        "the cluster is encrypted, but the backups of schedule {} are not: give it a --key-file",
        state.schedule().name()));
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
