// A second cluster on the network of the first: one member of PD and one store, with the options of
// the first one's plan.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_STANDBY_H_
#define FLOTILLA_TESTS_SIM_STANDBY_H_

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "tests/sim/cluster.h"

namespace flotilla::sim {

struct Standby {
  explicit Standby(Cluster& cluster)
      : logs(&cluster.world().clock(), &cluster.violations()),
        promises(&cluster.violations()),
        transactions(&cluster.violations()),
        network_process(&cluster.world()),
        network(&network_process, env::Random(cluster.plan().seed).Fork("standby")) {
    network.SetWaker(network_process.Add(&network));
    network_process.Start();
    PdNodeOptions pd_options = cluster.plan().pd;
    pd_options.replica.schedule.replica.max_replicas = 1;
    const std::string name = std::string(kStandbyHosts) + "pd";
    pd.emplace(PdNode::Place{&cluster.world(), &cluster.fabric(), &network}, pd_options,
               std::vector<pd::Member>{{name, name + ":2379", pd::MemberId(name)}}, 0,
               ClockError());
    StoreNodeOptions store_options = cluster.plan().store;
    store_options.pd = {pd->host()};
    store.emplace(StoreNode::Place{&cluster.world(), &cluster.fabric(), &network, &promises, &logs,
                                   &transactions},
                  store_options, std::string(kStandbyHosts) + "store", ClockError());
  }

  // REQUIRES: this is outside of all stages.
  void Start(testing::SimWorld& world, env::Random& random) {
    pd->Start(env::Random(random.Next()));
    CHECK(world.RunUntil([this] { return pd->Leading() != nullptr; }, std::chrono::minutes(1)));
    CHECK_OK(store->Start(env::Random(random.Next())));
  }

  RaftLogHistory logs;
  testing::RaftPromises promises;
  testing::SnapshotHistory transactions;
  testing::SimScheduler network_process;
  testing::FaultNetwork network;
  std::optional<PdNode> pd;
  std::optional<StoreNode> store;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_STANDBY_H_
