// Detects a TLS mismatch with a reachable server: one side uses TLS, the other does not. gRPC
// reports only that the socket was closed.
#ifndef FLOTILLA_COMMON_RPC_PROTOCOL_PROBE_H_
#define FLOTILLA_COMMON_RPC_PROTOCOL_PROBE_H_

#include <string>

#include "common/env/clock.h"

namespace flotilla::rpc {

enum class Protocol { kUnknown, kPlaintext, kTls };

// Connects to `address`, host:port. Blocks, for a few times `timeout` at most. kUnknown: no answer.
Protocol ProbeProtocol(const std::string& address, env::Duration timeout);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_PROTOCOL_PROBE_H_
