// Keeps batches together in a process that relays HTTP requests to stores. Without it, the first
// request that the HTTP loop reads wakes the RPC loop and travels alone, and so does its response.
// Each small message then costs the stores a round of replication.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_RELAY_GATES_H_
#define FLOTILLA_COMMON_RPC_RELAY_GATES_H_

#include "common/env/wake_gate.h"

namespace flotilla::rpc {

struct RelayGates {
  // Held while the HTTP loop handles a round of sockets. Batch clients send through it.
  env::WakeGate requests;
  // Held while a batch client runs the callbacks of a message. The HTTP loop is woken through it.
  env::WakeGate responses;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_RELAY_GATES_H_
