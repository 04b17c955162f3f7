#include "client/toolkit/region_facts.h"

#include <spdlog/fmt/fmt.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "client/toolkit/table.h"

namespace flotilla::toolkit {

absl::StatusOr<RegionChecks> LoadChecks(client::Admin& admin) {
  return ById(admin.Checks(), [](const auto& check) { return check.region_id(); });
}

absl::StatusOr<RegionFigures> LoadFigures(client::Admin& admin, const KeyRange& range) {
  return ById(admin.steering().RegionSizes(range), [](const auto& one) { return one.region_id(); });
}

const metapb::Peer* PeerOn(const pdpb::Region& region, uint64_t store) {
  for (const metapb::Peer& peer : region.region().peers()) {
    if (peer.store_id() == store) return &peer;
  }
  return nullptr;
}

bool HasPeer(const google::protobuf::RepeatedPtrField<metapb::Peer>& peers, uint64_t id) {
  return absl::c_any_of(peers, [id](const metapb::Peer& peer) { return peer.id() == id; });
}

bool IsDown(const pdpb::Region& region, uint64_t id) {
  return absl::c_any_of(region.down_peers(), [id](auto& down) { return down.peer().id() == id; });
}

std::string_view RoleName(metapb::PeerRole role) {
  switch (role) {
    case metapb::PeerRole::Voter:
      return "voter";
    case metapb::PeerRole::Learner:
      return "learner";
    case metapb::PeerRole::IncomingVoter:
      return "incoming voter";
    case metapb::PeerRole::DemotingVoter:
      return "demoting voter";
    default:
      return "unknown role";
  }
}

std::string ProgressText(const steering::v1::Operator& op) {
  const int done = static_cast<int>(op.steps_done());
  if (done >= op.steps_size()) return fmt::format("all {} done", Counted(op.steps_size(), "step"));
  return fmt::format("step {} of {}: {}", done + 1, op.steps_size(), op.steps(done));
}

Json OperatorToJson(const steering::v1::Operator& op) {
  Json json{{"id", op.id()},
            {"region", op.region_id()},
            {"name", op.desc()},
            {"kind", op.kind()},
            {"priority", op.priority()},
            {"status", client::StatusText(op.status())},
            {"steps", op.steps()},
            {"steps_done", op.steps_done()},
            {"reason", op.reason()}};
  if (!op.end_reason().empty()) json["end_reason"] = op.end_reason();
  json["began_at_ms"] = op.began_at_ms();
  if (op.ended_at_ms() > 0) json["ended_at_ms"] = op.ended_at_ms();
  return json;
}

std::string PauseText(const steering::v1::Scheduler& scheduler) {
  // Until it is resumed, whatever pause was requested as well.
  if (!scheduler.enabled()) return "off";
  const int64_t left_ms = scheduler.pause_left_ms();
  if (left_ms <= 0) return "on";
  return "paused for " + HumanSeconds((left_ms + 999) / 1000);
}

Json SchedulerToJson(const steering::v1::Scheduler& scheduler) {
  return {{"name", scheduler.name()},
          {"description", scheduler.description()},
          {"enabled", scheduler.enabled()},
          {"paused_until_ms", scheduler.paused_until_ms()},
          {"operators_made", scheduler.operators_made()},
          {"diagnosis", scheduler.diagnosis()}};
}

Json OptionToJson(const steering::v1::Option& option) {
  return {{"name", option.name()},
          {"value", option.value()},
          {"default", option.default_value()},
          {"is_set", option.is_set()},
          {"description", option.description()}};
}

Json AuditEntryToJson(const audit::v1::Entry& entry) {
  Json changes = Json::array();
  for (const audit::v1::Change& change : entry.changes()) {
    changes.push_back(
        {{"name", change.name()}, {"before", change.before()}, {"after", change.after()}});
  }
  return {{"id", entry.id()},
          {"trail", absl::AsciiStrToLower(audit::v1::Trail_Name(entry.trail()))},
          {"at_ms", entry.at_ms()},
          {"who", entry.who()},
          {"address", entry.address()},
          {"action", entry.action()},
          {"subject", entry.subject()},
          {"changes", std::move(changes)}};
}

}  // namespace flotilla::toolkit
