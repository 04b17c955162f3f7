#include "client/cli/local/local_cluster.h"

#include <signal.h>
#include <spdlog/fmt/fmt.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <optional>
#include <system_error>
#include <utility>

#include "client/cli/admin/cert_files.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/config/address.h"

namespace flotilla::cli {
namespace {

constexpr int kFormat = 1;
constexpr int kStorePorts = 100;
constexpr int kStatusPorts = 200;

std::string FileOf(const std::string& directory) { return directory + "/cluster.json"; }

// `number`: of its kind, for the ports.
LocalProcess MakeProcess(const LocalCluster::Plan& plan, LocalProcess::Kind kind, std::string name,
                         int number) {
  LocalProcess process;
  process.kind = kind;
  const bool is_pd = kind == LocalProcess::Kind::kPd;
  process.name = std::move(name);
  process.port = plan.port_base + (is_pd ? number - 1 : kStorePorts + number);
  process.status_port = plan.port_base + kStatusPorts + (is_pd ? 50 : 0) + number;
  process.data = plan.directory + "/" + process.name;
  process.log = plan.directory + "/logs/" + process.name + ".log";
  return process;
}

// Empty or 0 when it is not there, or of another type.
std::string TextOf(const Json& json, const std::string& name) {
  const auto member = json.find(name);
  return member != json.end() && member->is_string() ? member->get<std::string>() : "";
}

template <typename Integer = int>
Integer IntegerOf(const Json& json, const std::string& name) {
  const auto member = json.find(name);
  return member != json.end() && member->is_number_integer() ? member->get<Integer>() : 0;
}

// 0: there is none.
int PortOf(const Json& json, const std::string& name) {
  const auto address = config::ParseAddress(TextOf(json, name), {config::AddressUse::kConnect});
  return address.ok() ? address->port : 0;
}

// An entry of "processes". Nothing if it is malformed.
std::optional<LocalProcess> ProcessFromJson(const std::string& directory, const Json& json) {
  LocalProcess process;
  process.name = TextOf(json, "name");
  process.port = PortOf(json, "address");
  process.status_port = PortOf(json, "status_address");
  const bool is_store = process.name.rfind("store-", 0) == 0;
  const bool is_name = (is_store || process.name.rfind("pd-", 0) == 0) &&
                       process.name.find('/') == std::string::npos;
  if (!is_name || process.port == 0 || process.status_port == 0) return std::nullopt;
  process.kind = is_store ? LocalProcess::Kind::kStore : LocalProcess::Kind::kPd;
  // The directory may have been moved as a whole.
  process.data = directory + "/" + process.name;
  process.log = directory + "/logs/" + process.name + ".log";
  process.pid = IntegerOf(json, "pid");
  process.store_id = IntegerOf<uint64_t>(json, "store_id");
  process.is_removed = json.contains("removed") && json["removed"] == true;
  return process;
}

absl::StatusOr<std::string> ReadClusterFile(const std::string& directory) {
  const std::string path = FileOf(directory);
  std::error_code ignored;
  std::ifstream file(path, std::ios::binary);
  int error = file ? 0 : errno;
  if (std::filesystem::is_directory(path, ignored)) error = EISDIR;
  if (error == 0) return std::string(std::istreambuf_iterator<char>(file), {});
  if (error == ENOENT || error == ENOTDIR) {
    return absl::NotFoundError(fmt::format("{} holds no cluster", directory));
  }
  return absl::PermissionDeniedError(
      fmt::format("{} cannot be read: {}", path, std::generic_category().message(error)));
}

// The directory that a server was started with; empty: its options do not say.
std::string DataDirOf(const RunningProcess& process) {
  constexpr std::string_view kFlag = "--data-dir";
  std::string path;
  for (size_t i = 1; i < process.arguments.size(); ++i) {
    const std::string& argument = process.arguments[i];
    if (argument == kFlag && i + 1 < process.arguments.size()) path = process.arguments[i + 1];
    if (argument.rfind(std::string(kFlag) + "=", 0) == 0) path = argument.substr(kFlag.size() + 1);
  }
  const bool is_relative = !path.empty() && path.front() != '/';
  return is_relative ? process.directory + "/" + path : path;
}

// By whatever links either is written.
bool IsSameDirectory(const std::string& a, const std::string& b) {
  std::error_code error;
  return a == b || std::filesystem::equivalent(a, b, error);
}

// Members of another type than Save writes are refused by name. Others are those of newer versions.
absl::Status CheckMembers(const Json& json) {
  RETURN_IF_ERROR(toolkit::CheckObject(json));
  for (const auto& [name, value] : json.items()) {
    absl::Status status;
    if (name == "format" || name == "stores" || name == "pds" || name == "port_base" ||
        name == "api_version") {
      status = toolkit::IntegerIn(name, value, 0, 65535).status();
    } else if (name == "pd_flags" || name == "store_flags") {
      status = toolkit::StringsIn(name, value).status();
    } else if (name == "certs") {
      status = toolkit::StringIn(name, value).status();
    } else if (name == "transactional" && !value.is_boolean()) {
      status = absl::InvalidArgumentError("transactional must be true or false");
    }
    RETURN_IF_ERROR(status);
  }
  return absl::OkStatus();
}

absl::StatusOr<Json> ParseCluster(std::string file) {
  ASSIGN_OR_RETURN(const std::string text, DecodeText(std::move(file)));
  ASSIGN_OR_RETURN(Json json, toolkit::ParseJson(text));
  RETURN_IF_ERROR(CheckMembers(json));
  return json;
}

constexpr env::Duration kStopPoll = std::chrono::milliseconds(50);
// After SIGKILL.
constexpr env::Duration kLastWait = std::chrono::seconds(10);

// Stops all processes of one kind together.
void StopKind(ProcessControl& control, const env::Clock& clock,
              std::vector<LocalProcess>& processes, LocalProcess::Kind kind,
              env::Duration kill_after, std::vector<Stopped>& stopped) {
  std::vector<LocalProcess*> left;
  for (LocalProcess& process : processes) {
    if (process.kind != kind || process.pid == 0) continue;
    control.Signal(process.pid, SIGTERM);
    left.push_back(&process);
  }
  const env::Instant deadline = clock.Now() + kill_after;
  bool has_killed = false;
  while (!left.empty()) {
    std::erase_if(left, [&](LocalProcess* process) {
      if (control.IsAlive(process->pid)) return false;
      stopped.push_back({process->name, process->pid, has_killed});
      process->pid = 0;
      return true;
    });
    if (left.empty()) return;
    if (clock.Now() >= deadline + kLastWait) {
      for (const LocalProcess* process : left) {
        stopped.push_back({process->name, process->pid, true, true});
      }
      return;
    }
    if (!has_killed && clock.Now() >= deadline) {
      for (const LocalProcess* process : left) control.Signal(process->pid, SIGKILL);
      has_killed = true;
    }
    // A second Ctrl-C does not cut the wait short: the deadline does.
    control.Pause(kStopPoll);
  }
}

}  // namespace

LocalCluster LocalCluster::Make(const Plan& plan) {
  LocalCluster cluster;
  cluster.plan_ = plan;
  for (int i = 1; i <= plan.pds; ++i) {
    cluster.processes_.push_back(
        MakeProcess(plan, LocalProcess::Kind::kPd, fmt::format("pd-{}", i), i));
  }
  return cluster;
}

void LocalCluster::AddStore(uint64_t id) {
  int number = 1;
  const auto is_taken = [&](const LocalProcess& process) {
    return process.port == plan_.port_base + kStorePorts + number;
  };
  while (std::any_of(processes_.begin(), processes_.end(), is_taken)) ++number;
  processes_.push_back(
      MakeProcess(plan_, LocalProcess::Kind::kStore, fmt::format("store-{}", id), number));
  processes_.back().store_id = id;
}

int LocalCluster::CountOf(LocalProcess::Kind kind) const {
  return static_cast<int>(std::count_if(
      processes_.begin(), processes_.end(),
      [kind](const LocalProcess& process) { return process.kind == kind && !process.is_removed; }));
}

bool LocalCluster::UsesPort(int port) const {
  return std::any_of(processes_.begin(), processes_.end(), [port](const LocalProcess& process) {
    return process.port == port || process.status_port == port;
  });
}

absl::StatusOr<LocalCluster> LocalCluster::Load(const std::string& directory) {
  ASSIGN_OR_RETURN(const std::string text, ReadClusterFile(directory));
  const absl::StatusOr<Json> json = ParseCluster(text);
  if (!json.ok() || IntegerOf(*json, "format") != kFormat) {
    return absl::DataLossError(
        fmt::format("{} is invalid: {}", FileOf(directory),
                    json.ok() ? "unknown format" : FromAbsl(json.status().message())));
  }
  Plan plan;
  plan.directory = directory;
  plan.stores = IntegerOf(*json, "stores");
  plan.pds = IntegerOf(*json, "pds");
  plan.port_base = IntegerOf(*json, "port_base");
  plan.api_version = IntegerOf(*json, "api_version");
  plan.transactional = json->value("transactional", false);
  using Flags = std::vector<std::string>;
  plan.pd_flags = json->value("pd_flags", Flags());
  plan.store_flags = json->value("store_flags", Flags());
  plan.certs = TextOf(*json, "certs");
  LocalCluster cluster;
  if (const auto processes = json->find("processes"); processes != json->end()) {
    for (const Json& saved : *processes) {
      std::optional<LocalProcess> process = ProcessFromJson(directory, saved);
      if (process.has_value()) cluster.processes_.push_back(*std::move(process));
    }
  }
  cluster.plan_ = std::move(plan);
  const int members = cluster.CountOf(LocalProcess::Kind::kPd);
  if (cluster.plan_.stores < 0 || members < 1 || cluster.plan_.port_base < 1) {
    return absl::DataLossError(fmt::format("{} is invalid: {} stores, {} PD members, port {}",
                                           FileOf(directory), cluster.plan_.stores, members,
                                           cluster.plan_.port_base));
  }
  return cluster;
}

Json LocalCluster::ToJson() const {
  Json json{{"format", kFormat},
            {"pd_address", pd_address()},
            {"stores", plan_.stores},
            {"pds", plan_.pds},
            {"port_base", plan_.port_base},
            {"api_version", plan_.api_version},
            {"pd_flags", plan_.pd_flags},
            {"store_flags", plan_.store_flags}};
  if (!plan_.certs.empty()) json["certs"] = plan_.certs;
  if (plan_.transactional) json["transactional"] = true;
  Json& processes = json["processes"] = Json::array();
  for (const LocalProcess& process : processes_) {
    Json one{{"name", process.name},
             {"pid", process.pid},
             {"address", process.address()},
             {"status_address", "127.0.0.1:" + std::to_string(process.status_port)},
             {"data", process.data},
             {"log", process.log}};
    if (process.store_id != 0) one["store_id"] = process.store_id;
    if (process.is_removed) one["removed"] = true;
    processes.push_back(std::move(one));
  }
  return json;
}

absl::Status LocalCluster::Save() const {
  std::error_code error;
  const std::string logs = plan_.directory + "/logs";
  const bool is_new = std::filesystem::create_directories(logs, error);
  // A log may name keys.
  if (is_new) std::filesystem::permissions(logs, std::filesystem::perms::owner_all, error);
  if (error) return absl::UnknownError(fmt::format("cannot create {}: {}", logs, error.message()));
  const std::string path = FileOf(plan_.directory);
  const std::string next = path + ".new";
  {
    std::ofstream file(next, std::ios::binary | std::ios::trunc);
    file << toolkit::DumpJson(ToJson(), /*indent=*/2) << '\n';
    file.flush();
    if (!file) return absl::UnknownError(fmt::format("cannot write {}", next));
  }
  std::filesystem::rename(next, path, error);
  if (error) return absl::UnknownError(fmt::format("cannot write {}: {}", path, error.message()));
  return absl::OkStatus();
}

std::vector<std::string> LocalCluster::pd_addresses() const {
  std::vector<std::string> addresses;
  for (const LocalProcess& process : processes_) {
    if (process.kind != LocalProcess::Kind::kPd || process.is_removed) continue;
    addresses.push_back(process.address());
  }
  return addresses;
}

std::vector<std::string> LocalCluster::CommandOf(const LocalProcess& process,
                                                 const std::string& program) const {
  const bool is_pd = process.kind == LocalProcess::Kind::kPd;
  std::string members;
  for (const LocalProcess& other : processes_) {
    if (other.kind != LocalProcess::Kind::kPd || (!is_pd && other.is_removed)) continue;
    if (!members.empty()) members += ',';
    members += is_pd ? other.name + "=" + other.address() : other.address();
  }
  std::vector<std::string> command = {program};
  const auto add = [&](const std::string& flag, const std::string& value) {
    command.push_back("--" + flag);
    command.push_back(value);
  };
  add("data-dir", process.data);
  add("listen", process.address());
  add("status-address", "127.0.0.1:" + std::to_string(process.status_port));
  if (is_pd) {
    add("name", process.name);
    add("initial-cluster", members);
  } else {
    add("pd", members);
    add("api-version", std::to_string(plan_.api_version));
    if (plan_.transactional) command.emplace_back("--transactional");
    if (process.store_id != 0) add("store-id", std::to_string(process.store_id));
  }
  if (!plan_.certs.empty()) {
    const client::TlsFiles files = TlsFilesOf(plan_.certs, is_pd ? "pd" : "store");
    add("security.ca", files.ca);
    add("security.cert", files.cert);
    add("security.key", files.key);
  }
  const std::vector<std::string>& more = is_pd ? plan_.pd_flags : plan_.store_flags;
  command.insert(command.end(), more.begin(), more.end());
  return command;
}

void LocalCluster::FindRunning(ProcessControl& control) {
  for (LocalProcess& process : processes_) {
    const int saved_pid = std::exchange(process.pid, 0);
    for (const RunningProcess& running : control.FindByProgram(process.program())) {
      const std::string directory = DataDirOf(running);
      // Where the cluster's directory was moved, the process was started with its old name.
      std::error_code ignored;
      const bool was_moved =
          running.pid == saved_pid && !std::filesystem::exists(directory, ignored);
      const bool is_it = was_moved || IsSameDirectory(directory, process.data);
      if (is_it && control.IsAlive(running.pid)) process.pid = running.pid;
    }
  }
}

absl::Status CheckMayStop(ProcessControl& control, const std::vector<LocalProcess>& processes) {
  for (const LocalProcess& process : processes) {
    if (process.pid == 0 || control.Signal(process.pid, 0)) continue;
    return absl::PermissionDeniedError(fmt::format(
        "{} (pid {}) belongs to the user {}: only this user and root can stop it. Nothing "
        "was stopped",
        process.name, process.pid, control.UserOf(process.pid)));
  }
  return absl::OkStatus();
}

std::vector<Stopped> StopProcesses(ProcessControl& control, const env::Clock& clock,
                                   std::vector<LocalProcess>& processes, env::Duration kill_after) {
  std::vector<Stopped> stopped;
  for (const auto kind :
       {LocalProcess::Kind::kWeb, LocalProcess::Kind::kStore, LocalProcess::Kind::kPd}) {
    StopKind(control, clock, processes, kind, kill_after, stopped);
  }
  return stopped;
}

}  // namespace flotilla::cli
