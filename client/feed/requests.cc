#include "client/feed/requests.h"

#include <chrono>
#include <utility>

namespace flotilla::feed {
namespace {

constexpr client::StoreMethod<v1::ReadRequest, v1::ReadResponse> kReadChangesMethod(
    "flotilla.feed.v1.Feeds/Read");
constexpr client::StoreMethod<v1::WaitRequest, v1::WaitResponse> kAwaitChangesMethod(
    "flotilla.feed.v1.Feeds/Wait", client::UntypedStoreMethod::Kind::kLongWait);

class WaitOp final : public client::RegionOp {
 public:
  WaitOp(client::Core* core, v1::WaitRequest request,
         absl::AnyInvocable<void(v1::WaitResponse) &&> callback)
      : RegionOp(core, client::Effect::kRead, core->BudgetFor({})),
        request_(std::move(request)),
        callback_(std::move(callback)) {}

 private:
  client::Locator::Position position() const override { return {request_.range().start_key()}; }
  void FitTo(const client::CachedRegion&) override {}
  kvrpcpb::Context* mutable_context() override { return request_.mutable_context(); }
  void Send(client::StoreConnection& store, env::Instant deadline, rpc::Done done) override {
    // A wait is not retried. The read that follows its failure finds the new leader.
    if (budget().retries() > 0) return Finish(absl::UnavailableError(""));
    deadline += std::chrono::milliseconds(request_.wait_ms());
    store.Call(kAwaitChangesMethod, request_, &response_, deadline, std::move(done));
  }
  const errorpb::Error* region_error() const override { return nullptr; }
  std::string_view command_error() const override { return {}; }
  absl::StatusOr<bool> Accept() override { return true; }

  void Finish(absl::Status status) override {
    std::move(callback_)(status.ok() ? std::move(response_) : v1::WaitResponse());
    client::Core& its_core = core();
    delete this;
    its_core.EndOperation();
  }

  v1::WaitRequest request_;
  v1::WaitResponse response_;
  absl::AnyInvocable<void(v1::WaitResponse) &&> callback_;
};

}  // namespace

void ReadPiece(const client::RangeSource& source, v1::ReadRequest request,
               client::RawClient::Callback<Piece> callback) {
  request.set_transactional(source.transactions != nullptr);
  KeyRange span{request.range().start_key(), request.range().end_key()};
  client::PieceCall<&kReadChangesMethod>::Run(source, std::move(span), std::move(request),
                                              &client::SetRange<v1::ReadRequest>,
                                              std::move(callback));
}

void AwaitChange(client::Core* core, v1::WaitRequest request,
                 absl::AnyInvocable<void(v1::WaitResponse) &&> callback) {
  if (!core->BeginOperation(/*is_limited=*/false).ok()) return std::move(callback)({});
  (new WaitOp(core, std::move(request), std::move(callback)))->Start();
}

}  // namespace flotilla::feed
