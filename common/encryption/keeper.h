// Keeps a server's keys while it runs: rotates keys, measures the bytes of each, drops those that
// no file has, watches the source of the master key, and serves proto/flotilla/encryption.proto.
//
// Thread: its own, because it waits for the disk and the key service. The handlers and Stop are
// thread-safe.
#ifndef FLOTILLA_COMMON_ENCRYPTION_KEEPER_H_
#define FLOTILLA_COMMON_ENCRYPTION_KEEPER_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/encryption/key_audit.h"
#include "common/encryption/key_store.h"
#include "common/encryption/retirer.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/rpc/method_binder.h"
#include "flotilla/encryption.pb.h"

namespace flotilla::encryption {

class Keeper final : public env::Stage {
 public:
  static constexpr env::Duration kTick = std::chrono::seconds(1);

  // `keys` and `metrics` must outlive it. REQUIRES: KeyStore::MaybeBegin was called.
  Keeper(KeyStore* keys, const Retirer::Parts& parts, metrics::Registry* metrics);

  // A server without a master key gets no stages.
  void AddStages(env::Scheduler& scheduler);
  void Bind(rpc::MethodBinder& binder);
  // Call it before the stages run. `server` is like "store 4".
  void AuditTo(std::string server, KeyAudit::Sink sink) {
    audit_.emplace(std::move(server), keys_, clock_, std::move(sink));
  }
  // Answers the calls that wait. Call it before the scheduler's Stop.
  void Stop();

  void GetStatus(const v1::GetStatusRequest& request, v1::Status* response, rpc::Admitted call);
  void Change(const v1::ChangeRequest& request, v1::Status* response, rpc::Admitted call);

  std::string_view name() const override { return "encryption"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_tick_; }

 private:
  struct Call {
    // Nothing: it only asks for a measurement.
    std::optional<v1::ChangeRequest::Action> action;
    v1::Status* response;
    rpc::Done done;
    absl::Status outcome = {};
    audit::v1::Entry entry = {};
  };

  void Enqueue(Call call);
  v1::Status::State State() const;
  void Tick();
  void WatchSources();
  absl::Status Reload();
  // Notes whether the sources work, and schedules their next check.
  void NoteSources(const absl::Status& outcome);
  absl::Status CarryOut(v1::ChangeRequest::Action action);
  absl::Status Measure();
  absl::Status MaybeDropKeys();
  // Logs a failure when it is new, and keeps it for the status until `task` succeeds.
  void Note(const std::string& task, const absl::Status& outcome);
  void Publish();
  void AddMetrics(metrics::Samples& samples) const;

  KeyStore* const keys_;
  raftlog::LogEngine* const log_;
  const env::Clock* const clock_;
  Retirer retirer_;
  std::optional<KeyAudit> audit_;
  env::Waker* waker_ = nullptr;

  env::Instant next_tick_;
  env::Instant next_source_check_;
  // A measurement is due at the first, and allowed from the second on.
  env::Instant measurement_due_{};
  env::Instant measurement_allowed_{};
  crypt::BytesByKey bytes_;
  bool is_retiring_ = false;
  std::map<std::string, std::string> problems_;

  mutable Mutex mutex_;
  std::vector<Call> calls_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  v1::Status published_ ABSL_GUARDED_BY(mutex_);
  const metrics::Source metrics_;
};

}  // namespace flotilla::encryption

#endif  // FLOTILLA_COMMON_ENCRYPTION_KEEPER_H_
