// The TLS handshakes of this process's channels. gRPC's own threads go on with one after its client
// has stopped, and crash if OpenSSL frees its state meanwhile. Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_HANDSHAKES_H_
#define FLOTILLA_COMMON_RPC_HANDSHAKES_H_

#include <memory>

#include "common/env/clock.h"

namespace grpc {
class Channel;
}

namespace flotilla::rpc {

void NoteTlsChannel(const std::shared_ptr<grpc::Channel>& channel);
// Returns when none of these channels is connecting, or after `limit`.
void AwaitHandshakes(env::Duration limit);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_HANDSHAKES_H_
