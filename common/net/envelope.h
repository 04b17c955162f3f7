// A Raft message with what the other store needs to deliver it.
#ifndef FLOTILLA_COMMON_NET_ENVELOPE_H_
#define FLOTILLA_COMMON_NET_ENVELOPE_H_

#include <cstdint>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/ids.h"
#include "common/raft/message.h"

namespace flotilla::net {

// The region's epoch as its sender knows it (public protocol metapb.RegionEpoch): conf_ver counts
// changes of peers, version counts splits and merges.
struct Epoch {
  uint64_t conf_ver = 0;
  uint64_t version = 0;
  bool operator==(const Epoch&) const = default;
};

// Hibernation fields of a message (common/multiraft/hibernation_keeper.h).
struct HibernationNote {
  // Identifies the sender's raft worker in this run of its process; 0: not set.
  uint64_t worker = 0;
  // On a heartbeat: the last log index at which the receiver may hibernate. On its response: the
  // index at which the sender hibernates.
  Index at;
  bool operator==(const HibernationNote&) const = default;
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
  HibernationNote hibernation;
  // On an append or its response: the sender stays hibernated.
  bool stays_hibernated = false;
  raft::Message message;
};

// A raft worker's store-level heartbeat for all hibernated groups: an envelope without a region.
inline Envelope MakePulse(StoreId from, StoreId to, uint64_t worker) {
  Envelope pulse;
  pulse.from_store = from;
  pulse.to_store = to;
  pulse.hibernation.worker = worker;
  pulse.message.body = raft::HeartbeatResponse{};  // Not looked at.
  return pulse;
}
inline bool IsPulse(const Envelope& envelope) { return envelope.region_id == RegionId(); }

// A pulse that carries a liveness.v1.Probe. Its body only selects the connection.
inline Envelope MakeProbe(StoreId from, StoreId to, Bytes probe, bool is_beside_entries = false) {
  Envelope envelope = MakePulse(from, to, /*worker=*/0);
  envelope.context = std::move(probe);
  if (is_beside_entries) envelope.message.body = raft::AppendResponse{};
  return envelope;
}
inline bool IsProbe(const Envelope& envelope) {
  return IsPulse(envelope) && !envelope.context.empty();
}

}  // namespace flotilla::net

#endif  // FLOTILLA_COMMON_NET_ENVELOPE_H_
