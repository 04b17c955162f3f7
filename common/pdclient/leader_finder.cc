#include "common/pdclient/leader_finder.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/config/address.h"
#include "common/errors/errors.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"

namespace flotilla::pdclient {
namespace {

// Once a member has answered that it knows no leader, a search waits this long for the others. An
// election is over much sooner than a request to a member that is gone. A later answer still serves
// the caller's next attempt.
constexpr env::Duration kLeaderlessWait = std::chrono::milliseconds(250);

// Each detour is an object of its own.
bool IsSameLine(const std::shared_ptr<rpc::Channel>& known,
                const std::shared_ptr<rpc::Channel>& used) {
  return known != nullptr &&
         (known == used || (!used->proxy().empty() && known->address() == used->address()));
}

std::vector<std::string> LeaderLast(std::vector<std::string> addresses,
                                    const pdpb::Member& leader) {
  const std::string last = leader.client_urls().empty() ? "" : StripScheme(leader.client_urls(0));
  if (std::erase(addresses, last) > 0) addresses.push_back(last);
  return addresses;
}

}  // namespace

std::string StripScheme(std::string_view url) {
  const absl::StatusOr<config::Address> address =
      config::ParseAddress(url, {config::AddressUse::kConnect, config::kPdPort});
  return address.ok() ? address->ToString() : std::string(url);
}

// One GetMembers request to all members. Loop thread only, once it was sent.
struct LeaderFinder::Round {
  // Calls wait for it, and try again if it finds no leader.
  bool is_search = false;
  size_t unanswered = 0;
  // Leaders that had been left when it was asked.
  uint64_t leaders_left = 0;
  // What to fall back to when no answer names a leader.
  std::optional<pdpb::GetMembersResponse> leaderless;
  absl::Status error;
  bool fell_back = false;
  MembersCallback done;

  // Only the first result counts.
  void Finish(absl::StatusOr<pdpb::GetMembersResponse> result) {
    if (done) std::move(std::exchange(done, nullptr))(std::move(result));
  }
};

LeaderFinder::LeaderFinder(rpc::EventLoop* loop, rpc::ChannelPool* pool, Options options)
    : loop_(loop), pool_(pool), options_(std::move(options)) {
  CHECK(!options_.endpoints.empty());
}

std::shared_ptr<rpc::Channel> LeaderFinder::ChannelTo(const std::string& address) const {
  return options_.detours == nullptr ? pool_->Get(address) : options_.detours->Get(pool_, address);
}

bool LeaderFinder::HasOtherWay(const rpc::Channel& channel) const {
  return options_.detours != nullptr &&
         options_.detours->ProxyOf(channel.address()) != channel.proxy();
}

void LeaderFinder::HandOut(std::shared_ptr<rpc::Channel> leader, ChannelCallback done) {
  if (options_.detours == nullptr) return std::move(done)(std::move(leader));
  options_.detours->AwaitWay(
      leader->address(), options_.attempt_timeout,
      [self = shared_from_this(), leader, done = std::move(done)]() mutable {
        std::move(done)(self->HasOtherWay(*leader) ? self->ChannelTo(leader->address()) : leader);
      });
}

void LeaderFinder::WithLeader(ChannelCallback done) {
  std::shared_ptr<rpc::Channel> leader;
  {
    MutexLock lock(mutex_);
    if (leader_ != nullptr && HasOtherWay(*leader_)) leader_ = ChannelTo(leader_->address());
    // The address of a pod that has ended drops packets. A call would wait for it for seconds,
    // although the other members know the successor.
    if (leader_ != nullptr && leader_->IsDisconnected()) {
      leader_ = nullptr;
      ++leaders_left_;
    }
    leader = leader_;
    if (leader == nullptr) {
      waiting_.push_back(std::move(done));
      if (std::exchange(searching_, true)) return;
    }
  }
  if (leader != nullptr) {
    // It was moved only where there is none. NOLINTNEXTLINE(bugprone-use-after-move)
    return HandOut(std::move(leader), std::move(done));
  }
  auto round = std::make_shared<Round>();
  round->is_search = true;
  round->done = [self = shared_from_this()](const auto& answer) { self->OnSearched(answer); };
  Begin(round);
}

void LeaderFinder::Invalidate(const std::shared_ptr<rpc::Channel>& channel) {
  if (options_.detours != nullptr) options_.detours->OnRefused(channel->address());
  MutexLock lock(mutex_);
  if (!IsSameLine(leader_, channel)) return;
  leader_ = nullptr;
  ++leaders_left_;
}

void LeaderFinder::GiveUp(const std::shared_ptr<rpc::Channel>& channel) {
  Invalidate(channel);
  pool_->Forget(channel);
}

void LeaderFinder::Suspect(const std::shared_ptr<rpc::Channel>& channel) {
  if (options_.detours != nullptr) options_.detours->OnSilent(channel->address());
  {
    MutexLock lock(mutex_);
    if (std::exchange(is_suspecting_, true)) return;
  }
  auto round = std::make_shared<Round>();
  round->is_search = true;
  round->done = [self = shared_from_this(),
                 channel](const absl::StatusOr<pdpb::GetMembersResponse>& answer) {
    MutexLock lock(self->mutex_);
    self->is_suspecting_ = false;
    if (!answer.ok() || answer->leader().client_urls_size() == 0 ||
        !IsSameLine(self->leader_, channel))
      return;
    const std::string address = StripScheme(answer->leader().client_urls(0));
    if (address == channel->address()) return;
    self->leader_ = self->ChannelTo(address);
    ++self->leaders_left_;
  };
  Begin(round);
}

bool LeaderFinder::IsReplaced(const rpc::Channel& channel) {
  if (HasOtherWay(channel)) return true;
  MutexLock lock(mutex_);
  return leader_ != nullptr && leader_->address() != channel.address();
}

void LeaderFinder::AskMembers(MembersCallback done) {
  auto round = std::make_shared<Round>();
  round->done = std::move(done);
  Begin(round);
}

void LeaderFinder::Begin(const std::shared_ptr<Round>& round) {
  // From the loop thread, so that the answers, which come there, find the round complete.
  loop_->Post(
      [self = shared_from_this(), addresses = Addresses(), round] { self->Ask(round, addresses); });
}

void LeaderFinder::Ask(const std::shared_ptr<Round>& round,
                       const std::vector<std::string>& addresses) {
  round->unanswered = addresses.size();
  {
    MutexLock lock(mutex_);
    round->leaders_left = leaders_left_;
  }
  rpc::CallOptions options;
  options.timeout = options_.attempt_timeout;
  for (const std::string& address : addresses) {
    const std::shared_ptr<rpc::Channel> channel = pool_->Get(address);
    rpc::CallUnary<pdpb::GetMembersResponse>(
        loop_, channel, "pdpb.PD/GetMembers", pdpb::GetMembersRequest(), options,
        [self = shared_from_this(), round, channel,
         address](absl::StatusOr<pdpb::GetMembersResponse> answer) {
          // The member runs, as before the first election, so the caller should try again.
          if (absl::IsUnavailable(answer.status()) && !channel->IsDisconnected()) {
            answer = rpc::MarkNotExecuted(answer.status());
          }
          self->OnAnswer(round, address, std::move(answer));
        });
  }
}

void LeaderFinder::OnAnswer(const std::shared_ptr<Round>& round, const std::string& address,
                            absl::StatusOr<pdpb::GetMembersResponse> answer) {
  --round->unanswered;
  absl::Status status = answer.status();
  if (status.ok()) status = CheckCluster(*answer);
  if (!status.ok()) {
    // A refusal says more than a member that is down.
    if (round->error.ok() || absl::IsPermissionDenied(status) ||
        (rpc::WasNotExecuted(status) && !absl::IsPermissionDenied(round->error))) {
      round->error = errors::Reworded(
          status, fmt::format("PD member {}: {}", address, FromAbsl(status.message())));
    }
  } else {
    Learn(*answer);
    if (options_.detours != nullptr) {
      options_.detours->OnReached(address);
      options_.detours->SetMembers(LeaderLast(Addresses(), answer->leader()));
    }
    if (answer->leader().client_urls_size() > 0) {
      OnLeader(answer->leader(), round->leaders_left);
      return round->Finish(std::move(answer));
    }
    round->leaderless = *std::move(answer);
    if (round->is_search && round->unanswered > 0) {
      loop_->RunAfter(kLeaderlessWait, [round] { round->Finish(*round->leaderless); });
    }
  }
  if (round->unanswered > 0 || !round->done) return;
  if (round->leaderless.has_value()) {
    round->Finish(*round->leaderless);
  } else if (!options_.fallback.empty() && !std::exchange(round->fell_back, true)) {
    Ask(round, options_.fallback);
  } else {
    round->Finish(round->error);
  }
}

void LeaderFinder::OnSearched(const absl::StatusOr<pdpb::GetMembersResponse>& answer) {
  absl::StatusOr<std::shared_ptr<rpc::Channel>> leader =
      absl::UnavailableError("no PD member knows a leader");
  if (absl::IsPermissionDenied(answer.status())) {
    leader = answer.status();
  } else if (!answer.ok()) {
    leader = absl::UnavailableError(
        ToAbsl(fmt::format("no PD member answers; {}", FromAbsl(answer.status().message()))));
  } else if (answer->leader().client_urls_size() > 0) {
    leader = ChannelTo(StripScheme(answer->leader().client_urls(0)));
  }
  std::vector<ChannelCallback> waiting;
  {
    MutexLock lock(mutex_);
    searching_ = false;
    waiting.swap(waiting_);
  }
  for (ChannelCallback& done : waiting)
    leader.ok() ? HandOut(*leader, std::move(done)) : std::move(done)(leader);
}

void LeaderFinder::OnLeader(const pdpb::Member& member, uint64_t leaders_left) {
  const std::shared_ptr<rpc::Channel> leader = ChannelTo(StripScheme(member.client_urls(0)));
  {
    MutexLock lock(mutex_);
    // The leader is dropped only when it fails or reports that it is not the leader. A response to
    // an earlier request may name it again.
    if (leader_ != nullptr || leaders_left != leaders_left_) return;
    leader_ = leader;
  }
  if (std::exchange(last_found_, leader->address()) != leader->address()) {
    LOG_INFO("PD's leader is {} at {}", member.name(), leader->address());
  }
  if (!std::exchange(keeps_learning_, true)) LearnLater();
}

void LeaderFinder::LearnLater() {
  loop_->RunAfter(options_.refresh, [weak = weak_from_this()] {
    const std::shared_ptr<LeaderFinder> self = weak.lock();
    if (self == nullptr || self->loop_->stopping()) return;
    self->AskMembers([](const absl::StatusOr<pdpb::GetMembersResponse>&) {});
    self->LearnLater();
  });
}

absl::Status LeaderFinder::CheckCluster(const pdpb::GetMembersResponse& answer) {
  const uint64_t told = answer.header().cluster_id();
  if (told == 0) return absl::UnavailableError("it has no cluster id yet");
  uint64_t known = 0;
  if (!cluster_id_.compare_exchange_strong(known, told) && known != told) {
    return absl::FailedPreconditionError(
        ToAbsl(fmt::format("it belongs to cluster {}, other members to cluster {}", told, known)));
  }
  return absl::OkStatus();
}

std::vector<std::string> LeaderFinder::Addresses() {
  std::vector<std::string> addresses = options_.endpoints;
  MutexLock lock(mutex_);
  for (const std::string& address : learned_) {
    if (std::find(addresses.begin(), addresses.end(), address) == addresses.end()) {
      addresses.push_back(address);
    }
  }
  return addresses;
}

void LeaderFinder::Learn(const pdpb::GetMembersResponse& answer) {
  std::vector<std::string> learned;
  for (const pdpb::Member& member : answer.members()) {
    if (member.client_urls_size() > 0) learned.push_back(StripScheme(member.client_urls(0)));
  }
  MutexLock lock(mutex_);
  // A member without a leader may have been removed, and know only former members.
  const bool is_current = answer.leader().client_urls_size() > 0;
  if (!learned.empty() && (is_current || learned_.empty())) learned_ = std::move(learned);
}

}  // namespace flotilla::pdclient
