// Sends one request for each piece of some ranges, several at a time, and returns the responses in
// any order. Queries, backups, fences, checksums and deletions of raw ranges all use it.
//
// Its messages are as piece_op.h describes them. If a response has a `resume_key`, the piece ends
// there, and the next one begins with that key.
//
// Thread-safe, and never blocks.
#ifndef FLOTILLA_CLIENT_SDK_RANGE_RANGE_STREAM_H_
#define FLOTILLA_CLIENT_SDK_RANGE_RANGE_STREAM_H_

#include <spdlog/fmt/fmt.h>

#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/sdk/range/piece_op.h"
#include "client/sdk/range/stream_plan.h"
#include "common/errors/errors.h"
#include "flotilla/client/internal/undetermined.h"

namespace flotilla::client {

template <auto kMethod>
class RangeStream : public std::enable_shared_from_this<RangeStream<kMethod>> {
 public:
  using Request = typename StoreCall<kMethod>::Request;
  using Response = typename StoreCall<kMethod>::Response;
  // It is empty once all pieces have been returned.
  using Item = std::optional<Piece<Response>>;

  // Make it with make_shared, because its requests keep it alive. Each of them is a copy of
  // `request` with a part of `ranges`, which are as for StreamPlan.
  RangeStream(const RangeSource& source, std::vector<KeyRange> ranges, Request request,
              const StreamOptions& options)
      : source_(source),
        request_(std::move(request)),
        options_(options),
        budget_(source.core->RangeBudgetFor(options.timeout)),
        plan_(source.core, std::move(ranges), options) {}

  // Calls back once, maybe before it returns. Several calls may wait at a time. A failure is
  // reported when no request is under way any more; an undetermined one outranks the others.
  void Next(RawClient::Callback<Item> callback) {
    Advance([&]() { readers_.push_back(std::move(callback)); });
  }
  // No more requests are sent.
  void Cancel() {
    Advance([this]() { status_.Update(absl::CancelledError("the stream was cancelled")); });
  }

  // Calls `add(result, response)` for one piece after the other, and then `done(status, result)`.
  template <typename Result, typename Add, typename Done>
  void Fold(Result result, Add add, Done done) {
    Next([self = this->shared_from_this(), result = std::move(result), add,
          done = std::move(done)](const absl::StatusOr<Item>& item) mutable {
      if (!item.ok() || !item->has_value()) return done(item.status(), std::move(result));
      add(result, (*item)->response);
      self->Fold(std::move(result), add, std::move(done));
    });
  }

 private:
  class Op;

  // Runs `change` under the mutex, serves the readers, and starts requests while there is room.
  void Advance(absl::FunctionRef<void()> change) {
    const auto self = this->shared_from_this();
    std::vector<std::pair<RawClient::Callback<Item>, absl::StatusOr<Item>>> served;
    std::vector<KeyRange> spans;
    {
      MutexLock lock(mutex_);
      change();
      if (!status_.ok()) ready_.clear();
      const bool has_ended = plan_.in_flight() == 0 && (!status_.ok() || !plan_.has_spans());
      for (; !readers_.empty() && (has_ended || !ready_.empty()); readers_.pop_front()) {
        served.emplace_back(std::move(readers_.front()), ValueUnless(status_, Item()));
        if (ready_.empty()) continue;
        served.back().second = Item(std::move(ready_.front()));
        ready_.pop_front();
      }
      if (status_.ok()) spans = plan_.TakeSpans(ready_.size());
    }
    for (KeyRange& span : spans) Launch(std::move(span));
    for (auto& [reader, item] : served) std::move(reader)(std::move(item));
  }

  void Launch(KeyRange span) {
    const absl::Status status =
        options_.is_within_operation ? absl::OkStatus() : source_.core->BeginOperation();
    if (!status.ok()) return OnEnded(StoreId(), status);
    (new Op(this->shared_from_this(), std::move(span)))->Start();
  }

  void OnEnded(StoreId store, absl::StatusOr<Piece<Response>> piece) {
    Advance([&]() {
      plan_.OnEnded(store);
      if (status_.ok() || internal::IsUndetermined(piece.status())) status_ = piece.status();
      if (!status_.ok()) return;
      if constexpr (requires { piece->response.resume_key(); }) {
        const std::string& resume = piece->response.resume_key();
        if (!resume.empty()) plan_.PutBack({resume, std::exchange(piece->range.end, resume)});
      }
      ready_.push_back(*std::move(piece));
    });
  }

  const RangeSource source_;
  const Request request_;
  const StreamOptions options_;
  const RetryBudget budget_;
  // It guards all that follows.
  Mutex mutex_;
  StreamPlan plan_;
  std::deque<Piece<Response>> ready_;
  std::deque<RawClient::Callback<Item>> readers_;
  absl::Status status_;
};

template <auto kMethod>
class RangeStream<kMethod>::Op final : public PieceOp<kMethod> {
 public:
  Op(std::shared_ptr<RangeStream> stream, KeyRange span)
      : PieceOp<kMethod>(stream->source_, stream->options_.effect, stream->budget_,
                         std::move(span)),
        stream_(std::move(stream)) {
    this->request_ = stream_->request_;
  }

 private:
  static constexpr bool kHasMaxKeys = requires(Request request) { request.max_keys(); };

  PeerRoute ChooseTarget(const CachedRegion& region) override {
    // A changed region or a lock is no fault of the store.
    const bool has_failed = !std::exchange(has_answered_, false) && region.epoch() == epoch_;
    MutexLock lock(stream_->mutex_);
    const PeerRoute target = stream_->plan_.Choose(region, store_, has_failed);
    this->request_.mutable_context()->set_replica_read(stream_->options_.read_from !=
                                                       ReadFrom::kLeader);
    store_ = target.store_id;
    epoch_ = region.epoch();
    return target;
  }

  void FitTo(const CachedRegion& region) override {
    // What is cut off can then run beside this piece.
    stream_->Advance([&]() {
      SetRanges(stream_->plan_.Fit(this->span_, region.range()), this->request_);
      if constexpr (kHasMaxKeys) this->request_.set_max_keys(stream_->plan_.piece_keys());
      is_wanted_ = stream_->status_.ok();
    });
  }

  void Send(StoreConnection& store, env::Instant deadline, rpc::Done done) override {
    if (!is_wanted_) return this->Fail(absl::CancelledError("the stream has ended"));
    PieceOp<kMethod>::Send(store, deadline, std::move(done));
  }

  bool AskForLess([[maybe_unused]] std::string_view error) override {
    has_answered_ = true;
    if constexpr (kHasMaxKeys) {
      MutexLock lock(stream_->mutex_);
      return errors::Is(error, errors::kPieceTooLarge) &&
             stream_->plan_.Shrink(this->request_.max_keys());
    }
    return false;
  }

  absl::StatusOr<bool> Accept() override {
    has_answered_ = true;
    if constexpr (requires { this->response_.resume_key(); }) {
      const std::string& resume = this->response_.resume_key();
      const KeyRange& span = this->span_;
      if (!resume.empty() && (resume <= span.start || (!span.end.empty() && resume > span.end))) {
        return absl::DataLossError(
            fmt::format("store {} has made no progress with a piece", store_));
      }
    }
    return true;
  }

  void Conclude(absl::Status status) override {
    const std::shared_ptr<RangeStream> stream = stream_;
    const StoreId store = store_;
    auto piece =
        ValueUnless(status, Piece<Response>{std::move(this->span_), std::move(this->response_)});
    delete this;
    stream->OnEnded(store, std::move(piece));
    if (!stream->options_.is_within_operation) stream->source_.core->EndOperation();
  }

  const std::shared_ptr<RangeStream> stream_;
  // These describe the latest attempt.
  StoreId store_;
  RegionEpoch epoch_;
  bool has_answered_ = false;
  bool is_wanted_ = true;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RANGE_RANGE_STREAM_H_
