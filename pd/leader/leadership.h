// Follows whether this member leads, and keeps what runs only on the leader.
//
// The lifecycle of one leadership:
//   1. Raft elects this member; once everything committed before is applied, OnLeaderReady(term).
//   2. The stage makes sure that the cluster has an id: the first leader ever proposes one, with
//      the cluster's version. It raises a version that is below the floor.
//   3. It builds the LeaderState from the stored metadata and publishes it: requests are answered.
//      Those about regions are refused until all regions are loaded, a page at a time.
//   4. While it leads, the stage runs the coordinator's ticks.
//   5. A leader may have no lease for the rest of its term, because a leadership transfer was begun
//      and failed (multiraft/lease.h). It cannot answer requests, so it transfers leadership
//      again until that succeeds.
//   6. Raft reports a role change: OnStepDown withdraws the state at once and answers whatever
//      still waits in it with "not leader".
// Between 3 and 6 a request is answered only while the lease holds, so that a leader that was cut
// off, or stood still, is silent before the next one can speak.
//
// Threads: a stage of its own; OnLeaderReady, OnStepDown and OnLeaderChange come from the raft
// worker; Current from anywhere.
#ifndef FLOTILLA_PD_LEADER_LEADERSHIP_H_
#define FLOTILLA_PD_LEADER_LEADERSHIP_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/inbox.h"
#include "common/env/random.h"
#include "common/env/stage.h"
#include "common/multiraft/lease.h"
#include "pd/leader/gc_driver.h"
#include "pd/leader/leader_state.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// What PD's leader does for the cluster's version (cluster_version.h): it raises it once all
// servers run a newer release, unless schedule.raise-cluster-version is false.
//
// Thread: the leadership stage's.
class VersionKeeper {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(500);

  // Both must outlive it.
  VersionKeeper(const env::Clock* clock, MetaStore* store) : clock_(clock), store_(store) {}

  // While this member leads: renews the state's version, and proposes a higher one if there may be.
  void Tick(const std::shared_ptr<LeaderState>& state);

 private:
  const env::Clock* const clock_;
  MetaStore* const store_;
  env::Instant next_;
  std::string told_;  // What holds the version back, as it was last logged.
};

// The error that a non-leader returns: clients match this text.
absl::Status NotLeaderStatus();
// Unavailable: the leader is still loading the regions.
absl::Status CheckHasRegions(const LeaderState& state);

inline constexpr size_t kRegionsLoadedAtOnce = 4096;

struct LeadershipOptions {
  ScheduleConfig schedule;
  int64_t tso_window_ms = kTsoWindowMs;
  uint64_t id_reservation = kIdReservation;
};

// They return at once.
struct MemberActions {
  // Asks another member to lead.
  absl::AnyInvocable<void()> hand_on;
  // Returns the outliers among the members, and hands on if this one is among them.
  absl::AnyInvocable<std::vector<HealthFinding>()> judge = [] {
    return std::vector<HealthFinding>();
  };
  // Both or neither. `judge` counts the clocks too.
  ClockVote* clocks = nullptr;
  absl::AnyInvocable<void()> count_clocks = nullptr;
};

class Leadership final : public env::Stage {
 public:
  // `clock`, `store` and the lease's writer must outlive it.
  Leadership(const env::Clock* clock, env::Random random, const LeadershipOptions& options,
             MetaStore* store, std::shared_ptr<const multiraft::LeaderLease> lease);
  ~Leadership() override;

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }
  // Before anything else.
  void SetMembers(MemberActions members) { members_ = std::move(members); }

  // --- From the raft worker ---------------------------------------------------------------------
  void OnLeaderReady(Term term);
  // Idempotent.
  void OnStepDown();
  void OnLeaderChange(PeerId leader) { leader_.store(leader.value()); }

  // --- From anywhere ----------------------------------------------------------------------------
  // Null: this member does not lead, or its lease has run out.
  std::shared_ptr<LeaderState> Current() const;
  // Does `state` still lead? To be asked again before an answer leaves.
  bool StillLeads(const LeaderState& state) const;
  // 0: not known.
  PeerId leader() const { return PeerId(leader_.load()); }

  // --- Stage ------------------------------------------------------------------------------------
  std::string_view name() const override { return "pd-leader"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_run_; }

 private:
  struct Elected {
    Term term;
  };
  struct SteppedDown {};
  struct Prepared {
    Term term;
    absl::Status status;
  };
  using Event = std::variant<Elected, SteppedDown, Prepared>;

  void HandOnIfSilent(env::Instant now);
  void HoldTimestampsIfUnconfirmed(LeaderState& state, const meta::v1::ClusterMeta& cluster);
  void MaybeReleaseTimestamps();
  void Handle(const Elected& event);
  void Handle(const SteppedDown& event);
  void Handle(const Prepared& event);
  // Proposes a cluster id if there is none, else starts to lead.
  void Begin();
  // Proposes a command that must be applied before this member serves, and then begins again.
  void Prepare(meta::v1::Command command);
  void Lead(const meta::v1::ClusterMeta& cluster);
  void LoadPageOfRegions(LeaderState& state);
  void AddCallbacks(const std::shared_ptr<LeaderState>& state,
                    const meta::v1::ClusterMeta& cluster);

  const env::Clock* const clock_;
  env::Random random_;
  const LeadershipOptions options_;
  MetaStore* const store_;
  const std::shared_ptr<const multiraft::LeaderLease> lease_;
  env::Inbox<Event> inbox_;
  std::atomic<uint64_t> leader_{0};

  // Only the stage's thread uses these.
  std::vector<Event> taken_;
  std::optional<Term> term_;  // Elected, and not deposed yet.
  std::shared_ptr<LeaderState> state_;
  uint64_t next_region_ = 0;  // The next page begins with this id.
  std::optional<env::Instant> next_run_;
  env::Instant hand_on_at_;  // Leadership is transferred if there is no lease by then.
  MemberActions members_;
  VersionKeeper version_keeper_;
  GcDriver gc_driver_;

  mutable Mutex mutex_;
  // The term in which Raft reports this member as a ready leader; 0: none. A state of another term
  // is never published, however late it finishes loading.
  Term ready_term_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<LeaderState> published_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_LEADER_LEADERSHIP_H_
