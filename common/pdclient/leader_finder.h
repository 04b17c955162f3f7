// Knows PD's members and which of them leads: asks them all for GetMembers when no leader is known.
//
// Thread-safe. Callbacks come on the loop thread or, when the answer is known, on the caller's.
#ifndef FLOTILLA_COMMON_PDCLIENT_LEADER_FINDER_H_
#define FLOTILLA_COMMON_PDCLIENT_LEADER_FINDER_H_

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/rpc/channel.h"
#include "common/rpc/detours.h"
#include "common/rpc/event_loop.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pdclient {

// "http://host:port/" and "host:port" are the same: host:port.
std::string StripScheme(std::string_view url);

class LeaderFinder final : public std::enable_shared_from_this<LeaderFinder> {
 public:
  using ChannelCallback =
      absl::AnyInvocable<void(absl::StatusOr<std::shared_ptr<rpc::Channel>>) &&>;
  using MembersCallback = absl::AnyInvocable<void(absl::StatusOr<pdpb::GetMembersResponse>) &&>;

  struct Options {
    // Some members, host:port; others are learned from their answers.
    std::vector<std::string> endpoints;
    // Asked only when no other member answers.
    std::vector<std::string> fallback;
    env::Duration attempt_timeout;
    // How often the member list is refreshed once a leader was found.
    env::Duration refresh;
    // May be null.
    std::shared_ptr<rpc::Detours> detours = nullptr;
  };
  LeaderFinder(rpc::EventLoop* loop, rpc::ChannelPool* pool, Options options);

  // The leader, found first if need be. Unavailable when no member that answers knows one.
  void WithLeader(ChannelCallback done);
  // `channel` does not lead (any more), or does not answer: the next WithLeader looks again.
  void Invalidate(const std::shared_ptr<rpc::Channel>& channel);
  // A stream on `channel` stalled, so its connection may be corrupt: looks for the leader again,
  // and uses a new connection to that member next time.
  void GiveUp(const std::shared_ptr<rpc::Channel>& channel);
  // `channel` is slow to answer, so the members are asked whether another one leads by now.
  void Suspect(const std::shared_ptr<rpc::Channel>& channel);
  // Whether another member is known to lead, or the way to this one has changed.
  bool IsReplaced(const rpc::Channel& channel);
  // The answer of a member that knows the leader or else of any; the first error when none answers.
  void AskMembers(MembersCallback done);

  // Empty unless the leader is called through another member.
  std::string proxy() {
    MutexLock lock(mutex_);
    return leader_ == nullptr ? "" : leader_->proxy();
  }
  // 0 until a member has answered.
  ClusterId cluster_id() const { return ClusterId(cluster_id_.load()); }

 private:
  struct Round;

  std::shared_ptr<rpc::Channel> ChannelTo(const std::string& address) const;
  bool HasOtherWay(const rpc::Channel& channel) const;
  void HandOut(std::shared_ptr<rpc::Channel> leader, ChannelCallback done);
  void Begin(const std::shared_ptr<Round>& round);
  void Ask(const std::shared_ptr<Round>& round, const std::vector<std::string>& addresses);
  void OnAnswer(const std::shared_ptr<Round>& round, const std::string& address,
                absl::StatusOr<pdpb::GetMembersResponse> answer);
  // `leaders_left`: as it was when the question was asked.
  void OnLeader(const pdpb::Member& member, uint64_t leaders_left);
  void OnSearched(const absl::StatusOr<pdpb::GetMembersResponse>& answer);
  // FailedPrecondition when the member is of another cluster than those before it.
  absl::Status CheckCluster(const pdpb::GetMembersResponse& answer);
  std::vector<std::string> Addresses();
  void LearnLater();
  void Learn(const pdpb::GetMembersResponse& answer);

  rpc::EventLoop* const loop_;
  rpc::ChannelPool* const pool_;
  const Options options_;
  std::atomic<uint64_t> cluster_id_{0};
  // Loop thread only: the leader that was logged last.
  std::string last_found_;
  bool keeps_learning_ = false;  // Loop thread only.

  Mutex mutex_;
  std::vector<std::string> learned_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<rpc::Channel> leader_ ABSL_GUARDED_BY(mutex_);
  uint64_t leaders_left_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_suspecting_ ABSL_GUARDED_BY(mutex_) = false;
  bool searching_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<ChannelCallback> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pdclient

#endif  // FLOTILLA_COMMON_PDCLIENT_LEADER_FINDER_H_
