// A node of the playground: the host of one RawNode. Its storage is in memory, is written at once,
// survives restarts and is never compacted.
#ifndef FLOTILLA_CLIENT_WEB_PLAYGROUND_NODE_H_
#define FLOTILLA_CLIENT_WEB_PLAYGROUND_NODE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/env/random.h"
#include "common/raft/log_reader.h"
#include "common/raft/raw_node.h"

namespace flotilla::playground {

// "n3".
std::string NodeName(PeerId id);

class Node final : private raft::LogReader {
 public:
  struct Outputs {
    std::function<void(raft::Message)> send;
    // A sentence for the page's list of events, without its subject: "became leader of term 2".
    std::function<void(std::string)> narrate;
  };

  // `initial` is the configuration of the empty log, also for a node that joins later.
  Node(const raft::Config& config, raft::ConfState initial, Outputs outputs);

  // Discards all state that is not durable.
  void Restart();
  // A stopped node keeps its memory. Its owner gives it no ticks or messages.
  void set_stopped(bool stopped) { stopped_ = stopped; }

  // As in RawNode; each also handles the resulting Readys.
  void Tick();
  void Receive(const raft::Message& message);
  void Campaign();
  void TransferLeadership(PeerId target);
  absl::Status Propose(std::string_view value);
  absl::Status ProposeConfChange(const raft::ConfChange& change);

  PeerId id() const { return config_.id; }
  bool stopped() const { return stopped_; }
  const raft::RawNode& raw() const { return *raw_; }
  const std::vector<raft::Entry>& log() const { return log_; }

 private:
  raft::EntryId truncated() const override { return {}; }
  Index last_index() const override { return Index(log_.size()); }
  absl::StatusOr<Term> TermAt(Index index) const override;
  absl::StatusOr<raft::EntryList> Entries(Index low, Index high, uint64_t max_bytes) const override;
  absl::StatusOr<raft::Snapshot> SnapshotFor(PeerId to, Index min_index) override;

  void HandleReadys();
  void Persist(const raft::LogAppend& append);
  void Apply(const raft::EntryList& entries);
  void OnRoleOrTermChanged(raft::Role old_role, Term old_term);
  void NarrateResponse(const raft::Message& response);
  void DrawTimeout();

  const raft::Config config_;
  const Outputs outputs_;
  env::Random random_;
  // Durable.
  std::vector<raft::Entry> log_;
  raft::HardState hard_state_;
  raft::ConfState conf_state_;
  Index applied_;
  // Volatile.
  std::unique_ptr<raft::RawNode> raw_;
  raft::Role role_ = raft::Role::kFollower;  // As of the last Ready.
  bool stopped_ = false;
  uint64_t votes_answered_ = 0;
};

}  // namespace flotilla::playground

#endif  // FLOTILLA_CLIENT_WEB_PLAYGROUND_NODE_H_
