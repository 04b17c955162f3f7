// A tool's connection to a cluster: opened when first needed, so that what needs no cluster works
// without one. Tests replace it.
#ifndef FLOTILLA_CLIENT_SDK_SESSION_H_
#define FLOTILLA_CLIENT_SDK_SESSION_H_

#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "client/sdk/admin.h"
#include "client/sdk/data_set.h"
#include "client/sdk/server_probe.h"
#include "common/env/wake_gate.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

class KeySets;
class TxnClient;

// Not thread-safe; what it returns is thread-safe, and lives as long as the session.
class Session {
 public:
  virtual ~Session() = default;
  // Call it first. `gates` must outlive the session; one without a network has no use for them.
  virtual void UseGates(env::BatchGates* /*gates*/) {}
  // Need PD alone.
  virtual absl::StatusOr<Admin*> admin() = 0;
  virtual absl::StatusOr<KeySets*> key_sets() = 0;
  // Need the keyspace too.
  virtual absl::StatusOr<RawClient*> raw() = 0;
  virtual absl::StatusOr<TxnClient*> transactions() = 0;
  virtual absl::StatusOr<DataSetClient*> data_sets() = 0;
  virtual absl::StatusOr<RegionAdmin*> regions() = 0;
  // The same for the keyspace's transactional keys.
  virtual absl::StatusOr<RegionAdmin*> txn_regions() = 0;
  // Needs nothing.
  virtual ServerProbe& probe() = 0;
};

using SessionFactory = std::function<std::unique_ptr<Session>(const ClientOptions& options)>;

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_SESSION_H_
