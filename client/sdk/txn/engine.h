// The transactional part of a client, assembled from parts so that it also runs in virtual time: it
// has no thread, and only Drain and the destructor can block. Thread-safe.
//
//   txn::Engine engine({&clock, &executor, &pd, &connector, &metrics, &registry},
//                      KeyCodec::TxnV2(keyspace), options, random);
//   engine.client().RunAsync(...);
//
// To close it without blocking: destroy its transactions, call core().StartClosing(), shut the
// connector down, and run the executor and the PD client until core().in_flight() is 0.
#ifndef FLOTILLA_CLIENT_SDK_TXN_ENGINE_H_
#define FLOTILLA_CLIENT_SDK_TXN_ENGINE_H_

#include <atomic>
#include <memory>
#include <string>

#include "client/sdk/core.h"
#include "client/sdk/txn/keeper.h"
#include "client/sdk/txn/services.h"
#include "client/sdk/txn/session.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::client::boundary {

// The base of txn::Engine, by which applications refer to it.
struct TxnEngine : GuardedKeys {};

struct TxnHandle {
  std::shared_ptr<txn::Session> session;
  std::shared_ptr<const CallGuard> guard = nullptr;
};

}  // namespace flotilla::client::boundary

namespace flotilla::client::txn {

class Engine : public boundary::TxnEngine {
 public:
  // They must outlive the engine, and may be shared with a raw client.
  struct Parts {
    const env::Clock* clock;
    Executor* executor;
    pdclient::PdClient* pd;  // Has reached PD already.
    StoreConnector* connector;
    ClientMetrics* metrics;
    metrics::Registry* registry;
    // The suffix of the GC barrier's id, so that operators can find the process that holds it.
    std::string process = "";
  };
  using SessionRef = std::shared_ptr<Session>;

  // `codec` is KeyCodec::TxnV1 or TxnV2.
  Engine(const Parts& parts, KeyCodec codec, const ClientOptions& options,
         const env::Random& random);
  // Waits for the operations in flight.
  ~Engine() { core_.Close(); }
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  TxnClient& client() { return client_; }
  Core& core() { return core_; }
  Services& services() { return services_; }
  Keeper& keeper() { return *keeper_; }
  // Before closing: deletes the GC barrier, and waits up to `timeout` for that and for the locks of
  // finished transactions to be released.
  void Drain(env::Duration timeout);

  void Begin(const TxnOptions& options, Callback<SessionRef> callback);
  // Begins the attempt after `failed`, following a backoff. Fails with Aborted if none is allowed.
  void Retry(Session& failed, Callback<SessionRef> callback);
  void OpenSnapshot(const SnapshotOptions& options, Callback<SessionRef> callback);
  std::string MetricsText() const { return registry_->ToText(); }

 private:
  void BeginAttempt(const TxnOptions& options, Attempt attempt, Callback<SessionRef> callback);
  // Passes the snapshot on, unless its keyspace's name belonged to another keyspace at that time.
  // `protects`: garbage collection is held back first.
  void AdmitPast(SessionRef snapshot, Timestamp timestamp, bool protects,
                 Callback<SessionRef> callback);

  const metrics::Registry* const registry_;
  RegionCache cache_;
  BackoffJitter jitter_;
  Locator locator_;
  Core core_;
  Services services_;
  const std::shared_ptr<Keeper> keeper_;
  // As in Succession; negative: PD has not been asked. Its answer may outlive the engine.
  const std::shared_ptr<std::atomic<int64_t>> named_since_ms_ =
      std::make_shared<std::atomic<int64_t>>(-1);
  TxnClient client_;
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_ENGINE_H_
