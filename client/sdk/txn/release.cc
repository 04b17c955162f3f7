#include "client/sdk/txn/release.h"

#include <utility>

#include "client/sdk/txn/failure.h"
#include "common/base/request_sources.h"

namespace flotilla::client::txn {
namespace {

template <auto kMethod>
class Releaser final : public TxnFanout<kMethod> {
 public:
  using Request = typename StoreCall<kMethod>::Request;

  // `request` is complete except for start_version and the keys.
  static void Run(Services* services, Release release, Request request, StatusCallback callback) {
    request.set_start_version(release.start_ts);
    (new Releaser(services, std::move(release.keys), std::move(request), std::move(callback)))
        ->Start(release.budget);
  }

 private:
  using Part = typename TxnFanout<kMethod>::Part;

  Releaser(Services* services, Keys keys, Request request, StatusCallback callback)
      : TxnFanout<kMethod>(services, std::move(keys), {.is_best_effort = true}),
        request_(std::move(request)),
        callback_(std::move(callback)) {}

  void Fill(Part& part) override {
    part.request() = request_;
    this->FillKeys(part);
  }
  void OnResponse(Part& part) override {
    const kvrpcpb::KeyError* error = nullptr;
    if constexpr (requires { part.response().errors(); }) {
      if (!part.response().errors().empty()) error = &part.response().errors(0);
    } else {
      if (part.response().has_error()) error = &part.response().error();
    }
    if (error == nullptr) return part.Done(absl::OkStatus());
    part.Done(ToStatus(this->services().codec(), request_.start_version(), *error));
  }
  void Finish(absl::Status status) override { std::move(callback_)(std::move(status)); }

  const Request request_;
  StatusCallback callback_;
};

}  // namespace

void CommitKeys(Services* services, Release release, Timestamp commit_ts, StatusCallback callback) {
  kvrpcpb::CommitRequest request;
  request.set_commit_version(commit_ts);
  if (services->MayDeferCommits()) request.mutable_context()->set_request_source(kDecidedSource);
  Releaser<&methods::kKvCommit>::Run(services, std::move(release), std::move(request),
                                     std::move(callback));
}

void RollBackKeys(Services* services, Release release, StatusCallback callback) {
  Releaser<&methods::kKvBatchRollback>::Run(services, std::move(release), {}, std::move(callback));
}

void UnlockKeys(Services* services, Release release, Timestamp for_update_ts,
                StatusCallback callback) {
  kvrpcpb::PessimisticRollbackRequest request;
  request.set_for_update_ts(for_update_ts);
  Releaser<&methods::kKVPessimisticRollback>::Run(services, std::move(release), std::move(request),
                                                  std::move(callback));
}

void ResolveKeys(Services* services, Release release, Timestamp commit_ts,
                 StatusCallback callback) {
  kvrpcpb::ResolveLockRequest request;
  request.set_commit_version(commit_ts);
  Releaser<&methods::kKvResolveLock>::Run(services, std::move(release), std::move(request),
                                          std::move(callback));
}

}  // namespace flotilla::client::txn
