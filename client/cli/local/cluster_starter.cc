#include "client/cli/local/cluster_starter.h"

#include <signal.h>
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <fstream>
#include <iterator>

#include "absl/algorithm/container.h"
#include "client/cli/admin/cert_files.h"
#include "client/cli/command.h"
#include "client/cli/local/local_cluster.h"
#include "client/toolkit/cluster_health.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"

namespace flotilla::cli {
namespace {

using Kind = LocalProcess::Kind;

constexpr env::Duration kPoll = std::chrono::milliseconds(100);
constexpr env::Duration kReportInterval = std::chrono::seconds(10);
constexpr size_t kLogTailBytes = 1500;

std::string LogTail(const std::string& path) {
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  if (!file) return "";
  const auto size = static_cast<size_t>(file.tellg());
  const size_t start = size > kLogTailBytes ? size - kLogTailBytes : 0;
  file.seekg(static_cast<std::streamoff>(start));
  return std::string(std::istreambuf_iterator<char>(file), {});
}

absl::Status HasEnded(const LocalProcess& process) {
  return absl::UnknownError(fmt::format("{} has exited; the end of {}:\n{}", process.name,
                                        process.log, LogTail(process.log)));
}

// Short, so that a process that ended at once is noticed soon.
client::ClientOptions SessionOptions(client::ClientOptions options, const LocalCluster& cluster) {
  options.pd_addresses = cluster.pd_addresses();
  if (!cluster.plan().certs.empty()) options.tls = TlsFilesOf(cluster.plan().certs, "admin");
  options.connect_timeout = std::chrono::seconds(1);
  return options;
}

bool IsMember(const std::vector<membership::v1::MemberDetail>& members,
              const LocalProcess& process) {
  return absl::c_any_of(members, [&process](const auto& detail) {
    return detail.member().name() == process.name && detail.role() != membership::v1::LEAVING;
  });
}

bool IsGone(const metapb::Store& store) {
  return store.physically_destroyed() || store.state() == metapb::Tombstone;
}

// An election in PD may outlast the time of one call.
bool MayBeElecting(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
}

}  // namespace

ClusterStarter::ClusterStarter(CommandContext* context, LocalCluster* cluster, bool is_new,
                               env::Duration healthy_within)
    : context_(context),
      cluster_(cluster),
      is_new_(is_new),
      deadline_(context->clock.Now() + healthy_within),
      healthy_within_(healthy_within),
      next_report_(context->clock.Now() + kReportInterval) {}

const LocalProcess* ClusterStarter::FindDead(ProcessControl& control, const LocalCluster& cluster) {
  for (const LocalProcess& process : cluster.processes()) {
    if (process.pid != 0 && !control.IsAlive(process.pid)) return &process;
  }
  return nullptr;
}

absl::Status ClusterStarter::CheckPorts(ProcessControl& control, const LocalCluster& cluster) {
  for (const LocalProcess& process : cluster.processes()) {
    if (process.pid != 0 || process.is_removed) continue;
    for (const int port : {process.port, process.status_port}) {
      if (control.IsPortFree(port)) continue;
      return absl::FailedPreconditionError(
          fmt::format("port {}, which {} needs, is taken: stop what uses it or choose another "
                      "--port-base",
                      port, process.name));
    }
  }
  return absl::OkStatus();
}

absl::Status ClusterStarter::Start(std::optional<int> stores, const LocalWeb& web, bool detaches) {
  RETURN_IF_ERROR(cluster_->Save());
  // So that --no-web holds even if this start fails. LocalWeb::Apply reports a failure to save.
  if (is_new_) web.Save().IgnoreError();
  RETURN_IF_ERROR(StartKind(Kind::kPd));
  RETURN_IF_ERROR(AwaitPd());
  RETURN_IF_ERROR(NoteRemovedMembers());
  RETURN_IF_ERROR(NoteRemovedStores());
  RETURN_IF_ERROR(AddStores(stores.value_or(cluster_->plan().stores)));
  RETURN_IF_ERROR(StartKind(Kind::kStore));
  if (started_.empty() && !(detaches && web.is_pending())) {
    if (web.is_pending())
      notes_.push_back("With --detach, `up` starts or changes only the console");
    if (web.process().pid != 0) notes_.push_back("Its console is at " + web.url());
    return absl::FailedPreconditionError(
        fmt::format("{} is in use: its cluster is running; `flotilla down --data {}` stops it{}{}",
                    cluster_->plan().directory, ShellWord(cluster_->plan().directory),
                    notes_.empty() ? "" : ". ", fmt::join(notes_, "; ")));
  }
  all_started_ = true;
  return AwaitHealthy();
}

absl::Status ClusterStarter::StartKind(Kind kind) {
  for (LocalProcess& process : cluster_->processes()) {
    if (process.kind != kind || process.pid != 0 || process.is_removed) continue;
    ASSIGN_OR_RETURN(const std::string program, context_->processes.FindProgram(process.program()));
    ASSIGN_OR_RETURN(process.pid,
                     context_->processes.Spawn(cluster_->CommandOf(process, program), process.log));
    started_.push_back(process.name);
    RETURN_IF_ERROR(cluster_->Save());
  }
  return absl::OkStatus();
}

absl::Status ClusterStarter::PauseUntil(const std::string& missing) {
  if (context_->clock.Now() >= deadline_) {
    return absl::DeadlineExceededError(
        fmt::format("the cluster is not healthy after {} s: {}; logs are in {}/logs",
                    env::Seconds(healthy_within_), missing, cluster_->plan().directory));
  }
  if (context_->clock.Now() >= next_report_) {
    next_report_ += kReportInterval;
    context_->console.err << "waiting for a healthy cluster: " << missing << std::endl;
  }
  if (context_->processes.Pause(kPoll)) return absl::CancelledError("interrupted");
  return absl::OkStatus();
}

absl::Status ClusterStarter::AwaitPd() {
  session_ = context_->open_session(SessionOptions(context_->client_options, *cluster_));
  while (true) {
    std::string missing = "PD has no leader";
    const absl::StatusOr<client::Admin*> admin = session_->admin();
    if (admin.ok()) {
      const auto members = (*admin)->Members();
      if (members.ok() && members->leader().client_urls_size() > 0) return absl::OkStatus();
    } else if (errors::Is(admin.status(), errors::kClusterVersionTooOld)) {
      return admin.status();
    } else {
      missing = FromAbsl(admin.status().message());
    }
    const LocalProcess* dead = nullptr;
    bool any_lives = false;
    for (const LocalProcess& process : cluster_->processes()) {
      if (process.kind != Kind::kPd || process.pid == 0) continue;
      const bool lives = context_->processes.IsAlive(process.pid);
      any_lives = any_lives || lives;
      if (!lives && dead == nullptr) dead = &process;
    }
    if (!any_lives && dead != nullptr) return HasEnded(*dead);
    RETURN_IF_ERROR(PauseUntil(missing));
  }
}

void ClusterStarter::NoteRemoved(LocalProcess& process, bool is_replaced) {
  process.is_removed = true;
  if (process.pid != 0) context_->processes.Signal(process.pid, SIGTERM);
  process.pid = 0;
  std::erase(started_, process.name);
  if (context_->console.json) return;
  context_->console.out << FormatLine("{} was {}, and {} may be deleted", process.name,
                                      is_replaced
                                          ? "declared lost: a new store is started in its place"
                                          : "removed from the cluster: it is not started",
                                      process.data);
}

absl::StatusOr<ClusterStarter::Members> ClusterStarter::ListMembers() {
  ASSIGN_OR_RETURN(client::Admin* const admin, session_->admin());
  while (true) {
    absl::StatusOr<Members> members = admin->pd_members().List();
    if (!MayBeElecting(members.status())) return members;
    RETURN_IF_ERROR(PauseUntil("PD has no leader"));
  }
}

absl::StatusOr<bool> ClusterStarter::WasPdRecovered(const Members& members) {
  const auto leader =
      absl::c_find_if(members, [](const auto& member) { return member.is_leader(); });
  if (leader == members.end()) return absl::UnavailableError("PD has no leader");
  ASSIGN_OR_RETURN(const auto plan,
                   session_->probe().PlanPdRecovery(leader->member().address(), {}));
  return plan.position().recovered_at_ms() != 0;
}

absl::Status ClusterStarter::NoteRemovedMembers() {
  ASSIGN_OR_RETURN(const Members members, ListMembers());
  for (LocalProcess& process : cluster_->processes()) {
    if (process.kind != Kind::kPd || process.is_removed) continue;
    if (!IsMember(members, process)) {
      ASSIGN_OR_RETURN(const bool was_recovered, WasPdRecovered(members));
      if (!was_recovered) NoteRemoved(process, /*is_replaced=*/false);
      if (was_recovered) RETURN_IF_ERROR(AwaitRejoin(process));
    } else if (!context_->processes.IsAlive(process.pid)) {
      return HasEnded(process);
    }
  }
  return cluster_->Save();
}

absl::Status ClusterStarter::AwaitRejoin(LocalProcess& process) {
  while (context_->processes.IsAlive(process.pid)) {
    ASSIGN_OR_RETURN(const Members members, ListMembers());
    if (IsMember(members, process)) return absl::OkStatus();
    RETURN_IF_ERROR(PauseUntil(fmt::format("{} has not joined the recovered PD", process.name)));
  }
  process.pid = 0;
  std::erase(started_, process.name);
  notes_.push_back(
      fmt::format("{} is not running: PD was recovered without it, and its data are out of date. "
                  "Empty {} and run `flotilla up` again: it joins as a new member",
                  process.name, process.data));
  return absl::OkStatus();
}

absl::Status ClusterStarter::NoteRemovedStores() {
  ASSIGN_OR_RETURN(client::Admin* const admin, session_->admin());
  absl::StatusOr<std::vector<metapb::Store>> answer = admin->AllStores();
  // PD's members may still elect another leader.
  while (MayBeElecting(answer.status())) {
    RETURN_IF_ERROR(PauseUntil("PD has no leader"));
    answer = admin->AllStores();
  }
  // PD answers so until the first store has bootstrapped the cluster.
  if (absl::IsFailedPrecondition(answer.status())) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::vector<metapb::Store> known, answer);
  int removed = 0;
  for (LocalProcess& process : cluster_->processes()) {
    if (process.kind != Kind::kStore || process.is_removed) continue;
    // The address of a removed store may have been reused by another store.
    const auto is_it = [&process](const metapb::Store& store) {
      return process.store_id != 0 ? store.id() == process.store_id
                                   : store.address() == process.address();
    };
    const auto present = absl::c_find_if(
        known, [&](const metapb::Store& store) { return is_it(store) && !IsGone(store); });
    const auto gone = absl::c_find_if(known, is_it);
    if (present != known.end()) {
      process.store_id = present->id();
    } else if (gone != known.end()) {
      // A store that was removed is no longer wanted, but one that was lost is.
      const bool is_lost = gone->physically_destroyed();
      NoteRemoved(process, is_lost);
      removed += is_lost ? 0 : 1;
    }
  }
  cluster_->SetStores(cluster_->plan().stores - removed);
  return cluster_->Save();
}

absl::Status ClusterStarter::AddStores(int wanted) {
  const int present = cluster_->CountOf(Kind::kStore);
  if (wanted < present) {
    return absl::FailedPreconditionError(
        fmt::format("{} holds a cluster of {} stores, not {}; `flotilla store remove` takes one "
                    "out of service",
                    cluster_->plan().directory, present, wanted));
  }
  if (wanted > present) {
    ASSIGN_OR_RETURN(client::Admin* const admin, session_->admin());
    ASSIGN_OR_RETURN(const uint64_t first, admin->NewIds(static_cast<uint32_t>(wanted - present)));
    for (int i = 0; i < wanted - present; ++i) cluster_->AddStore(first + i);
  }
  cluster_->SetStores(wanted);
  RETURN_IF_ERROR(CheckPorts(context_->processes, *cluster_));
  return cluster_->Save();
}

absl::Status ClusterStarter::AwaitHealthy() {
  while (true) {
    if (const LocalProcess* dead = FindDead(context_->processes, *cluster_)) return HasEnded(*dead);
    const std::string missing = WhatIsMissing();
    if (missing.empty()) return absl::OkStatus();
    RETURN_IF_ERROR(PauseUntil(missing));
  }
}

std::string ClusterStarter::WhatIsMissing() {
  const auto state = toolkit::CollectClusterState(*session_);
  if (!state.ok()) return std::string(FromAbsl(state.status().message()));
  const auto stores = static_cast<size_t>(cluster_->CountOf(Kind::kStore));
  if (state->stores.size() < stores) {
    return fmt::format("{} of {} stores have joined", state->stores.size(), stores);
  }
  std::vector<std::string> problems = toolkit::FindProblems(*state);
  // A cluster of one store is fine for a developer, who should know what it cannot do.
  const std::string shortage = toolkit::FindStoreShortage(*state);
  std::erase(problems, shortage);
  if (!problems.empty()) return problems.front();
  if (!shortage.empty()) notes_.push_back(shortage);
  return "";
}

void ClusterStarter::StopStarted() {
  for (LocalProcess& process : cluster_->processes()) {
    if (!absl::c_linear_search(started_, process.name)) {
      process.pid = 0;
    }
  }
  StopProcesses(context_->processes, context_->clock, cluster_->processes(), kDefaultKillAfter);
  cluster_->FindRunning(context_->processes);
  cluster_->Save().IgnoreError();
}

}  // namespace flotilla::cli
