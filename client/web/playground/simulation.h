// A Raft group in virtual time. Its state depends only on its options and on the actions and their
// times, not on how the caller divides the time between them.
#ifndef FLOTILLA_CLIENT_WEB_PLAYGROUND_SIMULATION_H_
#define FLOTILLA_CLIENT_WEB_PLAYGROUND_SIMULATION_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/web/playground/network.h"
#include "client/web/playground/node.h"

namespace flotilla::playground {

inline constexpr uint64_t kTickMs = 10;

struct SimulationOptions {
  uint64_t seed = 0;
  uint64_t voters = 3;  // 1 to kMaxNodes.
  bool pre_vote = true;
  bool check_quorum = true;
};

struct Event {
  uint64_t id = 0;
  uint64_t at_ms = 0;
  bool by_user = false;
  std::string text;
};

class Simulation {
 public:
  enum class NodeAction : uint8_t { kStop, kResume, kRestart, kCampaign };
  enum class MessageAction : uint8_t { kDrop, kDelay, kDeliver, kDuplicate };

  explicit Simulation(const SimulationOptions& options);
  Simulation(const Simulation&) = delete;
  Simulation& operator=(const Simulation&) = delete;

  void AdvanceTo(uint64_t at_ms);
  // Advances until a message is sent or arrives or an event occurs, at most to `limit_ms`.
  void Step(uint64_t limit_ms);

  // Actions. One that fails changes nothing.
  absl::Status Act(NodeAction action, PeerId id);
  absl::Status Act(MessageAction action, uint64_t message_id);
  absl::Status Propose(PeerId leader, std::string_view value);
  absl::Status TransferLeadership(PeerId leader, PeerId target);
  // Starts the nodes that do not exist yet. With `stay_joint` the group remains in joint consensus
  // until LeaveJoint.
  absl::Status ChangeMembers(PeerId leader, const std::vector<PeerId>& voters,
                             const std::vector<PeerId>& learners, bool stay_joint);
  absl::Status LeaveJoint(PeerId leader);
  // Separates each group from all other nodes. No groups: heals the network.
  absl::Status Partition(const std::vector<std::vector<PeerId>>& groups);
  void SetFaultRates(const FaultRates& rates);

  uint64_t now_ms() const { return now_ms_; }
  const std::map<PeerId, Node>& nodes() const { return nodes_; }
  const Network& network() const { return network_; }
  // The most recent ones.
  const std::deque<Event>& events() const { return events_; }
  bool Loses(const Packet& packet) const;

 private:
  // Returns whether anything visible happened.
  bool AdvanceOneMs();
  void Deliver(const Packet& packet);
  void AddNode(PeerId id);
  absl::StatusOr<Node*> FindNode(PeerId id);
  absl::StatusOr<Node*> FindLeader(PeerId id);
  absl::Status Campaign(Node& node);
  void Record(bool by_user, std::string text);

  const SimulationOptions options_;
  Network network_;
  std::map<PeerId, Node> nodes_;
  std::deque<Event> events_;
  uint64_t now_ms_ = 0;
  uint64_t last_event_id_ = 0;
};

}  // namespace flotilla::playground

#endif  // FLOTILLA_CLIENT_WEB_PLAYGROUND_SIMULATION_H_
