// The client's main assembly: threads, connections, PD client, caches, in the order of their lives.
#ifndef FLOTILLA_CLIENT_SDK_CLUSTER_CONNECTION_H_
#define FLOTILLA_CLIENT_SDK_CLUSTER_CONNECTION_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/sdk/admin.h"
#include "client/sdk/checked_pd_client.h"
#include "client/sdk/raw_client_impl.h"
#include "client/sdk/rpc_threads.h"
#include "client/sdk/server_probe.h"
#include "common/env/clock.h"
#include "common/env/random.h"
#include "common/env/wake_gate.h"
#include "common/metrics/registry.h"
#include "common/rpc/channel.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/tls/identity.h"

namespace flotilla::client {

class KeySets;
class TxnClient;
namespace txn {
class Engine;
}  // namespace txn

tls::Files IdentityFilesOf(const ClientOptions& options);

// Thread-safe but for opening and destruction.
class ClusterConnection {
 public:
  // Starts the first thread; connects to no server yet. `gates` and `guard` may be null, and must
  // outlive it.
  explicit ClusterConnection(const ClientOptions& options, env::BatchGates* gates = nullptr,
                             const CallGuard* guard = nullptr);
  ~ClusterConnection();
  ClusterConnection(const ClusterConnection&) = delete;
  ClusterConnection& operator=(const ClusterConnection&) = delete;

  // Ends operations under way, and waits for their callbacks. Idempotent.
  void Stop();
  bool IsOwnThread() const;

  // Reaches PD. Unavailable, naming the addresses, when no member answers within
  // options.connect_timeout; InvalidArgument and the like when the files of options.tls are
  // invalid; FailedPrecondition when the cluster's version is too old.
  absl::Status ReachPd();
  // Reaches PD and learns the keyspace; then raw() and regions() may be used. NotFound when there
  // is no such keyspace. Idempotent.
  absl::Status OpenKeyspace();
  // The same for transactions(). FailedPrecondition: the keyspace is partitioned by hash.
  absl::Status OpenTransactions();

  // These open any keyspace, and are thread-safe. Each call asks PD. REQUIRES: ReachPd was OK.
  absl::StatusOr<RawClientImpl*> RawOf(const std::string& keyspace);
  absl::StatusOr<txn::Engine*> TransactionsOf(const std::string& keyspace);
  // Blocks for so long.
  void Pause(env::Duration time);
  std::string MetricsText();

  const ClientOptions& options() const { return options_; }
  const env::Clock& clock() const { return clock_; }
  Admin& admin() { return admin_; }
  ServerProbe& probe() { return *probe_; }
  // For all keyspaces. REQUIRES: ReachPd was OK.
  KeySets& key_sets();
  // REQUIRES: OpenKeyspace was OK.
  RawClientImpl& raw();
  RegionAdmin& regions();
  // REQUIRES: OpenTransactions was OK.
  TxnClient& transactions();
  txn::Engine& txn_engine();
  RegionAdmin& txn_regions();

 private:
  struct Shared;
  struct DataPath;

  Shared& shared();
  absl::StatusOr<KeyCodec> LearnCodec(const std::string& keyspace);
  absl::StatusOr<DataPath*> OpenPath(const std::string& keyspace);
  absl::StatusOr<txn::Engine*> TransactionsOf(DataPath& path);
  std::vector<DataPath*> paths();
  // Asks PD for its members; retries while attempts fail slowly, as with a distant server.
  absl::StatusOr<pdpb::GetMembersResponse> AskPd();
  // A possible cause of `failure`: PD answers, but only one side uses TLS.
  absl::Status Explain(const absl::Status& failure) const;

  // Not OK if options.pd_addresses is invalid.
  absl::Status address_status_;
  const ClientOptions options_;
  env::BatchGates* const gates_;
  const CallGuard* const guard_;
  const env::SystemClock clock_;
  env::Random random_;
  metrics::Registry registry_;
  rpc::GrpcEventLoop loop_;
  // Null: `loop_` is the only one.
  const std::unique_ptr<RpcThreads> threads_;
  // Null: the cluster has no TLS.
  const std::shared_ptr<const tls::Identity> identity_;
  rpc::ChannelPool pool_;
  rpc::ChannelPool pd_pool_;
  CheckedPdClient pd_;
  Admin admin_;
  const std::unique_ptr<ServerProbe> probe_;
  std::unique_ptr<Shared> shared_;
  Mutex mutex_;
  std::map<KeyspaceId, std::unique_ptr<DataPath>> paths_ ABSL_GUARDED_BY(mutex_);
  // That of the options' keyspace.
  DataPath* data_path_ = nullptr;
  bool is_stopped_ = false;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_CLUSTER_CONNECTION_H_
