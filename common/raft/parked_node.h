// All that a node needs while it only replicates, in 112 bytes for three voters.
//
// With thousands of groups, a whole node is never in the CPU's cache when its next entry comes.
// So a node that has nothing in flight can be parked (RawNode::Park). It then stands still, and
// this takes its place for the one case without decisions: the log grows by entries of the present
// term, at its end. Whatever is refused here, or is of another kind, is for the node, which first
// takes over the positions (RawNode::Resume).
//
// The host keeps the entries, sends and writes them, and applies them up to appliable().
//
// Invariants: applied <= appliable <= last. All entries from the last one at parking on have the
// present term, so an index identifies an entry, and a quorum's match commits it (thesis 3.6.2).
#ifndef FLOTILLA_COMMON_RAFT_PARKED_NODE_H_
#define FLOTILLA_COMMON_RAFT_PARKED_NODE_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "common/raft/message.h"
#include "common/raft/quorum.h"
#include "common/raft/types.h"

namespace flotilla::raft {

class ParkedNode {
 public:
  static constexpr size_t kMaxFollowers = 4;
  // So many entries may be unapplied, or unacknowledged by a follower.
  static constexpr uint32_t kWindow = 16;

  struct Partner {
    PeerId id;
    // Only a leader knows it.
    Index match;
    // The host keeps its address of the peer here.
    StoreId store;
  };

  ParkedNode() = default;
  // The log ends at the commit index, and all of it is durable and applied.
  ParkedNode(PeerId id, const HardState& state, bool leads, uint32_t max_inflight_messages)
      : term_(state.term),
        vote_(state.vote),
        id_(id),
        last_(state.commit),
        durable_(last_),
        committed_(last_),
        applied_(last_),
        leads_(leads),
        window_(std::min(kWindow, max_inflight_messages)) {}
  // The peer has the whole log.
  void AddPartner(PeerId peer) { partners_.at(partner_count_++) = {peer, last_, StoreId()}; }

  PeerId id() const { return id_; }
  bool leads() const { return leads_; }
  Term term() const { return term_; }
  HardState hard_state() const { return {term_, vote_, committed_}; }
  EntryId last() const { return {term_, last_}; }
  Index durable() const { return durable_; }
  Index committed() const { return committed_; }
  Index appliable() const { return std::min(committed_, durable_); }
  Index applied() const { return applied_; }
  bool HasApplied(EntryId entry) const { return entry.term == term_ && entry.index <= applied_; }
  // A leader's followers, or a follower's leader.
  std::span<Partner> partners() { return {partners_.data(), partner_count_}; }
  std::span<const Partner> partners() const { return {partners_.data(), partner_count_}; }

  // Each of these returns false, and changes nothing, if the input is for the node.

  // Leader: one entry is appended, and sent to all followers.
  bool TryPropose() {
    if (!leads_ || last_ - applied_ >= window_) return false;
    for (const Partner& follower : partners()) {
      if (last_ - follower.match >= window_) return false;
    }
    ++last_;
    return true;
  }

  // Leader: an AppendResponse.
  bool TryAcknowledge(PeerId from, EntryId accepted) {
    if (!leads_ || accepted.term != term_ || accepted.index > last_) return false;
    for (Partner& follower : partners()) {
      if (follower.id != from) continue;
      follower.match = std::max(follower.match, accepted.index);
      if (accepted.index > committed_) CommitByQuorum();
      return true;
    }
    return false;
  }

  // Follower: the append has one entry, which is to be acknowledged when it is durable. One that is
  // committed already is for the node, because its follower is catching up.
  bool TryAppend(const Message& message, const AppendRequest& append) {
    if (leads_ || message.term != term_ || message.to != id_ || message.from != partners_[0].id ||
        append.prev != last() || append.commit > last_ || last_ - applied_ >= window_ ||
        append.entries.size() != 1 || append.entries[0].term != term_) {
      return false;
    }
    committed_ = std::max(committed_, append.commit);
    ++last_;
    return true;
  }

  // Follower: as RawNode::LearnCommit.
  bool TryLearnCommit(EntryId entry) {
    if (entry.index <= committed_) return true;
    if (leads_ || entry.term != term_ || entry.index > last_) return false;
    committed_ = entry.index;
    return true;
  }

  // REQUIRES: these are about entries that were appended here, and come in their order.
  void OnPersisted(Index index) {
    durable_ = index;
    if (leads_ && index > committed_) CommitByQuorum();
  }
  void OnApplied(Index index) { applied_ = index; }

 private:
  void CommitByQuorum() {
    std::array<uint64_t, kMaxFollowers + 1> matches = {durable_.value()};
    for (size_t i = 0; i < partner_count_; ++i) matches[i + 1] = partners_[i].match.value();
    const Index match(MajorityValue({matches.data(), partner_count_ + size_t{1}}));
    committed_ = std::max(committed_, match);
  }

  Term term_;
  PeerId vote_;
  PeerId id_;
  Index last_;
  Index durable_;
  Index committed_;
  Index applied_;
  bool leads_ = false;
  uint8_t partner_count_ = 0;
  uint32_t window_ = kWindow;
  std::array<Partner, kMaxFollowers> partners_ = {};
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_COMMON_RAFT_PARKED_NODE_H_
