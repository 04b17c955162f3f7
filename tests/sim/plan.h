// What a seed draws: the cluster, its sizes, and what goes wrong how often.
#ifndef FLOTILLA_TESTS_SIM_PLAN_H_
#define FLOTILLA_TESTS_SIM_PLAN_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "tests/sim/node/client_node.h"
#include "tests/sim/node/pd_node.h"
#include "tests/sim/node/store_node.h"
#include "tests/sim/rpc/fabric.h"
#include "tests/support/fault_network.h"

namespace flotilla::sim {

enum class Profile {
  // Each seed turns some of the faults on.
  kSwarm,
  // All of them, more often.
  kStorm,
  // None: what is slow or wrong here is so without any.
  kQuiet,
  // Few, again and again: those that strike at a moment at which it is hard to be right.
  kMoments,
  // Calm stretches between the faults, so that these meet writes on the fast path.
  kParked,
  // Mostly transactions, on regions that split, merge and move, with some faults of the swarm.
  kTransactions,
  // Like the last with fewer transactions, and always with a standby, a log, a table and a
  // database.
  kRecovery,
  // Default options, and one fault that stays while every region must serve (availability.h).
  kLasting,
};

// InvalidArgument: there is none of that name.
absl::StatusOr<Profile> ProfileOf(std::string_view name);

struct WeightedName {
  std::string name;
  uint64_t weight = 0;
};

// Transactional clients, besides the raw ones.
struct TxnPlan {
  int clients = 0;
  int slots = 1;
  uint64_t keys = 20;
  env::Duration max_pause = std::chrono::milliseconds(100);
  // That a client crashes or is paused during a call that takes locks.
  double strike_chance = 0;
  // Feeds, backups and restores run beside them (feed_clients.h).
  bool has_feeds = false;
  // With feeds: that the run has these clients. Each costs about as many steps as all others.
  double mirror_chance = 0.5;
  double erasures_chance = 0.7;
  double tables_chance = 0.3;
  double history_chance = 0.5;
  // Clients let stores delay commits, as if they were busy.
  bool defers_commits = false;
  // They are the user "app", whose grant comes and goes (fault/team_faults.cc).
  bool are_users = false;
};

// What else is the case while a lasting fault stays (availability.h).
struct Circumstances {
  enum class Load { kMixed, kReads, kNoneAtFirst };
  // It has ended seconds before the lasting one begins.
  enum class EarlierFault { kNone, kOtherDiskHangs, kAllDisksPause, kOtherStoreDies, kPdPauses };
  // It becomes due around the fault's beginning.
  enum class Work { kNone, kMerges, kDrain, kRollingRestart };

  // Of each store. Empty: each is a zone of its own.
  std::vector<std::string> zones;
  Load load = Load::kMixed;
  int idle_regions = 0;
  EarlierFault earlier = EarlierFault::kNone;
  Work work = Work::kNone;
};

struct Plan {
  uint64_t seed = 1;
  int pd_members = 3;
  int stores = 3;
  int clients = 3;
  // Operations that a client has under way at once.
  int slots = 1;
  PdNodeOptions pd;
  StoreNodeOptions store;
  ClientNodeOptions client;
  int64_t max_drift_ppm = 0;
  int64_t max_wall_skew_ms = 0;
  // One server's wall clock also jumps far beyond that.
  bool has_wrong_clock = false;
  FabricFaults fabric;
  testing::NetworkFaults network;
  // By the names of fault/faults.h.
  std::vector<WeightedName> faults;
  // Of the strikes, which are counted from 1, those that happen; unset: all. See shortest.h.
  std::optional<std::set<uint32_t>> strikes;
  env::Duration max_fault_pause = std::chrono::milliseconds(1000);
  env::Duration max_client_pause = std::chrono::milliseconds(100);
  uint64_t keys = 50;
  TxnPlan txn;
  double query_share = 0;
  bool has_lasting_fault = false;
  Circumstances circumstances;

  static Plan Draw(uint64_t seed, Profile profile);
  // Three stores and the default options of the profile kLasting, without its circumstances.
  static Plan WithDefaults(uint64_t seed);
  // Nothing is drawn, so a test with this plan does not change with the random runs. It has one
  // client, short heartbeats, and neither faults nor merges.
  static Plan ForScenario(int pd_members, int stores);
  // In a few lines, for people.
  std::string Describe() const;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_PLAN_H_
