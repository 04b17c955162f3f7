// gRPC shuts down on its own threads, a moment after its last channel has gone. A child of fork
// that inherits it in that state waits for threads that it does not have. Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_LIBRARY_SHUTDOWN_H_
#define FLOTILLA_COMMON_RPC_LIBRARY_SHUTDOWN_H_

#include "common/env/clock.h"

namespace flotilla::rpc {

// Call it just before a user of gRPC is destroyed, which may be the last.
void ExpectLibraryShutdown();
// Returns when gRPC has shut down, or `limit` after that call. It never does shut down if the
// application uses it too.
void AwaitLibraryShutdown(env::Duration limit);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_LIBRARY_SHUTDOWN_H_
