// Changes of PD's members as they are asked of the leader. What it does for them by itself is in
// MemberKeeper.
//
// Thread-safe. Callbacks come on a worker's thread. All of it can be repeated: Unavailable means
// that another member leads, that another change is in progress, or that the outcome of this one is
// unknown.
#ifndef FLOTILLA_PD_MEMBER_MEMBERSHIP_H_
#define FLOTILLA_PD_MEMBER_MEMBERSHIP_H_

#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/env/clock.h"
#include "common/multiraft/host.h"
#include "common/multiraft/peer_delegate.h"
#include "flotilla/membership.pb.h"
#include "pd/member/members.h"
#include "pd/meta/member_plan.h"

namespace flotilla::pd {

class Membership {
 public:
  using Done = absl::AnyInvocable<void(absl::Status) &&>;
  using Details = std::vector<membership::v1::MemberDetail>;

  // A change that is not in the log after so long is refused.
  static constexpr env::Duration kPatience = std::chrono::seconds(3);

  // All must outlive it.
  Membership(const env::Clock* clock, multiraft::Host* host, const Members* members)
      : clock_(clock), host_(host), members_(members) {}

  // The member gets the log from now on, and a vote when it has caught up. Errors: ChangeMembers of
  // member_commands.h.
  void Add(Term term, const Member& member, Done done);
  // Errors: PlanRemoval of member_plan.h.
  void Remove(Term term, PeerId member, Done done);
  // OK: it has begun. NotFound, FailedPrecondition: why that one cannot lead.
  void TransferLeader(PeerId member, Done done);
  // The leader's view of all members, sorted by name.
  void Look(absl::AnyInvocable<void(absl::StatusOr<Details>) &&> done);

 private:
  // Calls `done` with the Raft status, unless this member does not lead.
  void Inspect(absl::AnyInvocable<void(absl::StatusOr<raft::NodeStatus>) &&> done);
  void Propose(Term term, raft::ConfChange change, Done done);

  const env::Clock* const clock_;
  multiraft::Host* const host_;
  const Members* const members_;
};

// A leader's view of its group. Thread-safe.
MemberGroup GroupOf(const raft::NodeStatus& leader, const Members& members, env::Instant now);

// PD's leader maintains the members: it promotes learners that have caught up, and replicates the
// names and addresses that members report.
//
// Thread: the raft worker's.
class MemberKeeper {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(500);

  // Both must outlive it.
  MemberKeeper(const Members* members, const env::Clock* clock)
      : members_(members), clock_(clock) {}

  // With each tick, on any member.
  void Tick(multiraft::PeerHandle& peer);

 private:
  void WriteDown(multiraft::PeerHandle& peer) const;
  void Promote(multiraft::PeerHandle& peer) const;

  const Members* const members_;
  const env::Clock* const clock_;
  env::Instant next_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_MEMBER_MEMBERSHIP_H_
