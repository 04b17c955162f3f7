// Real processes: a region that is read all the time becomes several, on several stores.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "tests/cluster/process_cluster.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;

TEST(HotRegionTest, TheLoadOfAHotRegionIsSpread) {
  ProcessCluster cluster{"hot_region"};
  ASSERT_EQ(cluster.Up({"--stores", "3", "--pds", "1"}).code, 0);
  ASSERT_TRUE(cluster.AwaitHealthy(seconds(60)));
  // Large values at a third of what such a machine can do, and a limit far below.
  cluster.RunJson({"config", "set", "store.split.hot-bytes=2MiB"});
  const auto read = [&cluster](const std::string& duration) {
    cluster.RunJson({"bench", "--workload", "read", "--keys", "100", "--value-size", "64KiB",
                     "--rate", "200", "--duration", duration});
  };
  // No thread needs a whole core for that, so a split would gain nothing.
  cluster.RunJson({"config", "set", "store.split.busy-cpu=100"});
  read("17s");
  EXPECT_EQ(cluster.RunJson({"region", "list"}).at("regions").size(), 1u);
  cluster.RunJson({"config", "set", "store.split.busy-cpu=0"});
  read("20s");
  const auto leaders = [&cluster] {
    std::set<int64_t> stores;
    const toolkit::Json list = cluster.RunJson({"region", "list"});
    if (!list.contains("regions")) return stores;
    for (const toolkit::Json& region : list.at("regions")) {
      stores.insert(region.at("leader_store").get<int64_t>());
    }
    return stores;
  };
  EXPECT_TRUE(Await(seconds(10), [&] { return leaders().size() >= 2; }));
}

}  // namespace
}  // namespace flotilla::cluster_test
