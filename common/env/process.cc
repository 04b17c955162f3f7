#include "common/env/process.h"

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <limits>
#include <memory>
#include <optional>
#include <sstream>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/strings/str_split.h"
#include "common/base/log.h"
#include "common/base/log_queue.h"

namespace flotilla::env {
namespace {

thread_local bool is_in_background = false;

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
    // Above memory.high, the kernel throttles the process until it barely runs.
    for (const char* name : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
      limit = std::min(limit, LimitIn(group + name));
    }
  }
  return limit;
}

// Version 2 has "QUOTA PERIOD" or "max PERIOD" in one file, version 1 has two files and -1.
std::optional<double> GroupCores(const std::string& root) {
  std::optional<double> min;
  for (const std::string& group : ControlGroupDirectories(root, "cpu")) {
    double quota = 0;
    double period = 0;
    if (!(std::ifstream(group + "/cpu.max") >> quota >> period)) {
      std::ifstream(group + "/cpu.cfs_quota_us") >> quota;
      std::ifstream(group + "/cpu.cfs_period_us") >> period;
    }
    if (quota > 0 && period > 0) min = std::min(min.value_or(quota / period), quota / period);
  }
  return min;
}

// proc_stat(5): "cpuN user nice system idle iowait ...", in clock ticks.
std::optional<Duration> IdleTime(const std::string& root) {
  cpu_set_t allowed;
  if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0) return std::nullopt;
  std::optional<Duration> total;
  std::ifstream file(root + "proc/stat");
  for (std::string line; std::getline(file, line) && line.starts_with("cpu");) {
    std::istringstream words(line.substr(3));
    int core = 0;
    int64_t busy = 0, idle = 0, waiting = 0;
    if (line[3] == ' ' || !(words >> core >> busy >> busy >> busy >> idle >> waiting)) continue;
    if (!CPU_ISSET(core, &allowed)) continue;
    const Duration tick = Duration(std::chrono::seconds(1)) / sysconf(_SC_CLK_TCK);
    total = total.value_or(Duration()) + (idle + waiting) * tick;
  }
  return total;
}

}  // namespace

void QueueLogLines() {
  spdlog::sink_ptr& sink = base::Logger()->sinks().front();
  const auto queue = std::make_shared<base::LogQueue>(sink);
  sink = queue;
  base::Logger()->flush_on(spdlog::level::off);
  std::atexit(&base::FlushLogs);
  // The thread may be blocked for ever, so the end of the process does not wait for it.
  std::thread([queue] {
    pthread_setname_np(pthread_self(), "log-lines");
    while (true) queue->WriteSome();
  }).detach();
}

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
  if (setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), nice) != 0) return false;
  is_in_background = nice >= kBackgroundNice;
  return true;
}

void ShareCore(uint64_t bytes) {
  constexpr uint64_t kBytesOfAnyWork = 64;
  constexpr uint64_t kBytesBetweenLooks = 4096;
  constexpr Duration kShortestRun = std::chrono::microseconds(250);
  thread_local uint64_t since_look = 0;
  thread_local Instant next_yield;
  if (!is_in_background || (since_look += kBytesOfAnyWork + bytes) < kBytesBetweenLooks) return;
  since_look = 0;
  const SystemClock clock;
  const Instant before = clock.Now();
  if (before < next_yield) return;
  sched_yield();
  // Where all cores are busy, each yield forfeits a slice. The thread keeps about a tenth of a
  // core, as by its nice value.
  const Instant after = clock.Now();
  next_yield = after + std::max(kShortestRun, (after - before) / 8);
}

int ThreadNice() { return getpriority(PRIO_PROCESS, static_cast<id_t>(gettid())); }

uint64_t MemoryLimitBytes(const std::string& root) {
  const uint64_t limit = std::min(MachineBytes(root), GroupBytes(root));
  return limit == kNone ? 0 : limit;
}

int UsableCores(const std::string& root) {
  cpu_set_t allowed;
  const double cores =
      sched_getaffinity(0, sizeof(allowed), &allowed) == 0 ? CPU_COUNT(&allowed) : 1;
  return std::max(1, static_cast<int>(std::min(cores, GroupCores(root).value_or(cores))));
}

std::optional<CpuTimes> ReadCpuTimes(const std::string& root) {
  const std::optional<Duration> idle = IdleTime(root);
  if (!idle) return std::nullopt;
  CpuTimes times{.needed = {}, .idle = *idle, .quota = GroupCores(root)};
  std::error_code error;
  for (std::filesystem::directory_iterator task(root + "proc/self/task", error), end;
       !error && task != end; task.increment(error)) {
    std::string name;
    int64_t ran_ns = 0, waited_ns = 0;
    // The thread may have ended meanwhile.
    if (!std::getline(std::ifstream(task->path() / "comm"), name)) continue;
    if (!(std::ifstream(task->path() / "schedstat") >> ran_ns >> waited_ns)) continue;
    times.needed[name] += std::chrono::nanoseconds(ran_ns + waited_ns);
    times.used += std::chrono::nanoseconds(ran_ns);
  }
  if (times.used == Duration()) return std::nullopt;
  return times;
}

}  // namespace flotilla::env
