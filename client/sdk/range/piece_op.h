// One request for a piece: the keys at the start of a span that lie in one region. It follows
// splits and leaders, and resolves the locks that it meets. It runs on the threads of region_op.h.
//
// The names of a message's fields say how it is used. A request has `ranges`, a `range`, or
// `start_key` and `end_key`. A response has an `error`, and may have `locks` or a `key_error`.
#ifndef FLOTILLA_CLIENT_SDK_RANGE_PIECE_OP_H_
#define FLOTILLA_CLIENT_SDK_RANGE_PIECE_OP_H_

#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "client/sdk/range/range_source.h"
#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/txn_op.h"

namespace flotilla::client {

template <typename Response>
struct Piece {
  // The request keys that the response is about.
  KeyRange range;
  Response response;
};

template <typename Message>
void SetRange(const KeyRange& range, Message& message) {
  if constexpr (requires { message.mutable_range(); }) {
    SetRange(range, *message.mutable_range());
  } else {
    message.set_start_key(range.start);
    message.set_end_key(range.end);
  }
}

// REQUIRES: there is exactly one range, unless the request has the field `ranges`.
template <typename Request>
void SetRanges(const std::vector<KeyRange>& ranges, Request& request) {
  if constexpr (requires { request.add_ranges(); }) {
    request.clear_ranges();
    for (const KeyRange& range : ranges) SetRange(range, *request.add_ranges());
  } else {
    SetRange(ranges.front(), request);
  }
}

class PieceOpBase : public txn::TxnOpBase {
 protected:
  PieceOpBase(const RangeSource& source, Effect effect, RetryBudget budget, KeyRange span)
      : TxnOpBase(source.core, source.transactions, budget, effect),
        span_(std::move(span)),
        is_raw_(source.transactions == nullptr) {}

  KeyRange span_;

 private:
  Locator::Position position() const final { return {span_.start}; }
  Locator::Reach reach() const final { return {Locator::kAllRegions, span_.end}; }
  Reaction ReactTo(const errorpb::Error& error) const final;

  const bool is_raw_;
};

template <auto kMethod>
class PieceOp : public PieceOpBase {
 public:
  using Request = typename StoreCall<kMethod>::Request;
  using Response = typename StoreCall<kMethod>::Response;

 protected:
  using PieceOpBase::PieceOpBase;

  // Takes the place of Finish, once no lock is in the way. It deletes the operation.
  virtual void Conclude(absl::Status status) = 0;

  void Send(StoreConnection& store, env::Instant deadline, rpc::Done done) override {
    response_.Clear();
    store.Call(*kMethod, request_, &response_, deadline, std::move(done));
  }

  Request request_;
  Response response_;

 private:
  kvrpcpb::Context* mutable_context() final { return request_.mutable_context(); }
  const errorpb::Error* region_error() const final {
    return response_.has_region_error() ? &response_.region_error() : nullptr;
  }
  std::string_view command_error() const final { return response_.error(); }

  void Finish(absl::Status status) final {
    if (!status.ok()) return Conclude(std::move(status));
    if constexpr (requires { response_.locks(); }) {
      const auto& locks = response_.locks();
      if (!locks.empty()) return ReadPast(request_.version(), {locks.begin(), locks.end()});
    } else if constexpr (requires { response_.key_error(), request_.version(); }) {
      const kvrpcpb::KeyError& error = response_.key_error();
      if (error.has_locked()) return ReadPast(request_.version(), {error.locked()});
      if (response_.has_key_error()) {
        status = txn::ToStatus(core().codec(), request_.version(), error);
      }
    }
    Conclude(std::move(status));
  }
};

// For callers that keep their own progress. The request must be one that may be repeated, and it is
// not subject to max_in_flight, so the caller bounds their number.
template <auto kMethod>
class PieceCall final : public PieceOp<kMethod> {
 public:
  using typename PieceOp<kMethod>::Request;
  using typename PieceOp<kMethod>::Response;
  // Before each attempt, it adapts the request to the part of the span that lies in the region.
  using Fit = absl::AnyInvocable<void(const KeyRange&, Request&)>;
  using Done = RawClient::Callback<Piece<Response>>;

  static void Run(const RangeSource& source, KeyRange span, Request request, Fit fit, Done done) {
    if (absl::Status status = source.core->BeginOperation(/*is_limited=*/false); !status.ok()) {
      return std::move(done)(std::move(status));
    }
    auto* call = new PieceCall(source, std::move(span), std::move(fit), std::move(done));
    call->request_ = std::move(request);
    call->Start();
  }

 private:
  PieceCall(const RangeSource& source, KeyRange span, Fit fit, Done done)
      : PieceOp<kMethod>(source, Effect::kRead, source.core->BudgetFor({}), std::move(span)),
        fit_(std::move(fit)),
        done_(std::move(done)) {}

  void FitTo(const CachedRegion& region) override {
    part_ = Intersection(this->span_, region.range());
    fit_(part_, this->request_);
  }

  void Conclude(absl::Status status) override {
    auto piece = ValueUnless(status, Piece<Response>{std::move(part_), std::move(this->response_)});
    Done done = std::move(done_);
    Core& its_core = this->core();
    delete this;
    std::move(done)(std::move(piece));
    its_core.EndOperation();
  }

  Fit fit_;
  Done done_;
  KeyRange part_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RANGE_PIECE_OP_H_
