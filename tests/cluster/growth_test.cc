// Stores join a cluster and get their share; one dies for good, and its replicas are made anew
// where they belong: all without help.
//
// FLOTILLA_QUIET_SECONDS=N: nothing may move for N seconds when all is even, instead of 15.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/env/clock.h"
#include "tests/cluster/process_cluster.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;

constexpr int kRegions = 100;
constexpr int kValuesInARegion = 8;
constexpr size_t kValueBytes = 64 << 10;
constexpr double kUneven = 0.10;

std::string GrowthKey(int region, int value) {
  return "growth-" + std::to_string(1000 + region) + "-" + std::to_string(value);
}

// Random, for what a store compresses weighs less there than in memory.
std::string GrowthValue(int region, int value) {
  return RandomValue(static_cast<uint64_t>(region * kValuesInARegion + value), kValueBytes);
}

struct StoreLoad {
  std::string zone;
  std::string address;
  double leaders = 0;
  double replicas = 0;
  double bytes = 0;
  // What PD balances (docs/operating/scheduling.md, "Balance").
  double data = 0;
};

class GrowthTest : public ::testing::Test {
 protected:
  void Start() {
    const CommandResult up =
        cluster_.Up({"--stores", "3", "--pds", "1", "--pd-flag=--schedule.max-store-down-time=1m"});
    ASSERT_EQ(up.code, 0) << up.output;
    std::vector<std::string> split = {"region", "split"};
    for (int i = 1; i < kRegions; ++i) split.push_back(GrowthKey(i, 0));
    const CommandResult result = cluster_.Run(split);
    ASSERT_EQ(result.code, 0) << result.output;
    const auto client = cluster_.Connect();
    ASSERT_NE(client, nullptr);
    for (int i = 0; i < kRegions; ++i) {
      client::RawClient::Pairs pairs;
      for (int k = 0; k < kValuesInARegion; ++k) {
        pairs.push_back({GrowthKey(i, k), GrowthValue(i, k)});
      }
      const absl::Status written = client->BatchPut(std::move(pairs));
      ASSERT_TRUE(written.ok()) << written;
    }
    ASSERT_TRUE(cluster_.AwaitHealthy(seconds(60)));
    // PD moves replicas by what it knows of sizes.
    EXPECT_TRUE(Await(seconds(30), [this] {
      const auto loads = Loads();
      return loads.size() == 3 && std::all_of(loads.begin(), loads.end(), [](const auto& store) {
               constexpr double kWritten = kRegions * kValuesInARegion * kValueBytes;
               return std::abs(store.second.bytes / kWritten - 1) < 0.01;
             });
    }));
  }

  std::map<int64_t, StoreLoad> Loads() {
    std::map<int64_t, StoreLoad> loads;
    const toolkit::Json list = cluster_.RunJson({"store", "list"});
    if (!list.contains("stores")) return loads;
    for (const toolkit::Json& store : list.at("stores")) {
      StoreLoad& load = loads[store.at("id").get<int64_t>()];
      load.address = store.at("address").get<std::string>();
      load.leaders = static_cast<double>(store.at("leaders").get<int64_t>());
      load.replicas = static_cast<double>(store.at("peers").get<int64_t>());
      load.bytes = static_cast<double>(store.at("region_bytes").get<int64_t>());
      load.data = load.bytes + load.replicas * (1 << 20);
      load.zone = store.at("labels").value("zone", "");
    }
    return loads;
  }

  // The largest distance from the mean, as a part of it.
  static double Unevenness(const std::map<int64_t, StoreLoad>& loads, double StoreLoad::*what) {
    double sum = 0;
    for (const auto& [id, load] : loads) sum += load.*what;
    const double mean = sum / static_cast<double>(loads.size());
    double max = 0;
    for (const auto& [id, load] : loads) max = std::max(max, std::abs(load.*what - mean) / mean);
    return max;
  }
  bool IsEven() {
    const auto loads = Loads();
    return loads.size() == 5 && Unevenness(loads, &StoreLoad::leaders) <= kUneven &&
           Unevenness(loads, &StoreLoad::replicas) <= kUneven &&
           Unevenness(loads, &StoreLoad::data) <= kUneven;
  }
  void Print(const std::string& when) {
    std::cout << when << ":\n";
    for (const auto& [id, load] : Loads()) {
      std::cout << "  store " << id << ": " << load.leaders << " leaders, " << load.replicas
                << " replicas, " << load.bytes / (1 << 20) << " MiB\n";
    }
  }

  // Operators that were made so far by this leader of PD.
  int64_t Operators() {
    int64_t made = 0;
    const toolkit::Json list = cluster_.RunJson({"scheduler", "list"});
    if (!list.contains("schedulers")) return -1;
    for (const toolkit::Json& one : list.at("schedulers")) {
      made += one.at("operators_made").get<int64_t>();
    }
    return made;
  }
  bool IsIdle() {
    const toolkit::Json running = cluster_.RunJson({"operator", "list"});
    return running.contains("operators") && running.at("operators").empty();
  }

  // All is even, and nothing has moved for QuietTime(): a balancer that tries a few regions at
  // random in each round may find the next move some rounds after the last one.
  bool SettlesWithin(seconds limit) {
    int64_t operators = -1;
    env::Instant since = clock_.Now();
    return Await(limit, [&] {
      const int64_t made = Operators();
      if (made != operators || !IsEven() || !IsIdle()) {
        operators = made;
        since = clock_.Now();
      }
      return operators >= 0 && clock_.Now() - since >= QuietTime();
    });
  }

  // Every region has three replicas that are well, each in a zone of its own.
  bool IsSpread() {
    const auto loads = Loads();
    const toolkit::Json list = cluster_.RunJson({"region", "list"});
    if (!list.contains("regions")) return false;
    for (const toolkit::Json& region : list.at("regions")) {
      std::set<std::string> zones;
      for (const toolkit::Json& peer : region.at("peers")) {
        const auto store = loads.find(peer.at("store").get<int64_t>());
        const bool is_well = store != loads.end() && !peer.at("is_down").get<bool>() &&
                             !peer.at("is_pending").get<bool>();
        if (is_well) zones.insert(store->second.zone);
      }
      if (zones.size() != 3 || region.at("peers").size() != 3) return false;
    }
    return true;
  }

  static seconds QuietTime() {
    const char* text = std::getenv("FLOTILLA_QUIET_SECONDS");
    return seconds(text == nullptr ? 15 : std::atoi(text));
  }

  const env::SystemClock clock_{};
  ProcessCluster cluster_{"growth"};
};

TEST_F(GrowthTest, StoresThatJoinGetTheirShareAndThoseThatDieAreMadeUpFor) {
  ASSERT_NO_FATAL_FAILURE(Start());
  Print("three stores");

  const env::Instant joined = clock_.Now();
  const CommandResult grown = cluster_.Up({"--stores", "5"});
  ASSERT_EQ(grown.code, 0) << grown.output;
  EXPECT_TRUE(SettlesWithin(seconds(150) + QuietTime()))
      << "something still moves:\n"
      << cluster_.Run({"operator", "history"}).output;
  std::cout << "even, and quiet for " << QuietTime().count() << " s, after "
            << env::Seconds(clock_.Now() - joined) << " s\n";
  Print("two more");

  // Two stores in one zone of four.
  const std::vector<std::string> zones = {"a", "b", "c", "d", "d"};
  size_t next = 0;
  for (const auto& [id, load] : Loads()) {
    const CommandResult result =
        cluster_.Run({"store", "label", std::to_string(id), "zone=" + zones.at(next++)});
    ASSERT_EQ(result.code, 0) << result.output;
  }
  const CommandResult set = cluster_.Run({"config", "set", "schedule.location-labels=zone"});
  ASSERT_EQ(set.code, 0) << set.output;
  EXPECT_TRUE(Await(seconds(120), [this] { return IsSpread(); }));

  const env::Instant died = clock_.Now();
  cluster_.Kill(cluster_.NameOf(Loads().begin()->second.address));
  const int64_t dead = Loads().begin()->first;
  EXPECT_TRUE(Await(seconds(240), [&] {
    const auto loads = Loads();
    const auto gone = loads.find(dead);
    return (gone == loads.end() || gone->second.replicas == 0) && IsSpread();
  })) << cluster_.Run({"status"}).output;
  std::cout << "all replicas of the dead store are made anew after "
            << env::Seconds(clock_.Now() - died) << " s\n";
  Print("without the dead store");

  const auto client = cluster_.Connect();
  ASSERT_NE(client, nullptr);
  for (int i = 0; i < kRegions; ++i) {
    const auto value = client->Get(GrowthKey(i, 3));
    ASSERT_TRUE(value.ok()) << value.status();
    EXPECT_TRUE(*value == GrowthValue(i, 3)) << i;
  }
}

}  // namespace
}  // namespace flotilla::cluster_test
