// The attempts of TxnClient::RunAsync.
#ifndef FLOTILLA_CLIENT_INTERNAL_TXN_RUN_H_
#define FLOTILLA_CLIENT_INTERNAL_TXN_RUN_H_

#include <memory>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "flotilla/client/transaction.h"
#include "flotilla/client/txn_error.h"

namespace flotilla::client::internal {

// Kept alive by the callback that it waits for.
class TxnRun : public std::enable_shared_from_this<TxnRun> {
 public:
  using Body = absl::AnyInvocable<void(Transaction&, RawClient::StatusCallback)>;

  TxnRun(Body body, RawClient::Callback<CommitResult> callback)
      : body_(std::move(body)), callback_(std::move(callback)) {}

  void Attempt(absl::StatusOr<Transaction> txn) {
    if (!txn.ok()) return End(absl::IsAborted(txn.status()) ? failure_ : txn.status());
    txn_.emplace(*std::move(txn));
    // The body may end the run before it returns.
    const std::shared_ptr<TxnRun> self = shared_from_this();
    body_(*txn_, [self](absl::Status status) { self->OnBody(std::move(status)); });
  }

 private:
  void OnBody(absl::Status status) {
    if (!status.ok()) return OnFailure(std::move(status));
    txn_->CommitAsync({}, [self = shared_from_this()](absl::StatusOr<CommitResult> result) {
      if (!result.ok()) return self->OnFailure(result.status());
      self->End(std::move(result));
    });
  }
  void OnFailure(absl::Status status) {
    failure_ = std::move(status);
    if (!IsRetryable(failure_)) {
      return txn_->RollbackAsync(
          {}, [self = shared_from_this()](const absl::Status&) { self->End(self->failure_); });
    }
    txn_->RetryAsync([self = shared_from_this()](absl::StatusOr<Transaction> next) {
      self->Attempt(std::move(next));
    });
  }
  void End(absl::StatusOr<CommitResult> result) {
    txn_.reset();
    std::move(callback_)(std::move(result));
  }

  Body body_;
  RawClient::Callback<CommitResult> callback_;
  std::optional<Transaction> txn_;
  absl::Status failure_ = absl::AbortedError("the transaction could not begin");
};

}  // namespace flotilla::client::internal

#endif  // FLOTILLA_CLIENT_INTERNAL_TXN_RUN_H_
