// What a server's process arranges with the operating system: signals, the priorities of its
// threads, and how much memory and CPU it may use.
#ifndef FLOTILLA_COMMON_ENV_PROCESS_H_
#define FLOTILLA_COMMON_ENV_PROCESS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "common/env/clock.h"

namespace flotilla::env {

// Call in main before any thread starts: then AwaitStop alone takes SIGTERM, SIGINT and SIGHUP.
// Children are reaped by the kernel: a server starts none, but as process 1 of a container it
// inherits those that others leave behind.
void TakeSignals();
// From now on a thread of its own writes the log, so that no other one waits for a line.
// REQUIRES: InitLogging and TakeSignals were called, and no other thread runs yet.
void QueueLogLines();

// Blocks until SIGTERM or SIGINT, and returns its number. Calls `on_hangup` for each SIGHUP, by
// which log rotation asks for a new file.
int AwaitStop(const std::function<void()>& on_hangup);

// For work on which no client waits. A tenth of what a thread at 0 gets that is as busy; next to
// nothing where it would keep others from starting at once.
inline constexpr int kBackgroundNice = 10;

// Sets the calling thread's nice value; threads that it starts inherit it. False, and nothing
// changed, when the system does not permit it: below 0 that takes CAP_SYS_NICE or RLIMIT_NICE.
bool SetThreadNice(int nice);
// The calling thread's.
int ThreadNice();

// Long computations call this after each row, or after other work on so many bytes. On a thread of
// kBackgroundNice it then leaves the core to others several times a millisecond. A nice value alone
// lets a thread finish its slice of some milliseconds, and counts only within a control group.
void ShareCore(uint64_t bytes);

// The least of the machine's memory (proc/meminfo) and of the limits of the control groups that the
// process is in (proc/self/cgroup, both versions). 0 when none can be read. `root` is "/" but in
// tests.
uint64_t MemoryLimitBytes(const std::string& root = "/");

// The cores on which the process may run, or its control groups' quota if that is less; at least 1.
int UsableCores(const std::string& root = "/");

// Totals since some moment in the past; only differences have a meaning.
struct CpuTimes {
  // By name: how long each thread of the process ran or waited for a core. Threads of the same name
  // are added up.
  std::map<std::string, Duration> needed;
  // The CPU time of all threads together.
  Duration used{};
  // The idle time of the cores on which the process may run.
  Duration idle{};
  // The least quota of its control groups, in cores.
  std::optional<double> quota;
};

// nullopt if the kernel does not tell. `root` is "/" but in tests.
std::optional<CpuTimes> ReadCpuTimes(const std::string& root = "/");

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_PROCESS_H_
