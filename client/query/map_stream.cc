#include "client/query/map_stream.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <type_traits>
#include <utility>

#include "client/sdk/txn/engine.h"
#include "client/sdk/txn/txn_op.h"
#include "common/base/bytes.h"
#include "common/errors/errors.h"

namespace flotilla::query {
namespace {

using client::CachedRegion;
using client::PeerRoute;
using client::ReadFrom;

constexpr size_t kMaxRangesPerRequest = 256;
// A store works on one piece at a time; the second one saves it the wait for a request.
constexpr size_t kPiecesPerStore = 2;
// After "PieceTooLarge". With stores that allow 16,384 keys, one key is reached in three steps.
constexpr uint32_t kFirstSmallerPiece = 512;
constexpr uint32_t kShrinkFactor = 32;
// The cause may have been a few large values, so pieces double again after so many have succeeded.
constexpr size_t kPiecesBeforeGrowth = 32;
constexpr env::Duration kAvoidFailedStore = std::chrono::seconds(10);

}  // namespace

Source Source::Of(client::boundary::TxnHandle* snapshot) {
  if (snapshot == nullptr) return {};
  client::txn::Services* const services = snapshot->session->services();
  return {&services->core(), services, snapshot->session->start_ts()};
}

// One piece. `Base` is RegionOp, or TxnOpBase for transactional keys.
template <typename Base>
class MapStream::PieceOp final : public Base {
 public:
  template <typename... Arguments>
  PieceOp(std::shared_ptr<MapStream> stream, KeyRange span, Arguments... arguments)
      : Base(arguments...), stream_(std::move(stream)), span_(std::move(span)) {
    const client::KeyCodec& codec = this->core().codec();
    request_.set_key_prefix_bytes(static_cast<uint32_t>(codec.ToRequestKey("").size()));
    request_.set_version(stream_->source_.version);
    request_.set_sql(stream_->options_.sql);
  }

 private:
  client::Locator::Position position() const override { return {span_.start}; }
  client::Locator::Reach reach() const override {
    return {client::Locator::kAllRegions, span_.end};
  }
  PeerRoute ChooseTarget(const CachedRegion& region) override {
    // A changed region or a lock is no fault of the store.
    const bool has_failed = !has_answered_ && region.epoch() == epoch_;
    const PeerRoute target = stream_->Choose(region, store_, has_failed);
    request_.mutable_context()->set_replica_read(stream_->options_.read_from != ReadFrom::kLeader);
    store_ = target.store_id;
    epoch_ = region.epoch();
    has_answered_ = false;
    return target;
  }
  void FitTo(const CachedRegion& region) override {
    request_.clear_ranges();
    for (KeyRange& range : stream_->Fit(span_, region.range())) {
      kvrpcpb::KeyRange* const added = request_.add_ranges();
      added->set_start_key(std::move(range.start));
      added->set_end_key(std::move(range.end));
    }
    // What Fit has put back can run beside this piece.
    stream_->Advance();
  }

  kvrpcpb::Context* mutable_context() override { return request_.mutable_context(); }
  void Send(client::StoreConnection& store, env::Instant deadline, rpc::Done done) override {
    bool is_wanted = true;
    {
      MutexLock lock(stream_->mutex_);
      is_wanted = stream_->status_.ok();
      request_.set_max_keys(stream_->piece_keys_);
    }
    if (!is_wanted) return this->Fail(absl::CancelledError("the query has ended"));
    response_.Clear();
    store.Map(request_, &response_, deadline, std::move(done));
  }
  const errorpb::Error* region_error() const override {
    return response_.has_region_error() ? &response_.region_error() : nullptr;
  }
  std::string_view command_error() const override { return response_.error(); }
  bool AskForLess(std::string_view error) override {
    has_answered_ = true;
    return errors::Is(error, errors::kPieceTooLarge) && stream_->Shrink(request_.max_keys());
  }
  absl::StatusOr<bool> Accept() override {
    has_answered_ = true;
    const std::string& resume = response_.resume_key();
    if (resume.empty() || resume > span_.start) return true;
    return absl::DataLossError(fmt::format("store {} has made no progress with a piece", store_));
  }

  void Finish(absl::Status status) override {
    if constexpr (std::is_same_v<Base, client::txn::TxnOpBase>) {
      if (status.ok() && response_.locks_size() > 0) {
        return this->ReadPast(request_.version(),
                              {response_.locks().begin(), response_.locks().end()});
      }
    }
    // With TLS, an older store takes an unknown method for one of administrators.
    if (absl::IsUnimplemented(status) || absl::IsPermissionDenied(status)) {
      status = {status.code(), fmt::format("{}; store {} may be older than release 0.3.0",
                                           FromAbsl(status.message()), store_)};
    }
    client::Core& core = this->core();
    stream_->OnDone(store_, std::move(span_), client::ValueUnless(status, std::move(response_)));
    delete this;
    core.EndOperation();
  }

  const std::shared_ptr<MapStream> stream_;
  KeyRange span_;
  v1::MapRequest request_;
  v1::MapResponse response_;
  // These describe the latest attempt.
  StoreId store_;
  client::RegionEpoch epoch_;
  bool has_answered_ = false;
};

MapStream::MapStream(const Source& source, Options options)
    : source_(source),
      options_(std::move(options)),
      ranges_(options_.range.IsEmpty() ? std::vector<KeyRange>()
                                       : source.core->codec().ToRequestRanges(options_.range)),
      piece_keys_(options_.piece_keys) {
  if (!ranges_.empty()) spans_.push_back({ranges_.front().start, ranges_.back().end});
}

void MapStream::Next(client::RawClient::Callback<Piece> callback) {
  {
    MutexLock lock(mutex_);
    waiter_ = std::move(callback);
  }
  Advance();
}

void MapStream::Cancel() {
  MutexLock lock(mutex_);
  status_.Update(absl::CancelledError("the query was cancelled"));
}

void MapStream::Advance() {
  const std::shared_ptr<MapStream> self = shared_from_this();
  std::vector<KeyRange> spans;
  client::RawClient::Callback<Piece> waiter;
  absl::StatusOr<Piece> piece = Piece();
  {
    MutexLock lock(mutex_);
    if (!status_.ok() || !ready_.empty() || (in_flight_ == 0 && spans_.empty())) {
      waiter = std::exchange(waiter_, nullptr);
    }
    if (!status_.ok()) {
      piece = status_;
    } else if (waiter != nullptr && !ready_.empty()) {
      piece = std::move(ready_.front());
      ready_.pop_front();
    }
    size_t room = std::min<size_t>(
        options_.concurrency == 0 ? source_.core->options().batch_parallel : options_.concurrency,
        kPiecesPerStore * stores_.size());
    // The first piece runs alone, so that a statement which fails costs the cluster little.
    if (completed_ == 0 || room == 0) room = 1;
    for (; status_.ok() && !spans_.empty() && in_flight_ + ready_.size() < room; ++in_flight_) {
      spans.push_back(std::move(spans_.back()));
      spans_.pop_back();
    }
  }
  for (KeyRange& span : spans) Launch(std::move(span));
  if (waiter != nullptr) std::move(waiter)(std::move(piece));
}

void MapStream::Launch(KeyRange span) {
  client::Core* const core = source_.core;
  if (absl::Status status = core->BeginOperation(); !status.ok()) {
    return OnDone(StoreId(), std::move(span), std::move(status));
  }
  const client::RetryBudget budget = core->RangeBudgetFor({});
  client::RegionOp* op = nullptr;
  if (source_.transactions == nullptr) {
    op = new PieceOp<client::RegionOp>(shared_from_this(), std::move(span), core,
                                       client::Effect::kRead, budget);
  } else {
    op = new PieceOp<client::txn::TxnOpBase>(shared_from_this(), std::move(span),
                                             source_.transactions, budget);
  }
  op->Start();
}

std::vector<KeyRange>::const_iterator MapStream::FirstRangeFrom(const std::string& key) const {
  return std::ranges::partition_point(
      ranges_, [&key](const KeyRange& range) { return !range.end.empty() && range.end <= key; });
}

void MapStream::PutBack(KeyRange span) {
  const auto first = FirstRangeFrom(span.start);
  if (first == ranges_.end()) return;
  span.start = std::max(span.start, first->start);
  if (!span.IsEmpty()) spans_.push_back(std::move(span));
}

std::vector<KeyRange> MapStream::Fit(KeyRange& span, const KeyRange& region) {
  KeyRange fitted = Intersection(span, region);
  std::vector<KeyRange> ranges;
  for (auto range = FirstRangeFrom(span.start); range != ranges_.end() && range->Overlaps(fitted);
       ++range) {
    ranges.push_back(Intersection(*range, fitted));
    if (ranges.size() == kMaxRangesPerRequest) fitted.end = ranges.back().end;
  }
  if (fitted.end != span.end) {
    MutexLock lock(mutex_);
    PutBack({fitted.end, span.end});
  }
  span = std::move(fitted);
  return ranges;
}

PeerRoute MapStream::Choose(const CachedRegion& region, StoreId before, bool has_failed) {
  const env::Instant now = source_.core->clock().Now();
  const PeerRoute leader = region.target();
  const std::vector<PeerRoute>& peers = region.route().peers;
  const size_t first = source_.core->jitter().Pick(peers.size());
  MutexLock lock(mutex_);
  if (before != StoreId()) {
    --stores_[before].pieces;
    if (has_failed) stores_[before].avoided_until = now + kAvoidFailedStore;
  }
  // If every other replica has failed, the leader remains.
  PeerRoute best = leader;
  std::optional<int> fewest;
  for (size_t i = 0; i < peers.size(); ++i) {
    const PeerRoute& peer = peers[(first + i) % peers.size()];
    const StoreLoad& load = stores_[peer.store_id];
    const bool is_wanted = options_.read_from == ReadFrom::kAnyReplica ||
                           (options_.read_from == ReadFrom::kLeader) == (peer.id == leader.id);
    if (!is_wanted || now < load.avoided_until || (fewest && load.pieces >= *fewest)) continue;
    best = peer;
    fewest = load.pieces;
  }
  ++stores_[best.store_id].pieces;
  return best;
}

bool MapStream::Shrink(uint32_t keys) {
  const uint32_t fewer = keys == 0 ? kFirstSmallerPiece : std::max(keys / kShrinkFactor, 1u);
  MutexLock lock(mutex_);
  if (piece_keys_ == 0 || fewer < piece_keys_) piece_keys_ = fewer;
  return keys != 1;
}

void MapStream::OnDone(StoreId store, KeyRange span, absl::StatusOr<v1::MapResponse> response) {
  {
    MutexLock lock(mutex_);
    --in_flight_;
    if (++completed_ % kPiecesBeforeGrowth == 0 && piece_keys_ != options_.piece_keys) {
      piece_keys_ = piece_keys_ < kFirstSmallerPiece * kShrinkFactor ? 2 * piece_keys_ : 0;
      if (options_.piece_keys != 0) piece_keys_ = std::min(piece_keys_, options_.piece_keys);
    }
    if (store != StoreId()) --stores_[store].pieces;
    status_.Update(response.status());
    if (status_.ok()) {
      if (!response->resume_key().empty()) PutBack({response->resume_key(), std::move(span.end)});
      ready_.push_back(*std::move(response));
    }
  }
  Advance();
}

}  // namespace flotilla::query
