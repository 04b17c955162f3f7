// The members of PD as this one knows them: the list is what it has applied; addresses also come
// from the members' messages and from this process' own options.
//
// Replicated state overrides the options. These are used for members without a replicated record,
// and as addresses to try, so that members which all moved at once find each other again.
//
// Thread-safe.
#ifndef FLOTILLA_PD_MEMBER_MEMBERS_H_
#define FLOTILLA_PD_MEMBER_MEMBERS_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/base/release.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/raft/types.h"
#include "flotilla/liveness.pb.h"
#include "pd/meta/member.h"

namespace flotilla::pd {

// The message for a removed member: why it stops, and the remedy.
absl::Status RemovedStatus(const Member& member);

// The message for a member that was offline when PD was recovered without it.
absl::Status SupersededStatus(const Member& member, int64_t recovered_at_ms);

class Members {
 public:
  // A member with no message for longer than this is unresponsive.
  static constexpr env::Duration kPatience = std::chrono::seconds(2);

  // `engine` must outlive it.
  Members(MemberList configured, const engine::KvEngine* engine)
      : configured_(std::move(configured)), engine_(engine) {}

  const Member& self() const { return configured_.self(); }
  const MemberList& configured() const { return configured_; }
  // None before this member has a state.
  raft::ConfState conf_state() const;
  // In the order of their names.
  std::vector<Member> Voters() const;
  // Learners too.
  std::vector<Member> All() const;
  // Any member known so far, removed ones too. nullopt: unknown.
  std::optional<Member> Find(PeerId id) const;

  // A member reports its name and addresses.
  void Learn(const Member& member);
  void OnHeard(PeerId id, env::Instant now);
  // This member leads, and all live members will answer it.
  void OnElected(env::Instant now);
  bool IsAnswering(PeerId id, env::Instant now) const;
  void OnProbe(PeerId from, liveness::v1::Probe probe);
  // As of the last probe of `from`. It has no figures if the link is good.
  liveness::v1::Link LinkOf(PeerId from, PeerId to) const;
  // Those with a failure in the health report.
  void SetFailing(std::set<PeerId> ids);
  std::set<PeerId> failing() const;
  // Has it led long enough to judge other members by missing responses?
  bool HasListened(env::Instant now) const;

  // For reports: a newly elected leader has not received answers yet, which does not mean that
  // members are down.
  bool IsSilent(PeerId id, env::Instant now) const {
    return HasListened(now) && !IsAnswering(id, now);
  }

  // --- The oldest release that may be started with a member's data ------------------------------
  // An older release skips entries of the log, so the cluster's version is raised only once no
  // member can be started with one:
  //   1. While all members answer, the leader raises the floor (RaiseFloor).
  //   2. Each member that receives a higher floor than its own writes it into its data directory,
  //      and reports it in its messages (OnFloor).
  //   3. All members have reported it.
  // A member that is down and has not written the floor holds the version.

  // OK: all members have persisted `floor`, or a higher one. Unavailable: they have not yet.
  // FailedPrecondition, naming one: it has not and does not answer.
  absl::Status RaiseFloor(Release floor, env::Instant now);
  // The member has persisted the floor.
  void OnFloor(PeerId id, Release floor);
  Release FloorOf(PeerId id) const;
  // The floor that this member should have persisted.
  Release WantedFloor() const;
  // Whether the member has reported a release that this member's own floor allows. One that was
  // absent during a full stop has not written that floor, so it may return with its old program.
  bool IsCurrent(PeerId id) const;

  // Where to try to reach it next: all addresses that may be its own, in turn. NotFound: none.
  absl::StatusOr<std::string> NextAddress(PeerId id);
  // Members whose records are missing, or differ from what they report.
  std::vector<Member> NotWrittenDown() const;

 private:
  struct Contact {
    std::optional<Member> told;
    std::optional<env::Instant> heard;
    liveness::v1::Probe probe;
    size_t attempts = 0;
    Release floor = kOldestClusterVersion;
  };

  std::vector<Member> Describe(const std::vector<PeerId>& peers) const;
  std::optional<Member> ToldBy(PeerId id) const;

  const MemberList configured_;
  const engine::KvEngine* const engine_;
  mutable Mutex mutex_;
  std::map<PeerId, Contact> contacts_ ABSL_GUARDED_BY(mutex_);
  std::set<PeerId> failing_ ABSL_GUARDED_BY(mutex_);
  env::Instant elected_ ABSL_GUARDED_BY(mutex_);
  Release raised_floor_ ABSL_GUARDED_BY(mutex_) = kOldestClusterVersion;  // As the leader.
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_MEMBER_MEMBERS_H_
