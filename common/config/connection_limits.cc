#include "common/config/connection_limits.h"

namespace flotilla::config {

void AddConnectionLimits(OptionSet& options, ConnectionLimits& limits) {
  options.Add(&limits.max_connections,
              {"server.max-connections",
               "Maximum number of open connections; further ones are closed immediately. Lowered "
               "if the process may not open as many files.",
               "connections"},
              {16, 1'000'000});
  options.Add(&limits.max_connections_per_address,
              {"server.max-connections-per-address",
               "Maximum number of open connections per client address, so that others can still "
               "connect. 0: three quarters of server.max-connections.",
               "connections"},
              {0, 1'000'000});
  options.Add(
      &limits.forwarding,
      {"server.forwarding",
       "Forward calls to other servers of the cluster, for clients that cannot reach them."});
}

}  // namespace flotilla::config
