// Holds a destructive request back until PD has its entry in the audit log. The entries that arrive
// while one call to PD is in flight share the next one.
//
// Thread-safe; never blocks. The limits on requests in flight bound what waits.
#ifndef FLOTILLA_STORE_SERVICE_AUDIT_GATE_H_
#define FLOTILLA_STORE_SERVICE_AUDIT_GATE_H_

#include <memory>

#include "common/base/release.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/done.h"
#include "flotilla/audit.pb.h"
#include "store/format/cluster_version.h"
#include "store/request/local_reader.h"

namespace flotilla::store {

class AuditGate {
 public:
  // All must outlive the gate.
  struct Parts {
    pdclient::PdClient* pd = nullptr;
    const LocalReader* reader = nullptr;
    const ClusterVersion* cluster_version = nullptr;
    const env::Clock* clock = nullptr;
  };
  explicit AuditGate(const Parts& parts);
  ~AuditGate() { Stop(); }

  // The previous release's PD takes entries only with the reports of usage.
  bool is_available() const { return parts_.cluster_version->Get() >= kNewestClusterVersion; }
  // Calls `done` on any thread. After an error the request must not run. `region` is null for a
  // request to the whole store; one that its region would refuse gets that error, and no entry.
  void Record(const kvrpcpb::Context* region, audit::v1::Entry entry, rpc::Done done);
  // Waiting and later requests fail.
  void Stop();

 private:
  struct Queue;

  const Parts parts_;
  // PD's answer may outlive the gate.
  const std::shared_ptr<Queue> queue_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_AUDIT_GATE_H_
