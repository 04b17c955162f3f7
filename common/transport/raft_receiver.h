// The server's side of the Raft transport: takes batches off the streams of other stores and hands
// their envelopes on. Bind its acceptor to "flotilla.raft.v1.RaftTransport/Exchange".
//
// Thread-safe. The handler is called on the loop of each stream.
#ifndef FLOTILLA_COMMON_TRANSPORT_RAFT_RECEIVER_H_
#define FLOTILLA_COMMON_TRANSPORT_RAFT_RECEIVER_H_

#include <string>

#include "absl/status/status.h"
#include "common/base/tunable.h"
#include "common/env/wake_gate.h"
#include "common/metrics/registry.h"
#include "common/net/transport.h"
#include "common/rpc/stream.h"

namespace flotilla::raft::v1 {
class CheckedBatch;
class EnvelopeBatch;
}  // namespace flotilla::raft::v1

namespace flotilla::rpc {

class RaftReceiver {
 public:
  // A batch for another store than `store_id`, or from another cluster (unless either side does not
  // know its cluster's id yet, 0), ends its stream with FailedPrecondition and is not delivered;
  // one that was damaged on its way ends it with DataLoss. `gate`, if any, is held while a batch is
  // delivered.
  RaftReceiver(StoreId store_id, ClusterId cluster_id, net::MessageHandler handler,
               metrics::Registry* registry, env::WakeGate* gate = nullptr);

  // For a server that started before its cluster had an id. Thread-safe.
  void SetClusterId(ClusterId id) { cluster_id_.Set(id); }

  // The receiver must outlive the server. Senders in another `zone` compress their batches.
  StreamAcceptor acceptor(std::string zone = "");

  // Delivers what is well-formed; the status says what is wrong with the batch as a whole.
  absl::Status Deliver(const raft::v1::CheckedBatch& sealed) const;

 private:
  void DeliverMessages(raft::v1::EnvelopeBatch& batch) const;

  const StoreId store_id_;
  Tunable<ClusterId> cluster_id_;
  const net::MessageHandler handler_;
  env::WakeGate* const gate_;
  metrics::Counter& received_;
  metrics::Counter& malformed_;
  metrics::Counter& damaged_;
  metrics::Counter& misdirected_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_TRANSPORT_RAFT_RECEIVER_H_
