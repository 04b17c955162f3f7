// A Raft message with what the other store needs to deliver it.
#ifndef FLOTILLA_COMMON_NET_ENVELOPE_H_
#define FLOTILLA_COMMON_NET_ENVELOPE_H_

#include <cstdint>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/ids.h"
#include "common/raft/message.h"

namespace flotilla::net {

// The largest term, index or heartbeat round that is taken from the network. At a million a second
// a group reaches it in 146,000 years; a forged one would else bring the last of 64 bits, after
// which no election is possible.
inline constexpr uint64_t kMaxRaftNumber = uint64_t{1} << 62;

// The region's epoch as its sender knows it (public protocol metapb.RegionEpoch): conf_ver counts
// changes of peers, version counts splits and merges.
struct Epoch {
  uint64_t conf_ver = 0;
  uint64_t version = 0;
  bool operator==(const Epoch&) const = default;
};

struct Envelope {
  RegionId region_id;
  StoreId from_store;
  StoreId to_store;
  Epoch epoch;
  // The tenant's own hint, such as the range of a region that the receiver may have to create.
  Bytes context;
  // The sender's disk has no room for more data.
  bool disk_full = false;
  // On a heartbeat response: the longest lease that the sender's election timeout allows.
  uint32_t lease_ms = 0;
  // On a heartbeat: the first log index that a lagging member lacks. 0: none lags.
  Index log_needed_from;
  // On a heartbeat that offers hibernation, or a response that accepts it: the sender's epoch in
  // its session with the receiver (common/multiraft/hibernation.h). 0: it does neither.
  uint64_t session_epoch = 0;
  // If this is not 0, `context` is a frame (frame.h) that counts as so many messages. The region
  // and the body then only select the connection and the worker.
  uint32_t framed_messages = 0;
  raft::Message message;
};

// An envelope without a region, which carries a liveness.v1.Probe. Its body only selects the
// connection.
inline Envelope MakeProbe(StoreId from, StoreId to, Bytes probe, bool is_beside_entries = false) {
  Envelope envelope;
  envelope.from_store = from;
  envelope.to_store = to;
  envelope.context = std::move(probe);
  envelope.message.body = raft::HeartbeatResponse{};
  if (is_beside_entries) envelope.message.body = raft::AppendResponse{};
  return envelope;
}
inline bool IsProbe(const Envelope& envelope) { return envelope.region_id == RegionId(); }
inline bool IsFrame(const Envelope& envelope) { return envelope.framed_messages != 0; }

}  // namespace flotilla::net

#endif  // FLOTILLA_COMMON_NET_ENVELOPE_H_
