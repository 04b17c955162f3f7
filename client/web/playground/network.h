// The playground's network: messages in flight, partitions and random faults, in virtual time.
// Without faults, each link delivers in order.
#ifndef FLOTILLA_CLIENT_WEB_PLAYGROUND_NETWORK_H_
#define FLOTILLA_CLIENT_WEB_PLAYGROUND_NETWORK_H_

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "common/env/random.h"
#include "common/raft/message.h"

namespace flotilla::playground {

inline constexpr uint64_t kMaxNodes = 7;

// In percent of the messages that are sent.
struct FaultRates {
  uint64_t drop = 0;
  uint64_t delay = 0;    // Later messages on the same link wait.
  uint64_t reorder = 0;  // Later messages on the same link overtake.
  uint64_t duplicate = 0;
};

struct Packet {
  uint64_t id = 0;
  raft::Message message;
  uint64_t arrival_ms = 0;
  bool dropped = false;  // By the drop rate: it stays visible until it would have arrived.
  // It had travelled `permille` of its way at `since_ms`; rescheduling does not make it jump.
  uint64_t since_ms = 0;
  uint64_t permille = 0;

  uint64_t PermilleAt(uint64_t now_ms) const;
};

class Network {
 public:
  // Further messages are lost. Duplicates cause responses, which are duplicated in turn.
  static constexpr size_t kMaxPackets = 200;
  // By node id. Nodes on the same side can reach each other.
  using Sides = std::array<uint64_t, kMaxNodes + 1>;

  explicit Network(uint64_t seed) : random_(seed) {}

  void Send(raft::Message message, uint64_t now_ms);
  // The next packet that has arrived by now, even if it is lost.
  std::optional<Packet> TakeArrived(uint64_t now_ms);
  // NotFound if the packet is not in flight.
  absl::StatusOr<Packet> Take(uint64_t id);
  // Adds a packet that arrives at `arrival_ms`, and gives it an id unless it has one.
  void Schedule(Packet packet, uint64_t now_ms, uint64_t arrival_ms);

  bool Loses(const Packet& packet) const;

  void set_sides(const Sides& sides) { sides_ = sides; }
  void set_rates(const FaultRates& rates) { rates_ = rates; }
  uint64_t side(PeerId node) const { return sides_[node.value()]; }
  const FaultRates& rates() const { return rates_; }
  // In order of arrival.
  const std::vector<Packet>& packets() const { return packets_; }
  uint64_t sent() const { return last_id_; }
  uint64_t overflowed() const { return overflowed_; }

 private:
  bool Draw(uint64_t percent) { return random_.Uniform(100) < percent; }

  env::Random random_;
  FaultRates rates_;
  Sides sides_{};
  // By sender and receiver: the arrival of the last message that later ones must not overtake.
  std::array<std::array<uint64_t, kMaxNodes + 1>, kMaxNodes + 1> busy_until_ms_{};
  std::vector<Packet> packets_;
  uint64_t last_id_ = 0;
  uint64_t overflowed_ = 0;
};

}  // namespace flotilla::playground

#endif  // FLOTILLA_CLIENT_WEB_PLAYGROUND_NETWORK_H_
