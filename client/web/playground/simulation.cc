#include "client/web/playground/simulation.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/status_macros.h"
#include "common/raft/describe.h"
#include "common/raft/membership.h"

namespace flotilla::playground {
namespace {

constexpr uint32_t kElectionTimeoutTicks = 40;
constexpr uint32_t kHeartbeatTicks = 15;
constexpr uint64_t kMaxAppendBytes = 256;
constexpr uint32_t kMaxInflightAppends = 8;
constexpr uint64_t kManualDelayMs = 200;
constexpr uint64_t kManualDuplicateGapMs = 20;
constexpr size_t kMaxEvents = 50;

bool Has(const std::vector<PeerId>& ids, PeerId id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

// The steps from `conf` to the given members.
std::vector<raft::ConfChangeStep> StepsTo(const raft::ConfState& conf,
                                          const std::vector<PeerId>& voters,
                                          const std::vector<PeerId>& learners) {
  using Type = raft::ConfChangeStep::Type;
  std::vector<raft::ConfChangeStep> steps;
  for (PeerId id(1); id.value() <= kMaxNodes; ++id) {
    if (Has(voters, id)) {
      if (!raft::IsVoter(conf, id)) steps.push_back({Type::kAddVoter, id});
    } else if (Has(learners, id)) {
      if (!raft::IsLearner(conf, id)) steps.push_back({Type::kAddLearner, id});
    } else if (raft::IsMember(conf, id)) {
      steps.push_back({Type::kRemove, id});
    }
  }
  return steps;
}

}  // namespace

Simulation::Simulation(const SimulationOptions& options)
    : options_(options), network_(options.seed * (kMaxNodes + 1)) {
  for (PeerId id(1); id.value() <= options.voters; ++id) AddNode(id);
}

void Simulation::AddNode(PeerId id) {
  const raft::Config config{.id = id,
                            .election_timeout_ticks = kElectionTimeoutTicks,
                            .heartbeat_ticks = kHeartbeatTicks,
                            .random_seed = options_.seed * (kMaxNodes + 1) + id.value(),
                            .pre_vote = options_.pre_vote,
                            .check_quorum = options_.check_quorum,
                            .max_append_bytes = kMaxAppendBytes,
                            .max_inflight_messages = kMaxInflightAppends,
                            // Followers visibly learn of a commit from the next heartbeat.
                            .tell_commits_at_once = false};
  raft::ConfState initial;
  for (PeerId voter(1); voter.value() <= options_.voters; ++voter) initial.voters.push_back(voter);
  Node::Outputs outputs{
      .send = [this](raft::Message message) { network_.Send(std::move(message), now_ms_); },
      .narrate = [this, id](const std::string& text) { Record(false, NodeName(id) + " " + text); }};
  nodes_.try_emplace(id, config, std::move(initial), std::move(outputs));
}

void Simulation::Record(bool by_user, std::string text) {
  if (events_.size() == kMaxEvents) events_.pop_front();
  events_.push_back({++last_event_id_, now_ms_, by_user, std::move(text)});
}

// --- Time ---------------------------------------------------------------------------------------

void Simulation::AdvanceTo(uint64_t at_ms) {
  while (now_ms_ < at_ms) AdvanceOneMs();
}

void Simulation::Step(uint64_t limit_ms) {
  while (now_ms_ < limit_ms && !AdvanceOneMs()) {
  }
}

bool Simulation::AdvanceOneMs() {
  const uint64_t before = network_.sent() + last_event_id_;
  bool arrived = false;
  ++now_ms_;
  while (const std::optional<Packet> packet = network_.TakeArrived(now_ms_)) {
    Deliver(*packet);
    arrived = true;
  }
  // Each node ticks in a millisecond of its own, so that a step shows one timeout at a time.
  const auto ticking = nodes_.find(PeerId(now_ms_ % kTickMs));
  if (ticking != nodes_.end() && !ticking->second.stopped()) ticking->second.Tick();
  return arrived || network_.sent() + last_event_id_ != before;
}

bool Simulation::Loses(const Packet& packet) const {
  return network_.Loses(packet) || nodes_.at(packet.message.to).stopped();
}

void Simulation::Deliver(const Packet& packet) {
  if (!Loses(packet)) nodes_.at(packet.message.to).Receive(packet.message);
}

// --- Nodes --------------------------------------------------------------------------------------

absl::StatusOr<Node*> Simulation::FindNode(PeerId id) {
  const auto found = nodes_.find(id);
  if (found == nodes_.end()) return absl::NotFoundError(NodeName(id) + " does not exist");
  return &found->second;
}

absl::StatusOr<Node*> Simulation::FindLeader(PeerId id) {
  ASSIGN_OR_RETURN(Node * node, FindNode(id));
  if (node->stopped()) return absl::FailedPreconditionError(NodeName(id) + " is stopped");
  if (node->raw().role() != raft::Role::kLeader) {
    return absl::FailedPreconditionError(NodeName(id) + " is not the leader");
  }
  return node;
}

absl::Status Simulation::Act(NodeAction action, PeerId id) {
  ASSIGN_OR_RETURN(Node * node, FindNode(id));
  switch (action) {
    case NodeAction::kStop:
    case NodeAction::kResume:
      node->set_stopped(action == NodeAction::kStop);
      Record(true, (node->stopped() ? "Stopped " : "Resumed ") + NodeName(id));
      break;
    case NodeAction::kRestart:
      node->Restart();
      Record(true, "Restarted " + NodeName(id) + " from its log, term and vote");
      break;
    case NodeAction::kCampaign:
      return Campaign(*node);
  }
  return absl::OkStatus();
}

absl::Status Simulation::Campaign(Node& node) {
  const std::string name = NodeName(node.id());
  if (node.stopped()) return absl::FailedPreconditionError(name + " is stopped");
  if (node.raw().role() == raft::Role::kLeader) {
    return absl::FailedPreconditionError(name + " is the leader already");
  }
  if (!raft::IsVoter(node.raw().conf_state(), node.id())) {
    return absl::FailedPreconditionError(name + " is not a voter");
  }
  Record(true, "Started an election on " + name);
  node.Campaign();
  return absl::OkStatus();
}

absl::Status Simulation::Propose(PeerId leader, std::string_view value) {
  ASSIGN_OR_RETURN(Node * node, FindLeader(leader));
  RETURN_IF_ERROR(node->Propose(value));
  Record(true, "Proposed entry " + std::to_string(node->log().size()) + " to " + NodeName(leader));
  return absl::OkStatus();
}

absl::Status Simulation::TransferLeadership(PeerId leader, PeerId target) {
  ASSIGN_OR_RETURN(Node * node, FindLeader(leader));
  if (target == leader || !raft::IsVoter(node->raw().conf_state(), target)) {
    return absl::FailedPreconditionError("leadership can move only to another voter");
  }
  Record(true, "Asked " + NodeName(leader) + " to transfer leadership to " + NodeName(target));
  node->TransferLeadership(target);
  return absl::OkStatus();
}

absl::Status Simulation::ChangeMembers(PeerId leader, const std::vector<PeerId>& voters,
                                       const std::vector<PeerId>& learners, bool stay_joint) {
  using Transition = raft::ConfChange::Transition;
  ASSIGN_OR_RETURN(Node * node, FindLeader(leader));
  if (voters.empty()) return absl::InvalidArgumentError("a group needs at least one voter");
  const raft::ConfChange change{
      .transition = stay_joint ? Transition::kExplicit : Transition::kAuto,
      .steps = StepsTo(node->raw().conf_state(), voters, learners),
      .context = {}};
  if (change.steps.empty()) return absl::InvalidArgumentError("these are the members already");
  RETURN_IF_ERROR(node->ProposeConfChange(change));
  for (const raft::ConfChangeStep& step : change.steps) AddNode(step.peer);
  Record(true, "Proposed a membership change to " + NodeName(leader));
  return absl::OkStatus();
}

absl::Status Simulation::LeaveJoint(PeerId leader) {
  ASSIGN_OR_RETURN(Node * node, FindLeader(leader));
  RETURN_IF_ERROR(node->ProposeConfChange({}));
  Record(true, "Asked " + NodeName(leader) + " to leave joint consensus");
  return absl::OkStatus();
}

// --- Network ------------------------------------------------------------------------------------

absl::Status Simulation::Act(MessageAction action, uint64_t message_id) {
  ASSIGN_OR_RETURN(Packet packet, network_.Take(message_id));
  const std::string name = std::string(raft::Kind(packet.message)) + " from " +
                           NodeName(packet.message.from) + " to " + NodeName(packet.message.to);
  switch (action) {
    case MessageAction::kDrop:
      Record(true, "Dropped " + name);
      break;
    case MessageAction::kDelay:
      Record(true, "Delayed " + name);
      network_.Schedule(packet, now_ms_, packet.arrival_ms + kManualDelayMs);
      break;
    case MessageAction::kDeliver:
      Record(true, "Moved " + name + " ahead of all other messages");
      Deliver(packet);
      break;
    case MessageAction::kDuplicate:
      Record(true, "Duplicated " + name);
      network_.Schedule(packet, now_ms_, packet.arrival_ms);
      packet.id = 0;
      network_.Schedule(packet, now_ms_, packet.arrival_ms + kManualDuplicateGapMs);
      break;
  }
  return absl::OkStatus();
}

absl::Status Simulation::Partition(const std::vector<std::vector<PeerId>>& groups) {
  Network::Sides sides{};
  std::string text;
  for (size_t i = 0; i < groups.size(); ++i) {
    text += i == 0 ? "Cut off" : ", and";
    for (PeerId id : groups[i]) {
      RETURN_IF_ERROR(FindNode(id).status());
      sides[id.value()] = i + 1;
      text += " " + NodeName(id);
    }
  }
  network_.set_sides(sides);
  Record(true, groups.empty() ? "Healed the network" : text);
  return absl::OkStatus();
}

void Simulation::SetFaultRates(const FaultRates& rates) {
  network_.set_rates(rates);
  Record(true, "Set the fault rates: drop " + std::to_string(rates.drop) + " %, delay " +
                   std::to_string(rates.delay) + " %, reorder " + std::to_string(rates.reorder) +
                   " %, duplicate " + std::to_string(rates.duplicate) + " %");
}

}  // namespace flotilla::playground
