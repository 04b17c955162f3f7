// Requests to a group, and their results.
#ifndef FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_H_
#define FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/env/clock.h"
#include "common/raft/conf_change.h"
#include "common/raft/types.h"

namespace flotilla::multiraft {

struct Applied {
  raft::EntryId at;     // The entry that carried the command.
  std::string payload;  // CommandResult::payload.
  // When the entry passed these stages on this server.
  env::Instant proposed = {};
  env::Instant committed = {};
};

// Called exactly once, on a worker's thread; must not block.
//  - OK: durable on a quorum, applied and visible here.
//  - errors::IsUndetermined: appended to a log, but the outcome cannot be known here any more.
//  - anything else: the command did not and will not take effect.
using ProposalCallback = absl::AnyInvocable<void(absl::StatusOr<Applied>) &&>;

// What a proposer holds for as long as its command may still be applied here, such as latches.
class Settlement {
 public:
  // Runs on any thread, and must not block.
  virtual ~Settlement() = default;
};

struct Proposal {
  // The tenant's command, handed to StateMachine::Apply. The commands of several proposals share an
  // entry (command_frame.h).
  std::string command;
  // The command reads the state before it writes (compare-and-swap): it gets an entry of its own,
  // which ApplyContext::WriteOut and exact replay need.
  bool own_entry = false;
  // Set for a change of membership; `command` is then unused.
  std::optional<raft::ConfChange> conf_change;
  // Refused when the group is not in this term any more.
  std::optional<Term> term;
  // Refused with DeadlineExceeded when not appended by then; undetermined when appended and not
  // applied by then.
  env::Instant deadline = env::Instant::max();
  // When it came; the host fills it in.
  env::Instant came = {};
  // The tenant's own view of the command for PeerDelegate::CheckProposal.
  uint64_t epoch_version = 0;
  bool adds_data = false;
  bool uses_reserve = false;
  ProposalCallback callback;  // May be null: the result is discarded.
  // May be null. Destroyed when the proposal is settled: refused, applied and visible, lost to a
  // later term or covered by a snapshot, or when the peer is removed. Unlike `callback` it outlives
  // the deadline.
  std::unique_ptr<Settlement> settled;
};

// OK: everything that any replica had applied or acknowledged when the read began is applied here.
// Called exactly once, on the raft worker's thread; must not block.
using ReadCallback = absl::AnyInvocable<void(absl::Status) &&>;

struct ReadRequest {
  env::Instant deadline = env::Instant::max();
  uint64_t epoch_version = 0;
  ReadCallback callback;
};

// After so long, a proposal that a server made by itself is dropped, and made again if it is still
// needed.
inline constexpr env::Duration kOwnProposalTimeout = std::chrono::seconds(10);

// Proposes to groups and reads from them. Thread-safe; never blocks. The host, or a fake in tests.
class Replicator {
 public:
  virtual ~Replicator() = default;
  virtual void Propose(RegionId region_id, Proposal proposal) = 0;
  // A linearizable read: on a leader with a lease at once, else by ReadIndex; on a follower by
  // asking the leader.
  virtual void Read(RegionId region_id, ReadRequest request) = 0;
  // The group's delegate gets a tick within a second, even if the group is hibernated.
  virtual void NoteUse(RegionId /*region_id*/) {}
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_H_
