#include "client/cli/local/local_web.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <filesystem>
#include <fstream>
#include <limits>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "absl/strings/numbers.h"
#include "client/toolkit/byte_text.h"
#include "client/web/tokens.h"
#include "client/web/web_server.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/config/address.h"
#include "common/env/posix_file_system.h"

namespace flotilla::cli {
namespace {

// No second cluster can have this offset from a port base as its own base: its first store would
// need the status port of this cluster's first store.
constexpr int kWebPortOffset = 100;
constexpr uint64_t kMaxWebStateBytes = 1 << 20;
constexpr env::Duration kListenPoll = std::chrono::milliseconds(10);
constexpr env::Duration kListenWithin = std::chrono::seconds(10);

// From the line that `flotilla web` prints when it listens. 0: there is none after `offset`.
int ListeningPortIn(const std::string& log, uint64_t offset) {
  constexpr std::string_view kBeforePort = " at http://127.0.0.1:";
  std::ifstream file(log, std::ios::binary);
  file.seekg(static_cast<std::streamoff>(offset));
  for (std::string line; std::getline(file, line);) {
    const size_t found = line.find(kBeforePort);
    if (!line.starts_with("Serving ") || found == line.npos || !line.ends_with('/')) continue;
    const size_t start = found + kBeforePort.size();
    int port = 0;
    if (absl::SimpleAtoi(line.substr(start, line.size() - 1 - start), &port)) return port;
  }
  return 0;
}

}  // namespace

LocalWeb::LocalWeb(const LocalCluster* cluster, ProcessControl* control, const env::Clock* clock)
    : cluster_(cluster), control_(control), clock_(clock) {
  process_.kind = LocalProcess::Kind::kWeb;
  process_.name = "web";
  process_.data = cluster->plan().directory + "/web";
  process_.log = cluster->plan().directory + "/logs/web.log";
  Load();
}

// What is missing or damaged has its default: this file must not keep a cluster from starting or
// stopping.
void LocalWeb::Load() {
  const auto text = env::ReadFile(env::PosixFileSystem(), state_file(), kMaxWebStateBytes);
  absl::StatusOr<Json> parsed = toolkit::ParseJson(text.value_or(""));
  if (!parsed.ok() || !parsed->is_object()) return;
  Json& json = *parsed;
  const auto integer = [&json](const char* name) {
    return static_cast<int>(
        toolkit::IntegerIn(name, json[name], 0, std::numeric_limits<int>::max()).value_or(0));
  };
  enabled_ = toolkit::BooleanIn("enabled", json["enabled"]).value_or(true);
  if (json.contains("chosen_port")) chosen_port_ = integer("chosen_port");

  // The process is that of a moved directory, but not that of a copy.
  const std::string directory = toolkit::StringIn("directory", json["directory"]).value_or("");
  std::error_code error;
  if (std::filesystem::exists(directory, error) &&
      !std::filesystem::equivalent(directory, cluster_->plan().directory, error)) {
    return;
  }
  command_ = toolkit::StringsIn("command", json["command"]).value_or(std::vector<std::string>());
  for (const RunningProcess& running : control_->FindByProgram(process_.program())) {
    if (running.pid != integer("pid") || running.arguments != command_) continue;
    process_.pid = running.pid;
    process_.port = integer("port");
  }
}

absl::Status LocalWeb::Save() const {
  Json json{{"enabled", enabled_}};
  if (chosen_port_.has_value()) json["chosen_port"] = *chosen_port_;
  if (process_.pid != 0) {
    json["pid"] = process_.pid;
    json["port"] = process_.port;
    if (process_.port != 0) json["url"] = url();
    json["command"] = command_;
    json["directory"] = cluster_->plan().directory;
  }
  env::PosixFileSystem files;
  return env::WriteFileAtomically(files, state_file(),
                                  toolkit::DumpJson(std::move(json), /*indent=*/2) + "\n");
}

absl::Status LocalWeb::SetPort(int port, const LocalCluster& planned) {
  must_move_ = port != 0 && port != process_.port;
  if (must_move_ && (planned.UsesPort(port) || !control_->IsPortFree(port))) {
    return absl::FailedPreconditionError(fmt::format(
        "port {} is taken, or is that of a server of the cluster: choose another --web-port",
        port));
  }
  enabled_ = true;
  chosen_port_ = port;
  return absl::OkStatus();
}

int LocalWeb::wanted_port() const {
  const int base = cluster_->plan().port_base;
  return chosen_port_.value_or(base == config::kPdPort ? web::kDefaultPort : base + kWebPortOffset);
}

bool LocalWeb::is_pending() const {
  return enabled_ ? process_.port == 0 || must_move_ : process_.pid != 0;
}

std::vector<std::string> LocalWeb::Apply() {
  std::vector<std::string> notes;
  if (is_pending()) Stop(kDefaultKillAfter);
  if (enabled_ && process_.pid == 0) {
    const int port = wanted_port();
    const bool is_taken = port != 0 && !control_->IsPortFree(port);
    if (const absl::Status status = Start(is_taken ? 0 : port); !status.ok()) {
      Stop(kDefaultKillAfter);
      notes.push_back(fmt::format("the console is not running: {}", FromAbsl(status.message())));
    } else if (is_taken) {
      notes.push_back(fmt::format(
          "port {} is taken, so the console has another one; --web-port chooses it", port));
    }
  }
  if (const absl::Status saved = Save(); !saved.ok() && notes.empty()) {
    notes.emplace_back(FromAbsl(saved.message()));
  }
  return notes;
}

absl::Status LocalWeb::Start(int port) {
  if (has_login()) RETURN_IF_ERROR(CreateFirstToken());
  ASSIGN_OR_RETURN(const std::string program, control_->FindProgram(process_.program()));
  const uint64_t offset = env::PosixFileSystem().FileSize(process_.log).value_or(0);
  command_ = CommandOf(program, port);
  ASSIGN_OR_RETURN(process_.pid, control_->Spawn(command_, process_.log));
  // Before the wait, so that `down` finds the process even if this command is killed.
  RETURN_IF_ERROR(Save());
  return AwaitListening(offset);
}

std::vector<std::string> LocalWeb::CommandOf(const std::string& program, int port) const {
  const LocalCluster::Plan& plan = cluster_->plan();
  std::vector<std::string> command = {
      program, "web", fmt::format("--listen=127.0.0.1:{}", port),
      fmt::format("--pd={}", fmt::join(cluster_->pd_addresses(), ",")),
      fmt::format("--api-version={}", plan.api_version)};
  // web.json holds only UTF-8, and Load must find the same arguments there as in the process.
  if (IsUtf8(plan.directory)) command.push_back("--local-cluster=" + plan.directory);
  if (plan.transactional) command.emplace_back("--transactional");
  if (has_login()) {
    command.insert(command.end(), {"--tls-ca=" + tls_.ca, "--tls-cert=" + tls_.cert,
                                   "--tls-key=" + tls_.key, "--tokens=" + tokens_file()});
  }
  return command;
}

absl::Status LocalWeb::CreateFirstToken() const {
  env::PosixFileSystem files;
  if (files.Exists(tokens_file())) return absl::OkStatus();
  // Only this user can enter the directory.
  RETURN_IF_ERROR(files.CreateDir(process_.data));
  ASSIGN_OR_RETURN(const std::string token,
                   web::CreateToken(tokens_file(), "admin", web::Role::kAdmin));
  const absl::Status written = env::WriteFileAtomically(files, admin_token_file(), token + "\n");
  // The next run creates another token.
  if (!written.ok()) files.Remove(tokens_file()).IgnoreError();
  return written;
}

absl::Status LocalWeb::AwaitListening(uint64_t offset) {
  const env::Instant deadline = clock_->Now() + kListenWithin;
  while (control_->IsAlive(process_.pid)) {
    process_.port = ListeningPortIn(process_.log, offset);
    if (process_.port != 0) return absl::OkStatus();
    if (clock_->Now() >= deadline) {
      return absl::DeadlineExceededError(
          fmt::format("it did not listen within {} s; its output is in {}",
                      env::Seconds(kListenWithin), process_.log));
    }
    control_->Pause(kListenPoll);
  }
  process_.pid = 0;
  return absl::UnknownError(fmt::format("it has exited; its output is in {}", process_.log));
}

std::vector<Stopped> LocalWeb::Stop(env::Duration kill_after) {
  if (process_.pid == 0) return {};
  std::vector<LocalProcess> processes = {process_};
  std::vector<Stopped> stopped = StopProcesses(*control_, *clock_, processes, kill_after);
  process_.pid = 0;
  process_.port = 0;
  // Load ignores the entry of a process that has exited.
  Save().IgnoreError();
  return stopped;
}

bool LocalWeb::TakeExit() {
  if (process_.pid == 0 || control_->IsAlive(process_.pid)) return false;
  process_.pid = 0;
  process_.port = 0;
  return true;
}

std::string LocalWeb::ToText() const {
  if (process_.pid == 0) return "";
  const std::string text = FormatLine("console and HTTP API: {}", url());
  return has_login() ? text + FormatLine("log in with the token in {}", admin_token_file()) : text;
}

Json LocalWeb::ToJson() const {
  Json json{{"url", url()}, {"pid", process_.pid}, {"log", process_.log}};
  if (has_login()) json["token_file"] = admin_token_file();
  return json;
}

}  // namespace flotilla::cli
