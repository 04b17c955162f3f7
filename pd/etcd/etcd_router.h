// Takes the calls of etcd's API to where they are served. etcd's clients rotate over all members
// and do not repeat writes, so a follower forwards writes and keep-alives to the leader, and calls
// wait for an election instead of failing.
//
// A write is sent again only if it certainly was not executed. It is not sent after its client has
// given up: the client may have repeated it elsewhere, and then written a newer value.
//
// Thread-safe.
#ifndef FLOTILLA_PD_ETCD_ETCD_ROUTER_H_
#define FLOTILLA_PD_ETCD_ETCD_ROUTER_H_

#include <chrono>
#include <cstddef>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/fair_shares.h"
#include "common/rpc/channel.h"
#include "common/rpc/done.h"
#include "common/rpc/event_loop.h"
#include "flotilla/pd_meta.pb.h"
#include "pd/etcd/shared_keys.h"
#include "pd/member/members.h"

namespace flotilla::pd {

inline constexpr char kEtcdServeMethod[] = "flotilla.meta.v1.EtcdLeader/Serve";

// How a member reaches the others. Without a loop, calls are neither forwarded nor repeated.
struct MemberNetwork {
  rpc::EventLoop* loop = nullptr;
  rpc::ChannelPool* channels = nullptr;
};

class EtcdRouter {
 public:
  using OnAnswer = absl::AnyInvocable<void(absl::StatusOr<meta::v1::EtcdAnswer>) &&>;

  // For how long a call waits for a leader.
  static constexpr env::Duration kPatience = std::chrono::seconds(7);
  static constexpr env::Duration kRetryInterval = std::chrono::milliseconds(50);
  // Calls of one caller (FairShares) that were forwarded or wait for a leader.
  static constexpr size_t kMaxWaiting = 4096;

  // All must outlive the calls.
  EtcdRouter(const Members* members, SharedKeys* keys, MemberNetwork network)
      : members_(members), keys_(keys), network_(network) {}

  // Unavailable: there is no leader, or the outcome is unknown. Other errors are the call's
  // refusal. The client waits for `allowed`.
  void Call(meta::v1::EtcdCall call, env::Duration allowed, OnAnswer done);
  // OK: this member has applied everything that was acknowledged before. `done` may run on the Raft
  // worker.
  void Sync(const pdpb::RequestHeader& caller, rpc::Done done);

  // The leader's side.
  void Serve(const meta::v1::EtcdCall& call, meta::v1::EtcdAnswer* answer, rpc::Done done);

 private:
  struct Pending {
    // Without a body: a Sync.
    meta::v1::EtcdCall call;
    OnAnswer done;
    // The end of the patience, or of the client's time.
    env::Instant deadline;
    // The end of the client's time, but at most a minute away.
    env::Instant abandoned;
    std::unique_ptr<FairShares::Slot> slot = nullptr;
  };
  using PendingPtr = std::shared_ptr<Pending>;

  void Attempt(const PendingPtr& pending);
  void Forward(const PendingPtr& pending);
  void OnAttempt(const PendingPtr& pending, absl::StatusOr<meta::v1::EtcdAnswer> answer);
  // Fails the call if its time is over.
  void Retry(const PendingPtr& pending);
  static void Finish(const PendingPtr& pending, absl::StatusOr<meta::v1::EtcdAnswer> answer);

  void Execute(const meta::v1::EtcdCall& call, OnAnswer done);
  meta::v1::EtcdAnswer AnswerFromTimers(LeaderState& state, const meta::v1::EtcdCall& call) const;

  const Members* const members_;
  SharedKeys* const keys_;
  const MemberNetwork network_;
  FairShares waiting_{kMaxWaiting};
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_ETCD_ROUTER_H_
