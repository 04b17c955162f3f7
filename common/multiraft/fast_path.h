// Replicates the entries of hibernated groups without touching their peers.
//
// A Peer with its node, log and delegate spans dozens of cache lines, and an entry visits it four
// or five times. So at the end of a round, the worker parks each hibernated peer that has nothing
// in flight: a ParkedPeer stands for it, and its entries wait in a pool that all groups share.
//
// The fast path takes only what succeeds without a decision, and refuses nothing to anybody. It
// produces the rows, log changes and apply tasks that the peer would. So the peer can be resumed at
// any moment, and then gets the completions of what is still in flight. The worker does that before
// anything else reaches the peer, and whenever one of the Try functions returns false.
//
// Thread: the raft worker that owns it.
#ifndef FLOTILLA_COMMON_MULTIRAFT_FAST_PATH_H_
#define FLOTILLA_COMMON_MULTIRAFT_FAST_PATH_H_

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/multiraft/parked_peer.h"
#include "common/multiraft/peer.h"

namespace flotilla::multiraft {

class FastPath {
 public:
  // `environment` must outlive it.
  explicit FastPath(PeerEnvironment* environment);

  // Returns null if the peer cannot be parked now.
  std::unique_ptr<ParkedPeer> MaybePark(Peer& peer);
  void Resume(Peer& peer, std::unique_ptr<ParkedPeer> parked);

  // Appends a round's proposals, of each group all or none, and then passes the rest to `leave`.
  // `find` returns null for a group that is not parked.
  void Propose(std::span<ProposeRequest> requests, absl::FunctionRef<ParkedPeer*(RegionId)> find,
               absl::FunctionRef<void(ProposeRequest&)> leave);
  // REQUIRES: the frame receiver is stepping `row`.
  bool TryAppend(ParkedPeer& peer, net::Envelope& row);
  bool TryAcknowledge(ParkedPeer& peer, const net::Row& row);
  bool TryLearnCommit(ParkedPeer& peer, const net::Row& row);
  bool TryPersisted(ParkedPeer& peer, const PersistedAppend& append);
  bool TryApplied(ParkedPeer& peer, const GroupApplied& applied);

  // Adds the entries since the last call to the usage of the logs.
  void Account();

 private:
  // The proposals that a round has for one group, as a list through `next_proposal_`.
  struct Draft {
    ParkedPeer* peer;
    uint32_t first;
    uint32_t last;
    uint64_t bytes;
    bool fits;
  };

  bool IsRoutine(const ParkedPeer& peer, const Proposal& proposal) const;
  bool HasRoomFor(uint64_t bytes) const;
  void ProposeDraft(const Draft& draft, std::span<ProposeRequest> requests);
  // Has the node's last entry written, and returns its place in the peer's list.
  WaitingEntry& Append(RegionId region_id, ParkedPeer& peer, raft::Entry&& entry);
  // The result is valid until the next Append.
  WaitingEntry& PopWaiting(ParkedPeer& peer);
  void HandAppliable(RegionId region_id, ParkedPeer& peer);

  PeerEnvironment* const env_;
  // A window of such entries stays below all limits that the node and the host have.
  const uint64_t max_entry_bytes_;
  // Unused places form a list too.
  std::vector<WaitingEntry> pool_;
  uint32_t first_unused_ = ParkedPeer::kNone;
  uint64_t waiting_bytes_ = 0;
  std::vector<Draft> drafts_;
  std::vector<uint32_t> next_proposal_;
  std::vector<std::unique_ptr<ParkedPeer>> spare_;
  struct {
    uint64_t entries = 0;
    uint64_t bytes = 0;
  } unaccounted_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_FAST_PATH_H_
