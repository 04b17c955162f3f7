#include "client/feed/requests.h"

#include <chrono>
#include <type_traits>
#include <utility>

#include "client/sdk/txn/engine.h"
#include "client/sdk/txn/txn_op.h"

namespace flotilla::feed {
namespace {

// `Base` is RegionOp, or TxnOpBase for transactional keys.
template <typename Base>
class ReadOp final : public client::MessageOp<&client::StoreConnection::ReadChanges, Base> {
 public:
  template <typename... Arguments>
  ReadOp(v1::ReadRequest&& request, client::RawClient::Callback<Piece> callback,
         Arguments... arguments)
      : client::MessageOp<&client::StoreConnection::ReadChanges, Base>(arguments...),
        range_{request.range().start_key(), request.range().end_key()},
        callback_(std::move(callback)) {
    this->request_ = std::move(request);
  }

 private:
  client::Locator::Position position() const override { return {range_.start}; }
  client::Locator::Reach reach() const override {
    return {client::Locator::kAllRegions, range_.end};
  }
  void FitTo(const client::CachedRegion& region) override {
    this->request_.mutable_range()->set_end_key(Intersection(range_, region.range()).end);
  }
  std::string_view command_error() const override { return this->response_.error(); }
  absl::StatusOr<bool> Accept() override { return true; }

  void Finish(absl::Status status) override {
    if constexpr (std::is_same_v<Base, client::txn::TxnOpBase>) {
      const auto& locks = this->response_.locks();
      if (status.ok() && !locks.empty()) {
        return this->ReadPast(this->request_.version(), {locks.begin(), locks.end()});
      }
    }
    auto piece = client::ValueUnless(
        status, Piece{std::move(this->response_), this->request_.range().end_key()});
    auto callback = std::move(callback_);
    client::Core& core = this->core();
    delete this;
    std::move(callback)(std::move(piece));
    core.EndOperation();
  }

  const KeyRange range_;
  client::RawClient::Callback<Piece> callback_;
};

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
    // The store has failed, so a Read is to find the leader.
    if (budget().retries() > 0) return Finish(absl::UnavailableError(""));
    deadline += std::chrono::milliseconds(request_.wait_ms());
    store.AwaitChanges(request_, &response_, deadline, std::move(done));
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

Source Source::Of(client::boundary::TxnEngine* engine) {
  if (engine == nullptr) return {};
  client::txn::Services& services = static_cast<client::txn::Engine*>(engine)->services();
  return {&services.core(), &services};
}

void ReadPiece(const Source& source, v1::ReadRequest request,
               client::RawClient::Callback<Piece> callback) {
  client::Core* const core = source.core;
  if (absl::Status status = core->BeginOperation(/*is_limited=*/false); !status.ok()) {
    return std::move(callback)(std::move(status));
  }
  const client::RetryBudget budget = core->BudgetFor({});
  request.set_transactional(source.transactions != nullptr);
  client::RegionOp* op = nullptr;
  if (source.transactions == nullptr) {
    op = new ReadOp<client::RegionOp>(std::move(request), std::move(callback), core,
                                      client::Effect::kRead, budget);
  } else {
    op = new ReadOp<client::txn::TxnOpBase>(std::move(request), std::move(callback),
                                            source.transactions, budget);
  }
  op->Start();
}

void AwaitChange(client::Core* core, v1::WaitRequest request,
                 absl::AnyInvocable<void(v1::WaitResponse) &&> callback) {
  if (!core->BeginOperation(/*is_limited=*/false).ok()) return std::move(callback)({});
  (new WaitOp(core, std::move(request), std::move(callback)))->Start();
}

}  // namespace flotilla::feed
