// What an application's handle of the client points to (flotilla/client/internal/boundary.h).
#ifndef FLOTILLA_CLIENT_SDK_BOUNDARY_CLIENT_H_
#define FLOTILLA_CLIENT_SDK_BOUNDARY_CLIENT_H_

#include <memory>

#include "client/sdk/cluster_connection.h"
#include "flotilla/client/internal/boundary.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client::boundary {

struct Client {
  // Null in tests, which have a client without one.
  std::unique_ptr<ClusterConnection> connection;
  RawClient* raw;
};

}  // namespace flotilla::client::boundary

#endif  // FLOTILLA_CLIENT_SDK_BOUNDARY_CLIENT_H_
