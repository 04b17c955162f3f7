// The compiled side of Connection and LeaseLock (flotilla/client/internal/connection_boundary.h).
#include "flotilla/client/internal/connection_boundary.h"

#include "client/sdk/boundary_client.h"
#include "client/sdk/lease_contender.h"
#include "client/sdk/process_label.h"
#include "client/sdk/txn/engine.h"
#include "common/pdclient/waiter.h"

namespace flotilla::client::boundary {

struct LeaseHandle {
  std::shared_ptr<Lease> lease;
  std::shared_ptr<const CallGuard> guard;
};

namespace {

template <typename T>
T* OpenKeysWith(absl::StatusOr<T*> (ClusterConnection::*open)(const std::string&), Client* client,
                const Bytes& keyspace, Done done, void* context) {
  const env::LibraryCode library;
  const absl::Status allowed = CallGuard::CheckBlockingCall(client->guard.get());
  const absl::StatusOr<T*> keys =
      allowed.ok() ? (client->guard->connection().*open)(internal::Copy(keyspace)) : allowed;
  if (!keys.ok()) Report(keys.status(), done, context);
  return keys.value_or(nullptr);
}

}  // namespace

extern "C" {

Client* flotilla_client_v1_open_raw(Client* connection, const Bytes* keyspace, Done done,
                                    void* context) {
  RawClientImpl* const raw =
      OpenKeysWith(&ClusterConnection::RawOf, connection, *keyspace, done, context);
  return raw == nullptr ? nullptr : new Client{nullptr, raw};
}

TxnEngine* flotilla_client_v1_open_transactions(Client* connection, const Bytes* keyspace,
                                                Done done, void* context) {
  return OpenKeysWith<txn::Engine>(&ClusterConnection::TransactionsOf, connection, *keyspace, done,
                                   context);
}

void flotilla_client_v1_lock(RawCore* raw, const Bytes* key, int64_t lease_s, int64_t wait_ms,
                             LockDone done, void* context) {
  const env::LibraryCode library;
  const auto reply = [raw, done, context](absl::StatusOr<std::shared_ptr<Lease>> lease) {
    const Answer answer = AnswerOf(lease.status());
    LeaseHandle* const handle =
        lease.ok() ? new LeaseHandle{*lease, CallGuard::Share(raw->guard)} : nullptr;
    const env::ApplicationCode application;
    done(context, &answer, handle, lease.ok() ? (*lease)->token() : 0);
  };
  if (raw == nullptr) return reply(absl::UnimplementedError("this RawClient has no locks"));
  if (absl::Status status = CallGuard::CheckCall(raw->guard); !status.ok()) return reply(status);
  AcquireLease(static_cast<Core*>(raw),
               {internal::Copy(*key), std::chrono::seconds(lease_s),
                std::chrono::milliseconds(wait_ms), ProcessLabel()},
               reply);
}

int64_t flotilla_client_v1_lease_left(const LeaseHandle* lease) {
  const env::LibraryCode library;
  return CallGuard::CheckCall(lease->guard.get()).ok() ? env::Millis(lease->lease->Left()) : 0;
}

void flotilla_client_v1_lease_watch(LeaseHandle* lease, LeaseEnded ended, void* context) {
  const env::LibraryCode library;
  const auto report = [ended, context](bool is_lost) {
    const env::ApplicationCode application;
    ended(context, is_lost ? 1 : 0);
  };
  if (!CallGuard::CheckCall(lease->guard.get()).ok()) return report(true);
  lease->lease->OnEnd(report);
}

void flotilla_client_v1_unlock(LeaseHandle* lease, Done done, void* context) {
  const env::LibraryCode library;
  const std::unique_ptr<LeaseHandle> handle(lease);
  const CallGuard* const guard = handle->guard.get();
  absl::Status status = CallGuard::CheckCall(guard);
  if (status.ok()) {
    pdclient::StatusWaiter released;
    handle->lease->Release(released.callback());
    if (guard != nullptr && !guard->IsOwnThread()) status = released.Wait();
  }
  Report(status, done, context);
}

}  // extern "C"

}  // namespace flotilla::client::boundary
