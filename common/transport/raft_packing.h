// A compact form of the four messages that replicate entries and keep leaders: a row of numbers for
// each (raft.v1.PackedMessages), instead of up to six nested messages. With thousands of regions
// nearly every write is an entry of its own, and costs four messages.
//
// Stateless.
#ifndef FLOTILLA_COMMON_TRANSPORT_RAFT_PACKING_H_
#define FLOTILLA_COMMON_TRANSPORT_RAFT_PACKING_H_

#include <cstddef>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "common/net/envelope.h"

namespace flotilla::raft::v1 {
class PackedMessages;
}  // namespace flotilla::raft::v1

namespace flotilla::rpc {

// Makes room for so many messages, whose entries take about `bytes`.
void ReserveForPacking(size_t messages, size_t bytes, raft::v1::PackedMessages* out);

// False, and `out` unchanged, if the envelope holds anything that the form has no place for.
[[nodiscard]] bool TryPack(const net::Envelope& envelope, raft::v1::PackedMessages* out);

// Passes the messages to `take` in order, each checked like one from DecodeEnvelope. The first one
// that is malformed ends it with InvalidArgument.
absl::Status Unpack(const raft::v1::PackedMessages& in, StoreId from, StoreId to,
                    absl::FunctionRef<void(net::Envelope&&)> take);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_TRANSPORT_RAFT_PACKING_H_
