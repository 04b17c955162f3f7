// What a store sends another one beside a Raft message (net::Envelope::context).
#ifndef FLOTILLA_STORE_REGION_MESSAGE_CONTEXT_H_
#define FLOTILLA_STORE_REGION_MESSAGE_CONTEXT_H_

#include <cstdint>
#include <string_view>
#include <variant>

#include "absl/status/statusor.h"
#include "common/base/bytes.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/net/envelope.h"
#include "store/region/region.h"
#include "tikv/metapb.pb.h"

namespace flotilla::store {

// The range of the sender's region: a receiver without a peer creates one only when the range is
// free there.
struct RangeHint {
  KeyRange range;
};
// `removed` is no member of `region` any more; the Raft message is to be ignored.
struct RemovedNotice {
  metapb::Region region;
  PeerId removed;
};
// The sender has had no leader for long, and asks whether it is still a member. The Raft message is
// to be ignored.
struct MembershipQuestion {};
// What a replica holds at an entry, for the leader that compares (store/consistency). The Raft
// message is to be ignored.
struct HashReport {
  uint64_t check_id = 0;
  Index at;
  // False: the replica has no time for it.
  bool computed = false;
  uint64_t hash = 0;
  uint64_t keys = 0;
};

// To the leader of a region that merges into another one: the sender's replica is flushed, as of
// that version (operation/merge.h). The Raft message is to be ignored.
struct MergeReady {
  uint64_t version = 0;
};
// To the region into which `source` merges: it has irrevocably yielded. The Raft message is to be
// ignored.
struct MergeYielded {
  metapb::Region source;
};

using MessageContext = std::variant<std::monostate, RangeHint, RemovedNotice, MembershipQuestion,
                                    HashReport, MergeReady, MergeYielded>;

Bytes EncodeContext(const MessageContext& context);
// DataLoss when malformed. Empty data are std::monostate.
absl::StatusOr<MessageContext> DecodeContext(std::string_view data);

// Makes a message that is sent for its context alone. In its Raft part only the two peers matter:
// some contexts are statements of `from`, and the transport drops a message that has no sender or
// is addressed to its sender.
net::Envelope MakeWord(const PeerIdentity& from, PeerId to, StoreId to_store, net::Epoch epoch,
                       const MessageContext& context);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_MESSAGE_CONTEXT_H_
