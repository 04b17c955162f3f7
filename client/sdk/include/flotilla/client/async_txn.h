// Transactions for C++20 coroutines.
//
//   Task<absl::Status> Move(AsyncTransaction txn) {
//     const auto value = co_await txn.GetForUpdate("from");
//     if (!value.ok()) co_return value.status();
//     co_return txn->Put("to", value->value_or(""));
//   }
//   const auto committed = co_await AsyncTxnClient(*client).Run(Move, options, stop_token);
//
// async_call.h says on which thread a coroutine resumes. After a stop request, calls end with
// Cancelled and the transaction is rolled back, unless its commit has begun: that is Undetermined.
// If it was waiting for a lock, its other locks stay for up to a second.
#ifndef FLOTILLA_CLIENT_ASYNC_TXN_H_
#define FLOTILLA_CLIENT_ASYNC_TXN_H_

#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/client/async_client.h"
#include "flotilla/client/task.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::client {

// A copyable view of a Transaction, which must outlive it. `->` reaches the writes, which never
// wait.
class AsyncTransaction {
 public:
  using Value = RawClient::Value;
  using Pairs = RawClient::Pairs;
  template <typename T>
  using Result = AsyncCall<absl::StatusOr<T>>;

  explicit AsyncTransaction(Transaction& txn, CoroutineExecutor executor = {},
                            std::stop_token stop = {})
      : txn_(&txn), executor_(std::move(executor)), stop_(std::move(stop)) {}

  Transaction* operator->() const { return txn_; }

  Result<Value> Get(std::string key, CallOptions options = {}) const {
    return Call<absl::StatusOr<Value>>(&Transaction::GetAsync, std::move(key), options);
  }
  Result<Pairs> BatchGet(std::vector<std::string> keys, CallOptions options = {}) const {
    return Call<absl::StatusOr<Pairs>>(&Transaction::BatchGetAsync, std::move(keys), options);
  }
  Result<Pairs> Scan(RangeArgument range, ScanOptions options = {}) const {
    return Call<absl::StatusOr<Pairs>>(&Transaction::ScanAsync, std::move(range).Take(), options);
  }
  Result<Value> GetForUpdate(std::string key, CallOptions options = {}) const {
    return Call<absl::StatusOr<Value>>(&Transaction::GetForUpdateAsync, std::move(key), options);
  }
  Result<TryResult> TryGetForUpdate(std::string key, CallOptions options = {}) const {
    return Call<absl::StatusOr<TryResult>>(&Transaction::TryGetForUpdateAsync, std::move(key),
                                           options);
  }
  Result<Pairs> BatchGetForUpdate(std::vector<std::string> keys, CallOptions options = {}) const {
    return Call<absl::StatusOr<Pairs>>(&Transaction::BatchGetForUpdateAsync, std::move(keys),
                                       options);
  }
  AsyncCall<absl::Status> Lock(std::vector<std::string> keys, CallOptions options = {}) const {
    return Call<absl::Status>(&Transaction::LockAsync, std::move(keys), options);
  }
  Result<CommitResult> Commit(CallOptions options = {}) const {
    return Call<absl::StatusOr<CommitResult>, CallKind::kWrite>(&Transaction::CommitAsync, options);
  }
  AsyncCall<absl::Status> Rollback(CallOptions options = {}) const {
    return Call<absl::Status>(&Transaction::RollbackAsync, options);
  }
  // For Run.
  Result<Transaction> Retry() const {
    return Call<absl::StatusOr<Transaction>>(&Transaction::RetryAsync);
  }

 private:
  template <typename T, CallKind kKind = CallKind::kRead, typename Method, typename... Arguments>
  AsyncCall<T> Call(Method method, Arguments... arguments) const {
    auto start = [txn = txn_, method, ... arguments = std::move(arguments)](auto done) {
      (txn->*method)(arguments..., std::move(done));
    };
    return AsyncCall<T>(kKind, std::move(start), executor_).StopWith(stop_);
  }

  Transaction* txn_;
  CoroutineExecutor executor_;
  std::stop_token stop_;
};

// Thread-safe. Nothing is sent before a call is awaited or its future taken.
class AsyncTxnClient {
 public:
  // `client` must outlive all calls. `executor` resumes coroutines; without it the client's threads
  // do.
  explicit AsyncTxnClient(TxnClient& client, CoroutineExecutor executor = {})
      : client_(&client), executor_(std::move(executor)) {}

  AsyncCall<absl::StatusOr<Transaction>> Begin(TxnOptions options = {}) const {
    return {
        CallKind::kRead,
        [client = client_, options](auto done) { client->BeginAsync(options, std::move(done)); },
        executor_};
  }

#ifdef __cpp_impl_coroutine
  // TxnClient::Run for a body that takes an AsyncTransaction, and whose result is awaited as an
  // absl::Status. The task keeps the body, so that may be a lambda with captures. GCC 12 needs a
  // name for such a lambda, because it destroys one inside a co_await expression twice.
  template <typename Body>
  Task<absl::StatusOr<CommitResult>> Run(Body body, TxnOptions options = {},
                                         std::stop_token stop = {}) const {
    return RunOn(*this, std::move(body), options, std::move(stop));
  }
#endif

 private:
#ifdef __cpp_impl_coroutine
  template <typename Body>
  static Task<absl::StatusOr<CommitResult>> RunOn(AsyncTxnClient self, Body body,
                                                  TxnOptions options, std::stop_token stop) {
    absl::StatusOr<Transaction> txn = co_await self.Begin(options).StopWith(stop);
    while (txn.ok()) {
      const AsyncTransaction view(*txn, self.executor_, stop);
      absl::Status status = co_await body(view);
      if (status.ok()) {
        absl::StatusOr<CommitResult> commit = co_await view.Commit();
        if (commit.ok()) co_return commit;
        status = commit.status();
      }
      if (!IsRetryable(status)) {
        // After a stop, the end of `txn` rolls it back instead.
        const absl::Status rolled_back = co_await view.Rollback();
        rolled_back.IgnoreError();
        co_return status;
      }
      txn = co_await view.Retry();
      if (absl::IsAborted(txn.status())) co_return status;
    }
    co_return txn.status();
  }
#endif

  TxnClient* client_;
  CoroutineExecutor executor_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ASYNC_TXN_H_
