#include "client/cli/process_stopper.h"

#include <signal.h>
#include <spdlog/fmt/fmt.h>

namespace flotilla::cli {
namespace {

constexpr env::Duration kStopPoll = std::chrono::milliseconds(50);
// After SIGKILL.
constexpr env::Duration kLastWait = std::chrono::seconds(10);

// Those of one kind together.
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
  for (const auto kind : {LocalProcess::Kind::kStore, LocalProcess::Kind::kPd}) {
    StopKind(control, clock, processes, kind, kill_after, stopped);
  }
  return stopped;
}

}  // namespace flotilla::cli
