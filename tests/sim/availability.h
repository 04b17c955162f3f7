// Checks progress during a fault, and not only after it. One fault begins and stays. Meanwhile a
// client starts gets, puts and transactions in each of its regions, without waiting for earlier
// ones, and no kind may go without a success for longer than the bound. The plan's circumstances
// vary what else happens.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_AVAILABILITY_H_
#define FLOTILLA_TESTS_SIM_AVAILABILITY_H_

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "tests/sim/cluster.h"
#include "tests/sim/fault/lasting_faults.h"
#include "tests/sim/node/txn_process.h"

namespace flotilla::sim {

class Availability {
 public:
  // docs/using/guarantees.md promises it.
  static constexpr env::Duration kBound = std::chrono::seconds(5);

  explicit Availability(Cluster* cluster);

  // Returns the name of the fault, which is still there. Findings are the cluster's violations.
  std::string Run(env::Duration time);
  // Call it while time passes.
  void Look();

 private:
  // A kind of operation and a region.
  using Series = std::pair<std::string, int>;

  absl::Status Prepare();
  absl::Status PinLeaders(StoreId store);
  bool IsReplicated();
  // The leader of a probed region, because another store may have no replica.
  StoreNode& ChooseStore();
  // Null: PD's leader.
  Victim VictimOf(StoreNode* store);
  void BeginOperations(int region);
  // Returns what takes the operation's status.
  std::function<void(const absl::Status&)> Track(const Series& series);
  void Endure(env::Duration time, const Victim& victim);
  // `recovered` is the host of an earlier fault.
  void CheckVerdict(LastingFault::Verdict verdict, const Victim& victim,
                    const std::string& recovered);

  Cluster& cluster_;
  env::Random random_;
  // Only so many regions are used, so that the others meet the fault in hibernation.
  int used_regions_ = 0;
  uint64_t turns_ = 0;
  env::Instant next_turn_;
  // When the operations began that no success has followed yet.
  std::map<Series, std::deque<env::Instant>> unserved_;
  env::Duration longest_gap_{};
  std::unique_ptr<ClientNode> raw_;
  std::unique_ptr<TxnProcess> transactions_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_AVAILABILITY_H_
