#include "store/peer/unknown_region.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "common/base/log.h"

namespace flotilla::store {

UnknownRegionAction DecideUnknown(const net::Envelope& envelope, const MessageContext& context,
                                  const RegionState* tombstone, bool range_taken) {
  const raft::Message& message = envelope.message;
  const bool is_vote = std::holds_alternative<raft::VoteRequest>(message.body);
  const bool is_question = std::holds_alternative<MembershipQuestion>(context);
  if (tombstone != nullptr && message.to <= tombstone->peer_id) {
    // Our peer was removed; if the sender was too, it does not know of either.
    const bool newer = tombstone->region.region_epoch().conf_ver() > envelope.epoch.conf_ver;
    const bool is_member =
        std::ranges::count(tombstone->region.peers(), message.from.value(), &metapb::Peer::id) > 0;
    if ((is_vote || is_question) && newer && !is_member) return UnknownRegionAction::kTellRemoved;
    const bool knows_position = tombstone->removed_at != raft::EntryId{};
    const bool is_its_vote = is_vote && message.to == tombstone->peer_id;
    if (is_its_vote && newer && is_member && knows_position) {
      return UnknownRegionAction::kTellCommitted;
    }
    return UnknownRegionAction::kDrop;
  }
  if (!std::holds_alternative<RangeHint>(context)) return UnknownRegionAction::kDrop;
  if (!range_taken) return UnknownRegionAction::kCreatePeer;
  return is_vote ? UnknownRegionAction::kKeepVote : UnknownRegionAction::kDrop;
}

// Sent as a refused pre-vote, which carries its sender's commit position. Its term is obsolete, so
// that it has no other effect.
net::Envelope MakeCommittedAnswer(const net::Envelope& request, StoreId self,
                                  raft::EntryId committed) {
  net::Envelope answer;
  answer.region_id = request.region_id;
  answer.from_store = self;
  answer.to_store = request.from_store;
  answer.epoch = request.epoch;
  answer.message.from = request.message.to;
  answer.message.to = request.message.from;
  answer.message.term = committed.term;
  answer.message.body = raft::VoteResponse{.pre_vote = true, .rejected = true, .commit = committed};
  return answer;
}

bool OrphanedLogs::Blocks(RegionId region_id) {
  const absl::StatusOr<raftlog::GroupState> log = log_engine_->Load(region_id);
  if (!log.ok() || log->last == raft::EntryId{}) return false;
  MutexLock lock(mutex_);
  if (reported_.insert(region_id).second) {
    LOG_WARN(
        "region {}: this store has its log but not its data, so it takes no replica of it; if the "
        "region stays short of one, replace the store as one with damaged data",
        region_id);
  }
  return true;
}

void PendingVotes::Keep(net::Envelope envelope, env::Instant now) {
  while (!votes_.empty() && (votes_.size() >= kMaxVotes || now - votes_.front().at > kMaxAge)) {
    votes_.pop_front();
  }
  votes_.push_back({now, std::move(envelope)});
}

std::vector<net::Envelope> PendingVotes::Take(RegionId region_id, env::Instant now) {
  std::vector<net::Envelope> taken;
  std::deque<Vote> left;
  for (Vote& vote : votes_) {
    if (vote.envelope.region_id != region_id) {
      left.push_back(std::move(vote));
    } else if (now - vote.at <= kMaxAge) {
      taken.push_back(std::move(vote.envelope));
    }
  }
  votes_ = std::move(left);
  return taken;
}

}  // namespace flotilla::store
