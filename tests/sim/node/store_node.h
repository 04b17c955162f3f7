// A simulated store: everything of production's but threads, disks and the network.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_NODE_STORE_NODE_H_
#define FLOTILLA_TESTS_SIM_NODE_STORE_NODE_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/config/option_set.h"
#include "common/env/adjusted_clock.h"
#include "common/env/random.h"
#include "common/pdclient/pd_client.h"
#include "store/store_core.h"
#include "tests/check/snapshot_history.h"
#include "tests/sim/check/raft_log_history.h"
#include "tests/sim/node/disk.h"
#include "tests/sim/node/process.h"
#include "tests/support/fault_network.h"
#include "tests/support/nemesis.h"
#include "tests/support/raft_promises.h"

namespace flotilla::sim {

struct StoreNodeOptions {
  store::StoreCoreOptions core;
  // Only its limits for hot regions count, because `core` is not bound to it.
  config::LiveStoreOptions live;
  DiskOptions disk;
  uint64_t reserve_bytes = 1000;
  // Each start draws its numbers of raft and apply workers, up to this; 0: as in `core`.
  int max_workers = 0;
  std::vector<std::string> pd;
  // Empty: the store is a zone of its own.
  std::string zone;
  // It enforces grants; see SimServer::Identify.
  bool has_users = false;
  // For benchmarks: nothing is checked, and Raft messages take the production transport.
  bool is_measured = false;
};

class StoreNode {
 public:
  struct Place {
    testing::SimWorld* world = nullptr;
    Fabric* fabric = nullptr;
    testing::FaultNetwork* network = nullptr;
    testing::RaftPromises* promises = nullptr;
    RaftLogHistory* logs = nullptr;
    testing::SnapshotHistory* transactions = nullptr;
  };

  // What `place` names must outlive the node.
  StoreNode(const Place& place, const StoreNodeOptions& options, std::string name,
            const ClockError& clock);
  ~StoreNode();

  // Another one after each Wipe.
  const std::string& host() const { return host_; }
  std::string zone() const {
    return options_.zone.empty() ? host_.substr(0, host_.find(':')) : options_.zone;
  }
  // 0 until it was started for the first time.
  StoreId id() const { return id_; }
  bool IsUp() const { return running_ != nullptr; }
  // It is up, and its start is over.
  bool IsServing() const;
  // Starts as the program does; the world goes on meanwhile. Not OK when PD does not answer, or
  // refuses: the process is gone again. REQUIRES: it is down, and this is outside of all stages.
  absl::Status Start(env::Random random);
  // Kills the process: what was not durable is lost. REQUIRES: it is up.
  void Kill(testing::CrashMoment moment);
  // All that it had is gone for good: an empty machine takes its place, at another address, and
  // will be a new store. REQUIRES: it is down.
  void Wipe();
  // A bit flips on its disk; returns where, or nothing. What is there counts as lost from now on.
  std::string Damage(env::Random& random);
  bool IsDamaged() const { return is_damaged_; }
  // It has another disk from now on; returns the one that it had. REQUIRES: it is down.
  std::unique_ptr<Disk> ExchangeDisk(std::unique_ptr<Disk> disk);
  // Each gets the other's address. REQUIRES: both are down.
  void SwapHosts(StoreNode& other) { host_.swap(other.host_); }
  // The release that it reports from its next start on. It still runs this release's code.
  void SetRelease(std::string release) { release_ = std::move(release); }
  void SetWallSkew(int64_t ms);
  const store::KeyCodec& codec() const { return *codec_; }
  Disk& disk() { return *disk_; }
  const Disk& disk() const { return *disk_; }
  // How often it was started with success.
  int starts() const { return starts_; }

  // REQUIRES: it is up.
  testing::SimScheduler& scheduler();
  // Why it has stopped itself, and waits to be killed; OK: it has not. REQUIRES: it is up.
  const absl::Status& death() const;
  // REQUIRES: it is up.
  const metrics::Registry& metrics() const;
  const env::AdjustedClock& agreed_time() const;
  // REQUIRES: it is serving.
  store::StoreCore& core();
  const SimServer& server() const;

 private:
  struct Running;

  absl::Status Open(Running& running, env::Random random);
  net::Transport* Connect(Running& running, ClusterId cluster_id);
  absl::Status FollowRights(Running& running, pdclient::PdClient& starting_pd);
  // What the peers hold is held against what they promised.
  void CheckPromises();

  const Place place_;
  const StoreNodeOptions options_;
  // The place, whoever is there: store3.
  const std::string name_;
  int generation_ = 1;
  std::string host_;
  // Each start has a new one, because it holds the list of deleted keyspaces.
  std::unique_ptr<store::KeyCodec> codec_ =
      std::make_unique<store::KeyCodec>(store::ApiVersion::kV2);
  ClockError clock_;
  std::string release_{config::ProductVersion()};
  StoreId id_;
  bool is_damaged_ = false;
  std::unique_ptr<Disk> disk_;
  int starts_ = 0;
  std::unique_ptr<Running> running_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_NODE_STORE_NODE_H_
