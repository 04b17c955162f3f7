// One connection for raw keys, transactions, any keyspaces and administration. They share threads,
// the connections to the servers, and one set of metrics.
//
//   auto connection = flotilla::client::Connection::Open("flotilla://pd-1,pd-2/orders?timeout=5s");
//   if (!connection.ok()) ...
//   absl::StatusOr<RawClient*> orders = (*connection)->Raw();
//   absl::StatusOr<TxnClient*> accounts = (*connection)->Transactions("accounts");
#ifndef FLOTILLA_CLIENT_CONNECTION_H_
#define FLOTILLA_CLIENT_CONNECTION_H_

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "flotilla/client/admin_client.h"
#include "flotilla/client/internal/connection_boundary.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_client.h"
#include "flotilla/client/uri.h"

namespace flotilla::client {

// The texts are valid only during the call of the hook.
struct OperationInfo {
  // Such as "get", "batch_put" or "txn.commit".
  std::string_view name;
  std::string_view keyspace;
  // The first key, or the start of the range.
  std::string_view key;
  size_t key_count = 0;
  // That of the transaction or snapshot; otherwise zero.
  Timestamp start_ts = 0;
};

// It is called on the thread that begins an operation on keys, so it can take the trace's context
// from there. What it returns may be empty. Otherwise it is called once with the outcome, after all
// retries and before the operation's own callback. Neither may block.
using OperationEnd = absl::AnyInvocable<void(const absl::Status&) &&>;
using OperationHook = std::function<OperationEnd(const OperationInfo&)>;

// Thread-safe. Its calls block. They and those of admin() wait for PD for up to `connect_timeout`.
class Connection {
 public:
  // Unavailable: no PD member answers within options.connect_timeout.
  static absl::StatusOr<std::unique_ptr<Connection>> Open(const ClientOptions& options,
                                                          OperationHook hook = {}) {
    std::unique_ptr<Connection> connection(new Connection(options.keyspace, std::move(hook)));
    boundary::Hook calls;
    if (connection->hook_) calls = {&connection->hook_, &BeginSpan, &EndSpan};
    const absl::StatusOr<boundary::Client*> client = internal::OpenConnection(options, &calls);
    if (!client.ok()) return client.status();
    connection->client_ = *client;
    return connection;
  }
  // The variables FLOTILLA_PD and their like give what the URI leaves out (uri.h). So without one
  // it connects as the `flotilla` command does.
  static absl::StatusOr<std::unique_ptr<Connection>> Open(std::string_view uri = "flotilla:",
                                                          OperationHook hook = {}) {
    const absl::StatusOr<ClientOptions> options = ParseUri(uri, OptionsFromEnvironment());
    if (!options.ok()) return options.status();
    return Open(*options, std::move(hook));
  }

  // As the destructors of RawClient and TxnClient.
  ~Connection() {
    if (client_ != nullptr) boundary::flotilla_client_v1_close(client_);
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Without a name, they open the keyspace of the options. Each call asks PD, so keep the result,
  // which lives as long as the connection. NotFound: there is no such keyspace.
  // InvalidArgument: the name is empty.
  absl::StatusOr<RawClient*> Raw() { return Raw(keyspace_); }
  absl::StatusOr<RawClient*> Raw(const std::string& keyspace) {
    absl::Status failure;
    const boundary::Bytes name = internal::View(keyspace);
    boundary::Client* const keys =
        boundary::flotilla_client_v1_open_raw(client_, &name, internal::KeepStatus, &failure);
    if (keys == nullptr) return failure;
    std::unique_ptr<RawClient> raw = std::make_unique<internal::BoundClient>(keys);
    const std::lock_guard lock(mutex_);
    return raw_.try_emplace(raw->core(), std::move(raw)).first->second.get();
  }
  // FailedPrecondition: the keyspace is partitioned by hash.
  absl::StatusOr<TxnClient*> Transactions() { return Transactions(keyspace_); }
  absl::StatusOr<TxnClient*> Transactions(const std::string& keyspace) {
    absl::Status failure;
    const boundary::Bytes name = internal::View(keyspace);
    boundary::TxnEngine* const engine = boundary::flotilla_client_v1_open_transactions(
        client_, &name, internal::KeepStatus, &failure);
    if (engine == nullptr) return failure;
    const std::lock_guard lock(mutex_);
    return &transactions_.try_emplace(engine, engine).first->second;
  }
  AdminClient admin() const { return AdminClient(client_, keyspace_); }

  // The metrics of all its clients, in Prometheus' text format.
  std::string MetricsText() const { return internal::MetricsOf(client_); }

 private:
  Connection(std::string keyspace, OperationHook hook)
      : keyspace_(std::move(keyspace)), hook_(std::move(hook)) {}

  static void* BeginSpan(void* hook, const boundary::OperationStart* start) {
    const auto text = [](boundary::Bytes bytes) {
      return std::string_view(bytes.data, bytes.size);
    };
    OperationEnd end =
        (*static_cast<OperationHook*>(hook))({text(start->name), text(start->keyspace),
                                              text(start->key), start->key_count, start->start_ts});
    return end ? new OperationEnd(std::move(end)) : nullptr;
  }
  static void EndSpan(void* span, const boundary::Answer* answer) {
    const std::unique_ptr<OperationEnd> end(static_cast<OperationEnd*>(span));
    if (end != nullptr) std::move (*end)(internal::StatusOf(*answer));
  }

  const std::string keyspace_;
  OperationHook hook_;
  boundary::Client* client_ = nullptr;
  std::mutex mutex_;
  std::map<boundary::RawCore*, std::unique_ptr<RawClient>> raw_;
  std::map<boundary::TxnEngine*, TxnClient> transactions_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CONNECTION_H_
