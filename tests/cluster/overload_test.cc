// Ten times the load that a cluster can take: it does what it can all the time, in bounded time and
// memory, and afterwards it is as before.
//
// All servers share one core, and the load has the others to itself: on a small machine it would
// otherwise take from the servers what they are measured by.
//
// FLOTILLA_OVERLOAD_SECONDS sets for how long there is too much.
#include <gtest/gtest.h>
#include <sched.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <iostream>
#include <memory>
#include <string>
#include <utility>

#include "common/base/units.h"
#include "tests/cluster/open_loop.h"
#include "tests/cluster/process_cluster.h"
#include "tests/cluster/process_usage.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kMemoryBudget = 512 * kMiB;
// Five times what admission.write-delay aims at.
constexpr milliseconds kBoundedDelay{500};
constexpr const char* kServers[] = {"pd-1", "store-1", "store-2", "store-3"};

seconds OverloadTime() {
  const char* const text = std::getenv("FLOTILLA_OVERLOAD_SECONDS");
  return seconds(text == nullptr ? 10 : std::atoi(text));
}

// All threads of a process. Those that they start later inherit it.
void PinProcess(int pid, const cpu_set_t& cores) {
  std::error_code gone;
  const std::string tasks = "/proc/" + std::to_string(pid) + "/task";
  for (const auto& task : std::filesystem::directory_iterator(tasks, gone)) {
    sched_setaffinity(std::stoi(task.path().filename()), sizeof(cores), &cores);
  }
}

class OverloadTest : public ::testing::TestWithParam<client::Transport> {
 protected:
  void SetUp() override { ASSERT_EQ(sched_getaffinity(0, sizeof(all_cores_), &all_cores_), 0); }
  // What is started next, by another test as well, would have the load's cores only.
  void TearDown() override { sched_setaffinity(0, sizeof(all_cores_), &all_cores_); }

  void StartCluster() {
    // The load is on one region, and stays there.
    const CommandResult up =
        cluster_.Up({"--stores", "3", "--pds", "1", "--store-flag=--split.hot-requests=0",
                     "--store-flag=--split.hot-bytes=0", "--store-flag=--split.hot-cpu=0",
                     "--store-flag=--memory.budget=" + std::to_string(kMemoryBudget)});
    ASSERT_EQ(up.code, 0) << up.output;
    SeparateCores();
    LoadOptions options;
    options.pd_address = cluster_.pd_address();
    options.transport = GetParam();
    load_ = std::make_unique<OpenLoop>(options);
    const absl::Status connected = load_->Connect();
    ASSERT_TRUE(connected.ok()) << connected;
  }

  // Prints what a load has achieved, and how much CPU time the servers took for it.
  LoadResult Measure(const std::string& name, const std::function<LoadResult()>& load) {
    const milliseconds before = CpuTimeOfServers();
    LoadResult result = load();
    const double cpu_seconds = env::Seconds(CpuTimeOfServers() - before);
    std::cout << name << ": " << result.ToString() << "; " << cpu_seconds << " s of CPU, "
              << static_cast<double>(result.writes.count()) / cpu_seconds << " batches in each\n";
    return result;
  }

  // Compactions have a low priority, so a load leaves them to whatever runs next. Runs that are
  // compared must both begin without that backlog.
  void AwaitIdleServers() {
    EXPECT_TRUE(Await(seconds(120), [this] {
      const milliseconds before = CpuTimeOfServers();
      return !Await(milliseconds(500),
                    [&] { return CpuTimeOfServers() - before > milliseconds(100); });
    }));
  }

  // Returns the batches per second that the servers sustain for as long as the overload lasts.
  // Shorter runs overstate that, because they end before their compactions, so they only choose the
  // concurrency.
  double MeasureCapacity() {
    const auto saturate = [this](int in_flight, seconds length) {
      return Measure(std::to_string(in_flight) + " in flight",
                     [&] { return load_->Saturate(in_flight, length); })
          .goodput_per_second;
    };
    load_->Saturate(64, seconds(2));
    std::pair<double, int> best;
    for (const int in_flight : {32, 128, 512}) {
      best = std::max(best, {saturate(in_flight, seconds(3)), in_flight});
    }
    AwaitIdleServers();
    return saturate(best.second, OverloadTime());
  }

  uint64_t MaxResident() {
    uint64_t max = 0;
    for (const char* store : {"store-1", "store-2", "store-3"}) {
      max = std::max(max, PeakResidentBytesOf(cluster_.PidOf(store)));
    }
    return max;
  }

  ProcessCluster cluster_{"overload"};
  std::unique_ptr<OpenLoop> load_;

 private:
  milliseconds CpuTimeOfServers() {
    milliseconds sum{};
    for (const char* name : kServers) sum += CpuTimeOf(cluster_.PidOf(name));
    return sum;
  }

  void SeparateCores() {
    cpu_set_t all = all_cores_;
    if (CPU_COUNT(&all) < 2) return;
    int first = 0;
    while (!CPU_ISSET(first, &all)) ++first;
    cpu_set_t servers;
    CPU_ZERO(&servers);
    CPU_SET(first, &servers);
    for (const char* name : kServers) {
      PinProcess(cluster_.PidOf(name), servers);
    }
    CPU_CLR(first, &all);
    ASSERT_EQ(sched_setaffinity(0, sizeof(all), &all), 0);
  }

  cpu_set_t all_cores_;
};

INSTANTIATE_TEST_SUITE_P(Transports, OverloadTest,
                         ::testing::Values(client::Transport::kBatch, client::Transport::kUnary),
                         [](const auto& info) {
                           return info.param == client::Transport::kBatch ? "Batch" : "Unary";
                         });

TEST_P(OverloadTest, TenTimesTheLoadIsBorne) {
  ASSERT_NO_FATAL_FAILURE(StartCluster());
  const double capacity = MeasureCapacity();
  const auto offer = [this](const std::string& name, double per_second, seconds length) {
    return Measure(name, [&] { return load_->Offer(per_second, length); });
  };
  AwaitIdleServers();
  const LoadResult before = offer("before", capacity / 4, seconds(3));
  AwaitIdleServers();
  const LoadResult flood = offer("ten times", 10 * capacity, OverloadTime());
  std::cout << "most resident " << MaxResident() / kMiB << " MiB\n";
  const LoadResult after = offer("after", capacity / 4, seconds(3));
  EXPECT_LT(MaxResident(), kMemoryBudget);
  EXPECT_GT(flood.busy, 0u);
  EXPECT_EQ(flood.failed, 0u) << flood.last_error;
  EXPECT_EQ(flood.failed_reads, 0u);
  // To refuse a unary call costs more than twice as much as to refuse a command on a stream.
  const bool streams = GetParam() == client::Transport::kBatch;
  EXPECT_GT(flood.goodput_per_second, (streams ? 0.8 : 0.6) * capacity);
  if (streams) {
    EXPECT_LT(flood.writes.Quantile(0.99), kBoundedDelay);
    EXPECT_LT(flood.reads.Quantile(0.99), kBoundedDelay);
  }
  // As before.
  EXPECT_GT(after.goodput_per_second, 0.95 * after.offered_per_second);
  EXPECT_LT(after.writes.Quantile(0.5), 2 * before.writes.Quantile(0.5) + milliseconds(10));
  EXPECT_EQ(cluster_.Down().code, 0);
}

}  // namespace
}  // namespace flotilla::cluster_test
