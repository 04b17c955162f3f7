#include "client/web/playground/session.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "client/web/playground/state_json.h"
#include "common/base/json_writer.h"
#include "common/base/status_macros.h"

namespace flotilla::playground {
namespace {

constexpr size_t kMaxCommandBytes = 256;

using Fields = std::vector<std::string_view>;

Fields SplitFields(std::string_view command) {
  Fields fields;
  for (size_t colon = command.find(':'); colon != command.npos; colon = command.find(':')) {
    fields.push_back(command.substr(0, colon));
    command.remove_prefix(colon + 1);
  }
  fields.push_back(command);
  return fields;
}

absl::StatusOr<uint64_t> ParseInRange(std::string_view text, const std::string& what, uint64_t min,
                                      uint64_t max) {
  uint64_t number = 0;
  const char* end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number);
  if (error == std::errc() && rest == end && min <= number && number <= max) return number;
  return absl::InvalidArgumentError(what + " must be a number from " + std::to_string(min) +
                                    " to " + std::to_string(max) + ", not \"" + std::string(text) +
                                    "\"");
}

absl::StatusOr<PeerId> ParseNode(std::string_view text) {
  ASSIGN_OR_RETURN(const uint64_t id, ParseInRange(text, "a node", 1, kMaxNodes));
  return PeerId(id);
}

// One digit for each node.
absl::StatusOr<std::vector<PeerId>> ParseNodes(std::string_view text) {
  std::vector<PeerId> ids;
  for (size_t i = 0; i < text.size(); ++i) {
    ASSIGN_OR_RETURN(ids.emplace_back(), ParseNode(text.substr(i, 1)));
  }
  return ids;
}

absl::StatusOr<SimulationOptions> ParseStart(const Fields& fields) {
  if (fields.size() != 5) {
    return absl::InvalidArgumentError("expected start:SEED:NODES:PRE_VOTE:CHECK_QUORUM");
  }
  ASSIGN_OR_RETURN(const uint64_t seed, ParseInRange(fields[1], "the seed", 0, UINT32_MAX));
  ASSIGN_OR_RETURN(const uint64_t voters, ParseInRange(fields[2], "the node count", 1, kMaxNodes));
  ASSIGN_OR_RETURN(const uint64_t pre_vote, ParseInRange(fields[3], "pre-vote", 0, 1));
  ASSIGN_OR_RETURN(const uint64_t check_quorum, ParseInRange(fields[4], "check quorum", 0, 1));
  return SimulationOptions{seed, voters, pre_vote == 1, check_quorum == 1};
}

// --- Actions, each with the arguments after its name --------------------------------------------

template <Simulation::NodeAction action>
absl::Status OnNode(Simulation& simulation, const Fields& arguments) {
  ASSIGN_OR_RETURN(const PeerId id, ParseNode(arguments[0]));
  return simulation.Act(action, id);
}

template <Simulation::MessageAction action>
absl::Status OnMessage(Simulation& simulation, const Fields& arguments) {
  ASSIGN_OR_RETURN(const uint64_t id, ParseInRange(arguments[0], "a message", 1, UINT32_MAX));
  return simulation.Act(action, id);
}

absl::Status OnPropose(Simulation& simulation, const Fields& arguments) {
  ASSIGN_OR_RETURN(const PeerId leader, ParseNode(arguments[0]));
  if (arguments[1].empty()) return absl::InvalidArgumentError("the value must not be empty");
  return simulation.Propose(leader, arguments[1]);
}

absl::Status OnTransfer(Simulation& simulation, const Fields& arguments) {
  ASSIGN_OR_RETURN(const PeerId leader, ParseNode(arguments[0]));
  ASSIGN_OR_RETURN(const PeerId target, ParseNode(arguments[1]));
  return simulation.TransferLeadership(leader, target);
}

absl::Status OnMembers(Simulation& simulation, const Fields& arguments) {
  ASSIGN_OR_RETURN(const PeerId leader, ParseNode(arguments[0]));
  ASSIGN_OR_RETURN(const auto voters, ParseNodes(arguments[1]));
  ASSIGN_OR_RETURN(const auto learners, ParseNodes(arguments[2]));
  ASSIGN_OR_RETURN(const uint64_t stay_joint, ParseInRange(arguments[3], "stay joint", 0, 1));
  return simulation.ChangeMembers(leader, voters, learners, stay_joint == 1);
}

absl::Status OnLeave(Simulation& simulation, const Fields& arguments) {
  ASSIGN_OR_RETURN(const PeerId leader, ParseNode(arguments[0]));
  return simulation.LeaveJoint(leader);
}

// Groups are separated by '-'.
absl::Status OnPartition(Simulation& simulation, const Fields& arguments) {
  std::string text(arguments[0]);
  std::replace(text.begin(), text.end(), '-', ':');
  std::vector<std::vector<PeerId>> groups;
  for (std::string_view group : SplitFields(text)) {
    if (group.empty()) return absl::InvalidArgumentError("a group needs at least one node");
    ASSIGN_OR_RETURN(groups.emplace_back(), ParseNodes(group));
  }
  return simulation.Partition(groups);
}

absl::Status OnHeal(Simulation& simulation, const Fields& /*arguments*/) {
  return simulation.Partition({});
}

absl::Status OnRates(Simulation& simulation, const Fields& arguments) {
  FaultRates rates;
  ASSIGN_OR_RETURN(rates.drop, ParseInRange(arguments[0], "the drop rate", 0, 100));
  ASSIGN_OR_RETURN(rates.delay, ParseInRange(arguments[1], "the delay rate", 0, 100));
  ASSIGN_OR_RETURN(rates.reorder, ParseInRange(arguments[2], "the reorder rate", 0, 100));
  ASSIGN_OR_RETURN(rates.duplicate, ParseInRange(arguments[3], "the duplicate rate", 0, 100));
  simulation.SetFaultRates(rates);
  return absl::OkStatus();
}

struct Action {
  std::string_view usage;
  absl::Status (*run)(Simulation&, const Fields&);
};

constexpr Action kActions[] = {
    {"stop:NODE", OnNode<Simulation::NodeAction::kStop>},
    {"resume:NODE", OnNode<Simulation::NodeAction::kResume>},
    {"restart:NODE", OnNode<Simulation::NodeAction::kRestart>},
    {"campaign:NODE", OnNode<Simulation::NodeAction::kCampaign>},
    {"drop:MESSAGE", OnMessage<Simulation::MessageAction::kDrop>},
    {"delay:MESSAGE", OnMessage<Simulation::MessageAction::kDelay>},
    {"deliver:MESSAGE", OnMessage<Simulation::MessageAction::kDeliver>},
    {"duplicate:MESSAGE", OnMessage<Simulation::MessageAction::kDuplicate>},
    {"propose:LEADER:VALUE", OnPropose},
    {"transfer:LEADER:NODE", OnTransfer},
    {"members:LEADER:VOTERS:LEARNERS:STAY_JOINT", OnMembers},
    {"leave:LEADER", OnLeave},
    {"partition:GROUPS", OnPartition},
    {"heal", OnHeal},
    {"rates:DROP:DELAY:REORDER:DUPLICATE", OnRates},
};

absl::Status RunAction(Simulation& simulation, std::string_view name, const Fields& arguments) {
  for (const Action& action : kActions) {
    const Fields usage = SplitFields(action.usage);
    if (usage[0] != name) continue;
    if (arguments.size() + 1 == usage.size()) return action.run(simulation, arguments);
    return absl::InvalidArgumentError("expected " + std::string(action.usage));
  }
  return absl::InvalidArgumentError("unknown action \"" + std::string(name) + "\"");
}

}  // namespace

std::string Session::Execute(std::string_view command) {
  if (command == "state" && simulation_.has_value()) return StateJson(*simulation_);
  const absl::Status status = Run(command);
  JsonWriter json;
  json.BeginObject();
  if (!status.ok()) json.Key("error").String(FromAbsl(status.message()));
  return json.EndObject().text();
}

absl::Status Session::Run(std::string_view command) {
  if (command.size() > kMaxCommandBytes ||
      std::any_of(command.begin(), command.end(), [](char c) { return c < ' ' || c > '~'; })) {
    return absl::InvalidArgumentError("a command must be printable ASCII of at most " +
                                      std::to_string(kMaxCommandBytes) + " bytes");
  }
  const Fields fields = SplitFields(command);
  if (fields[0] == "start") {
    ASSIGN_OR_RETURN(const SimulationOptions options, ParseStart(fields));
    simulation_.emplace(options);
    actions_ = 0;
    return absl::OkStatus();
  }
  if (!simulation_.has_value()) return absl::FailedPreconditionError("a run begins with start");

  const bool step = fields[0] == "step" && fields.size() == 2;
  ASSIGN_OR_RETURN(const uint64_t at_ms, ParseInRange(fields[step ? 1 : 0], "the time in ms",
                                                      simulation_->now_ms(), kMaxTimeMs));
  if (step) {
    simulation_->Step(at_ms);
    return absl::OkStatus();
  }
  simulation_->AdvanceTo(at_ms);
  if (fields.size() == 1) return absl::OkStatus();
  if (actions_ == kMaxActions) {
    return absl::ResourceExhaustedError("a run has at most " + std::to_string(kMaxActions) +
                                        " actions");
  }
  RETURN_IF_ERROR(RunAction(*simulation_, fields[1], Fields(fields.begin() + 2, fields.end())));
  ++actions_;
  return absl::OkStatus();
}

}  // namespace flotilla::playground
