// The one way into a store. Every request for keys passes the steps below in their order, whether
// it has come as a unary call or in a batch stream, over gRPC or in the simulator.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_SERVICE_ENTRANCE_H_
#define FLOTILLA_STORE_SERVICE_ENTRANCE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/env/log_window.h"
#include "store/admission/sharing.h"
#include "store/admission/write_queue.h"
#include "store/request/method.h"

namespace flotilla::store {

class AuditGate;
class RegionIndex;
class UserGuard;

class Entrance {
 public:
  // All must outlive it.
  struct Parts {
    const KeyCodec* codec = nullptr;
    const env::Clock* clock = nullptr;
    metrics::Registry* metrics = nullptr;
    rpc::InFlight* in_flight = nullptr;
    env::BatchGates* gates = nullptr;
    Sharing* sharing = nullptr;
    Tenants* tenants = nullptr;
    WriteQueue* writes = nullptr;
    // It may be null where no caller is a user.
    const UserGuard* users = nullptr;
    std::function<kvrpcpb::HealthFeedback()> health;
    uint64_t max_entry_bytes = 0;
    // Requests that took so long are logged; 0: none.
    env::Duration slow_after = {};
    // Null: destructive requests are audited like all others, after their answer.
    AuditGate* audit = nullptr;
    // It may be null.
    const RegionIndex* regions = nullptr;
  };

  explicit Entrance(Parts parts);

  const Parts& parts() const { return parts_; }
  Methods& methods() { return methods_; }
  // Binds all methods as unary calls, and the batch stream. The entrance must outlive the calls.
  void Bind(rpc::MethodBinder& server);

  // 1. Refuses a write for which there is no room, before its request is parsed.
  absl::Status Admit(const Method& method, size_t bytes, env::Duration allowed,
                     env::Instant now) const;
  // 2. Checks the caller's grants, and finds the demand, the account and the flow. `recent` caches
  // the account of the same caller's previous request.
  absl::Status Examine(Call& call, std::shared_ptr<Account>& recent) const;
  // 3. Applies the keyspace's quota, audits a destructive request, and runs the handler. Or it
  // answers with the `refusal`.
  void Start(Responder done, const absl::Status& refusal) const;
  // 4. Screens and audits the response, on the thread that has made it.
  void OnAnswered(const Call& call) const;
  // 5. Counts the request when its answer leaves, and records it if it was slow.
  rpc::MethodMetrics::Outcome End(Call& call, const absl::Status& status, size_t answer_bytes,
                                  env::Instant now);

 private:
  void Run(Responder done) const;
  std::string DescribeSlow(Call& call, env::Instant now) const;
  void AddMetrics(metrics::Samples& samples) const;

  const Parts parts_;
  Methods methods_;
  env::SlowLog slow_;
  const metrics::Source figures_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_ENTRANCE_H_
