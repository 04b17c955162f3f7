// Transactions and their feeds behind interfaces, so that an application's tests can replace them
// (testing/mocks.h). Code that takes a TxnRunner gets `ClientTxnRunner(*client)` in production.
#ifndef FLOTILLA_CLIENT_TXN_RUNNER_H_
#define FLOTILLA_CLIENT_TXN_RUNNER_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "flotilla/client/txn_client.h"
#include "flotilla/client/watch.h"

namespace flotilla::client {

// The calls of Transaction that a body of Run needs.
class TxnOperations {
 public:
  using Value = RawClient::Value;
  using Pairs = RawClient::Pairs;

  virtual ~TxnOperations() = default;
  virtual absl::StatusOr<Value> Get(std::string_view key) = 0;
  virtual absl::StatusOr<Pairs> BatchGet(const std::vector<std::string>& keys) = 0;
  virtual absl::StatusOr<Pairs> Scan(const Range& range, const ScanOptions& options) = 0;
  virtual absl::StatusOr<Value> GetForUpdate(std::string_view key) = 0;
  virtual absl::StatusOr<TryResult> TryGetForUpdate(std::string_view key) = 0;
  virtual absl::Status Lock(const std::vector<std::string>& keys) = 0;
  virtual absl::Status Put(std::string_view key, std::string_view value) = 0;
  virtual absl::Status Insert(std::string_view key, std::string_view value) = 0;
  virtual absl::Status Delete(std::string_view key) = 0;
};

class TxnRunner {
 public:
  using Body = absl::FunctionRef<absl::Status(TxnOperations&)>;

  virtual ~TxnRunner() = default;
  // As TxnClient::Run, and as Watch.
  virtual absl::Status Run(Body body, const TxnOptions& options) = 0;
  virtual absl::Status Watch(const WatchOptions& options, const OnChanges& on_changes) = 0;
};

// Thread-safe. `client` must outlive it.
class ClientTxnRunner final : public TxnRunner {
 public:
  explicit ClientTxnRunner(TxnClient& client) : client_(&client) {}

  absl::Status Run(Body body, const TxnOptions& options) override {
    const auto attempt = [body](Transaction& txn) {
      Operations operations(txn);
      return body(operations);
    };
    return client_->Run(attempt, options);
  }
  absl::Status Watch(const WatchOptions& options, const OnChanges& on_changes) override {
    return client::Watch(*client_, options, on_changes);
  }

 private:
  class Operations final : public TxnOperations {
   public:
    explicit Operations(Transaction& txn) : txn_(txn) {}

    absl::StatusOr<Value> Get(std::string_view key) override { return txn_.Get(key); }
    absl::StatusOr<Pairs> BatchGet(const std::vector<std::string>& keys) override {
      return txn_.BatchGet(keys);
    }
    absl::StatusOr<Pairs> Scan(const Range& range, const ScanOptions& options) override {
      return txn_.Scan(range, options);
    }
    absl::StatusOr<Value> GetForUpdate(std::string_view key) override {
      return txn_.GetForUpdate(key);
    }
    absl::StatusOr<TryResult> TryGetForUpdate(std::string_view key) override {
      return txn_.TryGetForUpdate(key);
    }
    absl::Status Lock(const std::vector<std::string>& keys) override { return txn_.Lock(keys); }
    absl::Status Put(std::string_view key, std::string_view value) override {
      return txn_.Put(key, value);
    }
    absl::Status Insert(std::string_view key, std::string_view value) override {
      return txn_.Insert(key, value);
    }
    absl::Status Delete(std::string_view key) override { return txn_.Delete(key); }

   private:
    Transaction& txn_;
  };

  TxnClient* client_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_TXN_RUNNER_H_
