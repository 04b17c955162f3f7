#include "client/web/playground/network.h"

#include <algorithm>
#include <string>
#include <utility>

namespace flotilla::playground {
namespace {

constexpr uint64_t kMinLatencyMs = 40;
constexpr uint64_t kMaxLatencyMs = 50;
constexpr uint64_t kMinFaultDelayMs = 50;
constexpr uint64_t kMaxFaultDelayMs = 300;
constexpr uint64_t kMinDuplicateGapMs = 10;
constexpr uint64_t kMaxDuplicateGapMs = 40;

}  // namespace

uint64_t Packet::PermilleAt(uint64_t now_ms) const {
  return permille + (1000 - permille) * (now_ms - since_ms) / (arrival_ms - since_ms);
}

void Network::Send(raft::Message message, uint64_t now_ms) {
  uint64_t& busy_until_ms = busy_until_ms_[message.from.value()][message.to.value()];
  uint64_t arrival_ms = now_ms + random_.Between(kMinLatencyMs, kMaxLatencyMs);
  if (Draw(rates_.delay)) arrival_ms += random_.Between(kMinFaultDelayMs, kMaxFaultDelayMs);
  arrival_ms = std::max(arrival_ms, busy_until_ms);
  busy_until_ms = arrival_ms;
  if (Draw(rates_.reorder)) arrival_ms += random_.Between(kMinFaultDelayMs, kMaxFaultDelayMs);

  Packet packet{.message = std::move(message), .dropped = Draw(rates_.drop)};
  Schedule(packet, now_ms, arrival_ms);
  if (Draw(rates_.duplicate)) {
    Schedule(std::move(packet), now_ms,
             arrival_ms + random_.Between(kMinDuplicateGapMs, kMaxDuplicateGapMs));
  }
}

void Network::Schedule(Packet packet, uint64_t now_ms, uint64_t arrival_ms) {
  if (packets_.size() >= kMaxPackets) {
    ++overflowed_;
    return;
  }
  if (packet.arrival_ms != 0) packet.permille = packet.PermilleAt(now_ms);
  if (packet.id == 0) packet.id = ++last_id_;
  packet.since_ms = now_ms;
  packet.arrival_ms = arrival_ms;
  const auto later = std::partition_point(packets_.begin(), packets_.end(), [&](const Packet& p) {
    return p.arrival_ms <= arrival_ms;
  });
  packets_.insert(later, std::move(packet));
}

std::optional<Packet> Network::TakeArrived(uint64_t now_ms) {
  if (packets_.empty() || packets_.front().arrival_ms > now_ms) return std::nullopt;
  return *Take(packets_.front().id);
}

absl::StatusOr<Packet> Network::Take(uint64_t id) {
  const auto found =
      std::find_if(packets_.begin(), packets_.end(), [id](const Packet& p) { return p.id == id; });
  if (found == packets_.end()) {
    return absl::NotFoundError("message " + std::to_string(id) + " is not in flight");
  }
  Packet packet = std::move(*found);
  packets_.erase(found);
  return packet;
}

bool Network::Loses(const Packet& packet) const {
  return packet.dropped || side(packet.message.from) != side(packet.message.to);
}

}  // namespace flotilla::playground
