#include "client/web/playground/state_json.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "common/base/json_writer.h"
#include "common/raft/describe.h"

namespace flotilla::playground {
namespace {

constexpr size_t kShownEntries = 60;

void WriteIds(JsonWriter& json, std::string_view key, const std::vector<PeerId>& ids) {
  json.Key(key).BeginArray();
  for (PeerId id : ids) json.Number(id.value());
  json.EndArray();
}

void WriteEntry(JsonWriter& json, const raft::Entry& entry) {
  json.BeginObject().Key("index").Number(entry.index.value());
  json.Key("term").Number(entry.term.value());
  if (entry.type == raft::EntryType::kConfChange) {
    json.Key("change").String(raft::Describe(*raft::DecodeConfChange(entry.data.view())));
  } else {
    json.Key("value").String(entry.data.view());
  }
  json.EndObject();
}

void WriteNode(JsonWriter& json, const Node& node, uint64_t side) {
  const raft::NodeStatus status = node.raw().Status();
  json.BeginObject().Key("id").Number(node.id().value());
  json.Key("stopped").Bool(node.stopped()).Key("side").Number(side);
  json.Key("role").String(raft::Name(status.soft_state.role));
  json.Key("leader").Number(status.soft_state.leader.value());
  json.Key("term").Number(status.hard_state.term.value());
  json.Key("vote").Number(status.hard_state.vote.value());
  json.Key("commit").Number(status.hard_state.commit.value());
  json.Key("last").Number(status.last_index.value());
  json.Key("elapsed_ms").Number(status.election_timer.elapsed_ticks * kTickMs);
  json.Key("timeout_ms").Number(status.election_timer.timeout_ticks * kTickMs);
  WriteIds(json, "voters", status.conf_state.voters);
  WriteIds(json, "outgoing", status.conf_state.voters_outgoing);
  WriteIds(json, "learners", status.conf_state.learners);
  json.Key("progress").BeginArray();
  for (const auto& [peer, progress] : status.progress) {
    json.BeginObject().Key("id").Number(peer.value());
    json.Key("match").Number(progress.match.value()).Key("next").Number(progress.next.value());
    json.Key("state").String(raft::Name(progress.state)).EndObject();
  }
  json.EndArray().Key("log").BeginArray();
  const std::vector<raft::Entry>& log = node.log();
  for (size_t i = log.size() - std::min(log.size(), kShownEntries); i < log.size(); ++i) {
    WriteEntry(json, log[i]);
  }
  json.EndArray().EndObject();
}

void WritePacket(JsonWriter& json, const Packet& packet, const Simulation& simulation) {
  const raft::Message& message = packet.message;
  const auto* append = std::get_if<raft::AppendRequest>(&message.body);
  const auto* vote = std::get_if<raft::VoteResponse>(&message.body);
  json.BeginObject().Key("id").Number(packet.id).Key("kind").String(raft::Kind(message));
  json.Key("from").Number(message.from.value()).Key("to").Number(message.to.value());
  json.Key("text").String(raft::Describe(message));
  json.Key("entries").Number(append != nullptr ? append->entries.size() : 0);
  json.Key("refusal").Bool((vote != nullptr && vote->rejected) ||
                           std::holds_alternative<raft::AppendRejection>(message.body));
  json.Key("lost").Bool(simulation.Loses(packet)).Key("arrival_ms").Number(packet.arrival_ms);
  json.Key("permille").Number(packet.PermilleAt(simulation.now_ms())).EndObject();
}

}  // namespace

std::string StateJson(const Simulation& simulation) {
  const Network& network = simulation.network();
  const FaultRates& rates = network.rates();
  JsonWriter json;
  json.BeginObject().Key("now_ms").Number(simulation.now_ms());
  json.Key("overflowed").Number(network.overflowed());
  json.Key("rates").BeginArray().Number(rates.drop).Number(rates.delay).Number(rates.reorder);
  json.Number(rates.duplicate).EndArray().Key("nodes").BeginArray();
  for (const auto& [id, node] : simulation.nodes()) WriteNode(json, node, network.side(id));
  json.EndArray().Key("messages").BeginArray();
  for (const Packet& packet : network.packets()) WritePacket(json, packet, simulation);
  json.EndArray().Key("events").BeginArray();
  for (const Event& event : simulation.events()) {
    json.BeginObject().Key("id").Number(event.id).Key("at_ms").Number(event.at_ms);
    json.Key("by_user").Bool(event.by_user).Key("text").String(event.text).EndObject();
  }
  return json.EndArray().EndObject().text();
}

}  // namespace flotilla::playground
