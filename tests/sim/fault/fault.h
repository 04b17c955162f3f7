// What can go wrong in a simulated cluster. A fault strikes when it is told to, at whom its
// randomness picks; Cluster::HealAll ends whatever goes on.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_FAULT_FAULT_H_
#define FLOTILLA_TESTS_SIM_FAULT_FAULT_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/cluster.h"

namespace flotilla::sim {

class Fault {
 public:
  virtual ~Fault() = default;
  // As plans name it.
  virtual std::string_view name() const = 0;
  // False: there was nothing to strike at.
  virtual bool Strike(Cluster& cluster, env::Random& random) = 0;
};

// A fault without a state.
class SimpleFault final : public Fault {
 public:
  using Function = std::function<bool(Cluster&, env::Random&)>;

  SimpleFault(std::string_view name, Function strike) : name_(name), strike_(std::move(strike)) {}

  std::string_view name() const override { return name_; }
  bool Strike(Cluster& cluster, env::Random& random) override { return strike_(cluster, random); }

 private:
  const std::string_view name_;
  const Function strike_;
};

using Faults = std::vector<std::unique_ptr<Fault>>;

// All that there are.
Faults MakeFaults();

// By subject.
void AddProcessFaults(Faults& faults);
void AddNetworkFaults(Faults& faults);
void AddStorageFaults(Faults& faults);
void AddControlFaults(Faults& faults);
void AddRegionFaults(Faults& faults);
void AddCopyFaults(Faults& faults);
void AddMergeFaults(Faults& faults);
void AddTeamFaults(Faults& faults);

// Lets the user "app" write, lifts the quota, and waits until all stores know. False: PD has not
// taken the changes. REQUIRES: the cluster is healthy, and has users.
bool MendRights(Cluster& cluster);

// Lets the world go on until `done`, and looks now and then. False: not in time.
bool Await(Cluster& cluster, const std::function<bool()>& done, env::Duration patience);
// Tells the region's leader what to do, as PD would.
void Instruct(Cluster& cluster, const store::RegionView& view,
              pdpb::RegionHeartbeatResponse instruction);
// A key at which the region can be cut: one that it holds, or right behind one. Empty: none.
std::string CutOf(StoreNode& node, const store::Region& region, env::Random& random);
// Clients, and PD, still reach it.
void CutFromOtherStores(Cluster& cluster, const std::string& host);
// Asks for a split at any key. False: there is none.
bool SplitOnce(Cluster& cluster, const store::RegionView& view, env::Random& random);

template <typename T>
T& AnyOf(const std::vector<std::unique_ptr<T>>& all, env::Random& random) {
  return *all[random.Uniform(all.size())];
}

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_FAULT_FAULT_H_
