#include <gtest/gtest.h>
#include <sched.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "common/env/process.h"

namespace flotilla::env {
namespace {

class MemoryLimitTest : public ::testing::Test {
 protected:
  MemoryLimitTest() { std::filesystem::remove_all(root_); }
  ~MemoryLimitTest() override { std::filesystem::remove_all(root_); }

  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = root_ + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text;
  }

  const std::string root_ = ::testing::TempDir() + "/memory_limit_test/";
};

TEST_F(MemoryLimitTest, WhereNothingCanBeReadNothingIsKnown) {
  EXPECT_EQ(MemoryLimitBytes(root_), 0u);
}

TEST_F(MemoryLimitTest, TheMachinesMemoryIsTheLimit) {
  Write("proc/meminfo", "MemTotal:       1000 kB\nMemFree:   10 kB\n");
  EXPECT_EQ(MemoryLimitBytes(root_), 1'024'000u);
  Write("proc/self/cgroup", "0::/\n");
  Write("sys/fs/cgroup/memory.max", "max\n");
  EXPECT_EQ(MemoryLimitBytes(root_), 1'024'000u);
}

TEST_F(MemoryLimitTest, AControlGroupAndThoseAroundItMayHaveLess) {
  Write("proc/meminfo", "MemTotal: 1000 kB\n");
  Write("proc/self/cgroup", "0::/a/b\n");
  Write("sys/fs/cgroup/a/b/memory.max", "max\n");
  Write("sys/fs/cgroup/a/memory.max", "5000\n");
  EXPECT_EQ(MemoryLimitBytes(root_), 5000u);
  Write("sys/fs/cgroup/a/b/memory.max", "4000\n");
  EXPECT_EQ(MemoryLimitBytes(root_), 4000u);
}

TEST_F(MemoryLimitTest, TheThresholdOfThrottlingIsALimit) {
  Write("proc/meminfo", "MemTotal: 1000 kB\n");
  Write("proc/self/cgroup", "0::/a/b\n");
  Write("sys/fs/cgroup/a/b/memory.max", "5000\n");
  Write("sys/fs/cgroup/a/b/memory.high", "max\n");
  EXPECT_EQ(MemoryLimitBytes(root_), 5000u);
  Write("sys/fs/cgroup/a/memory.high", "3000\n");
  EXPECT_EQ(MemoryLimitBytes(root_), 3000u);
}

TEST_F(MemoryLimitTest, TheFirstVersionOfControlGroupsToo) {
  Write("proc/meminfo", "MemTotal: 1000 kB\n");
  Write("proc/self/cgroup", "7:cpu,cpuacct:/x\n5:memory:/docker/1\n0::/docker/1\n");
  // The path is the host's: only the container's own group is to be seen.
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "3000\n");
  EXPECT_EQ(MemoryLimitBytes(root_), 3000u);
  // Its way to say that there is none.
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  EXPECT_EQ(MemoryLimitBytes(root_), 1'024'000u);
}

using CpuTimesTest = MemoryLimitTest;

TEST_F(CpuTimesTest, TheyAreReadFromTheThreadsTheCoresAndTheControlGroups) {
  using std::chrono::seconds;
  EXPECT_EQ(ReadCpuTimes(root_), std::nullopt);
  const std::string second = std::to_string(sysconf(_SC_CLK_TCK));
  // The first line is the sum, and no process may run on the last core.
  Write("proc/stat", "cpu  9 9 9 900 900 0\ncpu" + std::to_string(sched_getcpu()) + " 1 1 1 " +
                         second + " " + second + " 0\ncpu99999 1 1 1 500 500 0\nintr 5\n");
  Write("proc/self/task/1/comm", "rpc\n");
  Write("proc/self/task/1/schedstat", "3000000000 1000000000 7\n");
  Write("proc/self/task/2/comm", "raft-0\n");
  Write("proc/self/task/2/schedstat", "2000000000 0 7\n");
  Write("proc/self/cgroup", "0::/a/b\n");
  Write("sys/fs/cgroup/a/b/cpu.max", "max 100000\n");
  const CpuTimes times = ReadCpuTimes(root_).value_or(CpuTimes());
  EXPECT_EQ(times.needed,
            (std::map<std::string, Duration>{{"raft-0", seconds(2)}, {"rpc", seconds(4)}}));
  EXPECT_EQ(times.used, seconds(5));
  EXPECT_EQ(times.idle, seconds(2));
  EXPECT_EQ(times.quota, std::nullopt);

  Write("sys/fs/cgroup/a/cpu.max", "150000 100000\n");
  EXPECT_EQ(ReadCpuTimes(root_).value_or(CpuTimes()).quota, 1.5);
  Write("proc/self/cgroup", "7:cpu,cpuacct:/x\n");
  Write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
  Write("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
  Write("sys/fs/cgroup/cpu/x/cpu.cfs_quota_us", "50000\n");
  Write("sys/fs/cgroup/cpu/x/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(ReadCpuTimes(root_).value_or(CpuTimes()).quota, 0.5);
}

TEST_F(MemoryLimitTest, AQuotaLimitsTheUsableCores) {
  const int all = UsableCores(root_);
  Write("proc/self/cgroup", "0::/\n");
  Write("sys/fs/cgroup/cpu.max", "900000000 100000\n");
  EXPECT_EQ(UsableCores(root_), all);
  Write("sys/fs/cgroup/cpu.max", "50000 100000\n");
  EXPECT_EQ(UsableCores(root_), 1);
}

}  // namespace
}  // namespace flotilla::env
