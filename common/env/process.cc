#include "common/env/process.h"

#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <limits>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/strings/str_split.h"

namespace flotilla::env {
namespace {

sigset_t TakenSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGHUP);
  return signals;
}

constexpr uint64_t kNone = std::numeric_limits<uint64_t>::max();

std::optional<uint64_t> ToNumber(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end == text.data()) return std::nullopt;
  return number;
}

uint64_t MachineBytes(const std::string& root) {
  std::ifstream file(root + "proc/meminfo");
  for (std::string word; file >> word;) {
    if (word != "MemTotal:" || !(file >> word)) continue;
    const std::optional<uint64_t> kilobytes = ToNumber(word);
    return kilobytes ? *kilobytes * 1024 : kNone;
  }
  return kNone;
}

// "max", and an absent file, are no limit.
uint64_t LimitIn(const std::string& path) {
  std::ifstream file(path);
  std::string word;
  if (!(file >> word)) return kNone;
  return ToNumber(word).value_or(kNone);
}

// Inside a container the path of /proc/self/cgroup may be one of the host's; the top of what is
// mounted is then the container's own group.
void AddWithThoseAround(const std::string& mount, std::string path,
                        std::vector<std::string>& directories) {
  while (!path.empty() && path != "/") {
    directories.push_back(mount + path);
    path.resize(path.find_last_of('/') == std::string::npos ? 0 : path.find_last_of('/'));
  }
  directories.push_back(mount);
}

// The directories of the process's control group (cgroups(7)) for `controller` and of those around
// it, from the innermost outwards, of both versions: their files have different names, and any may
// be absent.
std::vector<std::string> ControlGroupDirectories(const std::string& root,
                                                 std::string_view controller) {
  std::vector<std::string> directories;
  const std::string mount = root + "sys/fs/cgroup";
  std::ifstream file(root + "proc/self/cgroup");
  // "0::/path" of version 2, "5:cpu,cpuacct:/path" of version 1.
  for (std::string line; std::getline(file, line);) {
    const std::vector<std::string> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() != 3) continue;
    const std::vector<std::string> controllers = absl::StrSplit(parts[1], ',');
    if (parts[1].empty()) {
      AddWithThoseAround(mount, parts[2], directories);
    } else if (std::find(controllers.begin(), controllers.end(), controller) != controllers.end()) {
      AddWithThoseAround(mount + "/" + std::string(controller), parts[2], directories);
    }
  }
  return directories;
}

uint64_t GroupBytes(const std::string& root) {
  uint64_t limit = kNone;
  for (const std::string& group : ControlGroupDirectories(root, "memory")) {
    for (const char* name : {"/memory.max", "/memory.limit_in_bytes"}) {
      limit = std::min(limit, LimitIn(group + name));
    }
  }
  return limit;
}

}  // namespace

void TakeSignals() {
  const sigset_t signals = TakenSignals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  signal(SIGPIPE, SIG_IGN);
  signal(SIGCHLD, SIG_IGN);
}

int AwaitStop(const std::function<void()>& on_hangup) {
  const sigset_t signals = TakenSignals();
  while (true) {
    int received = 0;
    if (sigwait(&signals, &received) != 0) continue;
    if (received != SIGHUP) return received;
    on_hangup();
  }
}

bool SetThreadNice(int nice) {
  // To Linux a thread's id is a process's; POSIX would mean all threads.
  return setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), nice) == 0;
}

int ThreadNice() { return getpriority(PRIO_PROCESS, static_cast<id_t>(gettid())); }

uint64_t MemoryLimitBytes(const std::string& root) {
  const uint64_t limit = std::min(MachineBytes(root), GroupBytes(root));
  return limit == kNone ? 0 : limit;
}

}  // namespace flotilla::env
