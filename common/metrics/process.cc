#include "common/metrics/process.h"

#include <sys/resource.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <system_error>

#include "common/base/log_queue.h"

namespace flotilla::metrics {
namespace {

double SecondsOf(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

// The n-th field of /proc/self/stat, counted from 1 as in proc(5); 0: not there. The name of the
// program, which may hold spaces, is the second one.
uint64_t StatField(int n) {
  std::ifstream file("/proc/self/stat");
  std::string line;
  std::getline(file, line);
  const size_t name_end = line.rfind(')');
  if (name_end == std::string::npos) return 0;
  std::istringstream fields(line.substr(name_end + 1));
  std::string field;
  for (int i = 3; i <= n; ++i) fields >> field;
  return std::strtoull(field.c_str(), nullptr, 10);
}

// By the wall clock, in seconds; 0: not known.
uint64_t BootTime() {
  std::ifstream file("/proc/stat");
  std::string word;
  while (file >> word) {
    uint64_t seconds = 0;
    if (word == "btime" && file >> seconds) return seconds;
  }
  return 0;
}

int OpenFiles() {
  int count = 0;
  std::error_code error;
  std::filesystem::directory_iterator file("/proc/self/fd", error);
  for (; !error && file != std::filesystem::directory_iterator(); file.increment(error)) ++count;
  return count;
}

}  // namespace

uint64_t ResidentBytes() {
  uint64_t size = 0;
  uint64_t resident = 0;
  std::ifstream("/proc/self/statm") >> size >> resident;
  return resident * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

double CpuSeconds() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return SecondsOf(usage.ru_utime) + SecondsOf(usage.ru_stime);
}

void DescribeProcess(Samples& samples) {
  samples.AddCounter("process_cpu_seconds_total", "User and system CPU time in seconds",
                     CpuSeconds());
  constexpr int kStartTicks = 22;
  if (const uint64_t bytes = ResidentBytes(); bytes > 0) {
    samples.AddGauge("process_resident_memory_bytes", "Resident memory in bytes",
                     static_cast<double>(bytes));
  }
  if (const uint64_t boot = BootTime(); boot > 0) {
    const double ticks = static_cast<double>(StatField(kStartTicks));
    samples.AddGauge("process_start_time_seconds",
                     "Start time of the process in seconds since the Unix epoch",
                     static_cast<double>(boot) + ticks / static_cast<double>(sysconf(_SC_CLK_TCK)));
  }
  samples.AddGauge("process_open_fds", "Open file descriptors", OpenFiles());
  if (const base::LogQueue* const log = base::LogQueue::Find()) {
    samples.AddCounter("flotilla_log_lines_dropped_total",
                       "Log lines dropped because their destination blocked or failed",
                       static_cast<double>(log->dropped()));
  }
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    samples.AddGauge("process_max_fds", "Limit of open file descriptors",
                     static_cast<double>(limit.rlim_cur));
  }
}

}  // namespace flotilla::metrics
