// One member's copy of the replicated metadata, with everything that it needs to take part: the
// multiraft host with PD's one group, the store in front of it, and the leadership.
//
// The same in production, over RocksDB, threads and gRPC, and in the simulator.
#ifndef FLOTILLA_PD_MEMBER_REPLICA_H_
#define FLOTILLA_PD_MEMBER_REPLICA_H_

#include <functional>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/env/fail_stop.h"
#include "common/multiraft/host.h"
#include "pd/leader/leadership.h"
#include "pd/member/leader_preference.h"
#include "pd/member/members.h"
#include "pd/member/membership.h"
#include "pd/member/raft_meta_store.h"
#include "pd/meta/key_history.h"

namespace flotilla::pd {

struct ReplicaOptions {
  // The store id is filled in.
  multiraft::HostConfig host;
  ScheduleConfig schedule;
  int64_t tso_window_ms = kTsoWindowMs;
  uint64_t id_reservation = kIdReservation;
  // True for a new member of an existing cluster, which gets its first state from the others. False
  // for a founder.
  bool joins = false;
};

// All must outlive the replica.
struct ReplicaDependencies {
  const env::Clock* clock = nullptr;
  env::Random random{0};
  env::Scheduler* scheduler = nullptr;
  raftlog::LogEngine* log_engine = nullptr;
  engine::KvEngine* kv_engine = nullptr;
  net::Transport* transport = nullptr;
  metrics::Registry* metrics = nullptr;
  env::FailStop* fail_stop = nullptr;
  // The oldest release that may be started with the member's data.
  Release floor = kOldestClusterVersion;
  // Persists that the member's data need this release or a later one. On the raft worker's thread,
  // once for each release.
  std::function<absl::Status(Release)> refuse_older = [](Release) { return absl::OkStatus(); };
  // This member was notified that it was removed: it must stop. On the raft worker's thread,
  // perhaps more than once; may be null.
  std::function<void()> on_removed;
};

class Replica final : public multiraft::Tenant {
 public:
  // Makes an empty state on the first start; finishes what a crash interrupted on a later one. Its
  // stages run once the scheduler is started. Until Join it does not vote, acknowledges nothing and
  // drops messages of others. `configured`: the members by this process' options, of which the
  // first state is made; later the state's own count. DataLoss: one of the two engines was lost.
  // FailedPrecondition: this member was removed.
  static absl::StatusOr<std::unique_ptr<Replica>> Open(const ReplicaOptions& options,
                                                       ReplicaDependencies dependencies,
                                                       const MemberList& configured);
  ~Replica() override;

  // Takes part in Raft. Once; thread-safe.
  absl::Status Join();

  // Its wall time is that of the majority of the servers.
  const env::Clock& clock() const { return clocks_.time(); }
  MetaStore& store() { return *store_; }
  Leadership& leadership() { return *leadership_; }
  Members& members() { return members_; }
  KeyHistory& keys() { return keys_; }
  Membership& membership() { return *membership_; }
  // Does it have replicated state, even if stale? False for a new member that waits for it.
  bool HasState() const { return !members_.conf_state().voters.empty(); }

  // A message from another member. Thread-safe.
  void Step(net::Envelope envelope);
  // Messages to that member were probably lost. Thread-safe.
  void ReportUnreachable(StoreId store) { host_->ReportUnreachable(store); }
  // Transfers leadership to the member whose log is most complete, if this one leads; returns at
  // once. Thread-safe.
  void TransferLeadershipAway();
  // The group's Raft status.
  void Inspect(absl::AnyInvocable<void(absl::StatusOr<multiraft::GroupStatus>) &&> done) {
    host_->Inspect(kMetaGroup, std::move(done));
  }

  // multiraft::Tenant.
  absl::Status GroupNotFound(RegionId region_id) const override;
  absl::Status Busy() const override;
  void OnMessageToUnknownGroup(net::Envelope envelope) override;

 private:
  Replica(const ReplicaOptions& options, ReplicaDependencies dependencies,
          const MemberList& configured);

  // Finishes an interrupted installation, or makes the first state.
  absl::Status PrepareState(bool joins);
  absl::Status MakeFirstState();
  // On the leadership's thread; see MemberActions.
  std::vector<HealthFinding> JudgeMembers();
  std::vector<ClockVote::Dissent> CountClocks(const liveness::v1::ServerHealth& health);
  // Adds members with a wrong clock to `outliers`, and returns the other findings on clocks.
  std::vector<HealthFinding> JudgeClocks(const liveness::v1::ServerHealth& health,
                                         std::map<uint64_t, Ailment>& outliers);
  void MaybeYield(const liveness::v1::ServerHealth& health,
                  const std::map<uint64_t, Ailment>& outliers);

  const ReplicaDependencies deps_;
  ClockVote clocks_;
  SlownessFilter wrong_clocks_;
  Members members_;
  KeyHistory keys_;
  env::Instant next_hand_over_;
  LeaderPreference preference_;
  SlownessFilter slowness_;
  const std::shared_ptr<multiraft::LeaderLease> lease_ = std::make_shared<multiraft::LeaderLease>();
  // Destroyed in reverse: the host, whose threads call the other two, first.
  std::unique_ptr<RaftMetaStore> store_;
  std::unique_ptr<Leadership> leadership_;
  std::unique_ptr<Membership> membership_;
  std::unique_ptr<multiraft::Host> host_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_MEMBER_REPLICA_H_
