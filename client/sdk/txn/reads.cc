#include "client/sdk/txn/reads.h"

#include <algorithm>
#include <utility>

#include "client/sdk/range/range_cursor.h"
#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/obstacles.h"
#include "client/sdk/txn/txn_op.h"

namespace flotilla::client::txn {
namespace {

class KeyRead final : public TxnOp<&methods::kKvGet> {
 public:
  KeyRead(const ReadView& view, std::string key, Callback<RawClient::Pairs> callback)
      : TxnOp(view.services, view.budget, view.read_from),
        key_(std::move(key)),
        revisions_(view.revisions),
        callback_(std::move(callback)) {
    request().set_need_commit_ts(revisions_ != nullptr);
    request().set_key(key_);
    request().set_version(view.version);
    // Otherwise the read passes the lock of every two-phase commit, also of one that has validated
    // its expectations and so precedes writes that are already acknowledged.
    if (view.version == kMaxTimestamp) {
      request().mutable_context()->set_isolation_level(kvrpcpb::RCCheckTS);
    }
  }

 private:
  Locator::Position position() const override { return {key_}; }
  void FitTo(const CachedRegion&) override {}

  void ReadAtPresent() {
    request().mutable_context()->set_isolation_level(kvrpcpb::SI);
    services().GetTimestamp(budget(), [this](absl::StatusOr<Timestamp> now) {
      if (!now.ok()) return Finish(now.status());
      request().set_version(*now);
      Start();
    });
  }

  void Finish(absl::Status status) override {
    const KeyCodec& codec = services().codec();
    RawClient::Pairs pairs;
    if (status.ok()) {
      // With RCCheckTS, stores report a lock as a conflict.
      if (request().version() == kMaxTimestamp && response().error().has_conflict()) {
        return ReadAtPresent();
      }
      Obstacles obstacles(response());
      if (!obstacles.locks.empty())
        return ReadPast(request().version(), std::move(obstacles.locks));
      if (obstacles.error != nullptr) {
        status = ToStatus(codec, request().version(), *obstacles.error, key_);
      } else if (!response().not_found()) {
        pairs.push_back({UserKeyOf(codec, key_), std::move(*response().mutable_value())});
        if (revisions_ != nullptr) (*revisions_)[pairs.back().key] = response().commit_ts();
      }
    }
    End(std::move(callback_), std::move(status), std::move(pairs));
  }

  const std::string key_;
  Revisions* const revisions_;
  Callback<RawClient::Pairs> callback_;
};

class BatchRead final : public TxnFanout<&methods::kKvBatchGet> {
 public:
  BatchRead(const ReadView& view, Keys keys, Callback<RawClient::Pairs> callback)
      : TxnFanout(view.services, std::move(keys), {}, view.read_from),
        version_(view.version),
        revisions_(view.revisions),
        callback_(std::move(callback)) {}

 private:
  void Fill(Part& part) override {
    part.request().set_version(version_);
    part.request().set_need_commit_ts(revisions_ != nullptr);
    FillKeys(part);
  }

  void OnResponse(Part& part) override {
    const KeyCodec& codec = services().codec();
    Obstacles obstacles(part.response());
    if (obstacles.is_too_large() && part.size() > 1) {
      part.LimitKeys(part.size() / 2);
      return part.Resend();
    }
    if (obstacles.error != nullptr) return part.Done(ToStatus(codec, version_, *obstacles.error));
    if (!obstacles.locks.empty()) return part.ReadPast(version_, std::move(obstacles.locks));
    {
      MutexLock lock(mutex_);
      for (kvrpcpb::KvPair& pair : *part.response().mutable_pairs()) {
        pairs_.push_back({UserKeyOf(codec, pair.key()), std::move(*pair.mutable_value())});
        if (revisions_ != nullptr) (*revisions_)[pairs_.back().key] = pair.commit_ts();
      }
    }
    part.Done(absl::OkStatus());
  }

  void Finish(absl::Status status) override {
    if (!status.ok()) return std::move(callback_)(std::move(status));
    std::move(callback_)(std::move(pairs_));
  }

  const Timestamp version_;
  Revisions* const revisions_;
  Callback<RawClient::Pairs> callback_;
  RawClient::Pairs pairs_;
};

// Reads page after page, like scan_op.h. A page with locks is read again once they are resolved.
class RangeRead final : public TxnOp<&methods::kKvScan> {
 public:
  RangeRead(const ReadView& view, KeyRange range, const ScanOptions& options, Overlay overlay,
            Callback<RawClient::Pairs> callback)
      : TxnOp(view.services, view.budget, view.read_from),
        options_(options),
        cursor_(std::move(range), {options.reverse, options.limit > 0}),
        page_rows_(std::max<uint32_t>(core().options().scan_page_rows, 1)),
        overlay_(std::move(overlay)),
        callback_(std::move(callback)) {
    request().set_version(view.version);
    request().set_key_only(options.key_only);
    request().set_reverse(options.reverse);
  }

 private:
  Locator::Position position() const override { return cursor_.position(); }
  Locator::Reach reach() const override { return cursor_.reach(); }

  void FitTo(const CachedRegion& region) override {
    cursor_.Fit(region, request());
    uint64_t rows = page_rows_;
    if (options_.limit > 0) {
      rows = std::min(rows, std::min(rows, options_.limit - rows_.size()) + deleted_rows_);
    }
    request().set_limit(static_cast<uint32_t>(rows));
  }

  absl::StatusOr<bool> Accept() override {
    Obstacles obstacles(response());
    if (obstacles.is_too_large() && request().limit() > 1) {
      page_rows_ = std::max<uint32_t>(request().limit() / 4, 1);
      return false;
    }
    if (obstacles.error != nullptr) {
      return ToStatus(services().codec(), request().version(), *obstacles.error);
    }
    locks_ = std::move(obstacles.locks);
    if (!locks_.empty()) return true;
    BeginNextRequest();
    const auto& pairs = response().pairs();
    if (static_cast<uint32_t>(pairs.size()) >= request().limit()) {
      cursor_.EndPageWith(pairs.rbegin()->key());
    }
    MergePage();
    return is_full() || cursor_.Advance();
  }

  void MergePage() {
    auto& pairs = *response().mutable_pairs();
    int next = 0;
    const auto take = [&] {
      kvrpcpb::KvPair& pair = pairs[next++];
      Append(pair.key(), std::move(*pair.mutable_value()));
    };
    const auto replace = [&](std::string_view key, const std::string* value) {
      while (next < pairs.size() &&
             (options_.reverse ? pairs[next].key() > key : pairs[next].key() < key)) {
        take();
      }
      if (next < pairs.size() && pairs[next].key() == key) {
        ++next;
        deleted_rows_ += value == nullptr;
      }
      if (value != nullptr) Append(key, options_.key_only ? std::string() : *value);
      return !is_full();
    };
    if (overlay_) overlay_(cursor_.page(), replace);
    while (next < pairs.size()) take();
  }

  void Append(std::string_view key, std::string value) {
    if (is_full()) return;
    rows_.push_back({UserKeyOf(services().codec(), key), std::move(value)});
    bytes_ += rows_.back().key.size() + rows_.back().value.size();
  }

  bool is_full() const {
    return (options_.limit > 0 && rows_.size() >= options_.limit) ||
           (options_.max_bytes > 0 && bytes_ >= options_.max_bytes);
  }

  void Finish(absl::Status status) override {
    if (status.ok() && !locks_.empty()) {
      return ReadPast(request().version(), std::exchange(locks_, {}));
    }
    End(std::move(callback_), std::move(status), std::move(rows_));
  }

  const ScanOptions options_;
  RangeCursor cursor_;
  uint32_t page_rows_;
  // The rows that the overlay has deleted so far. Pages grow by this many rows, so that a small
  // limit does not cause one request for each deleted row.
  uint64_t deleted_rows_ = 0;
  Overlay overlay_;
  Callback<RawClient::Pairs> callback_;
  Locks locks_;
  RawClient::Pairs rows_;
  uint64_t bytes_ = 0;  // The size of rows_.
};

}  // namespace

void ReadKeys(const ReadView& view, std::vector<std::string> keys,
              Callback<RawClient::Pairs> callback) {
  if (keys.size() == 1)
    return (new KeyRead(view, std::move(keys[0]), std::move(callback)))->Start();
  (new BatchRead(view, Keys::Of(std::move(keys)), std::move(callback)))->Start(view.budget);
}

void ReadRange(const ReadView& view, KeyRange range, const ScanOptions& options, Overlay overlay,
               Callback<RawClient::Pairs> callback) {
  (new RangeRead(view, std::move(range), options, std::move(overlay), std::move(callback)))
      ->Start();
}

}  // namespace flotilla::client::txn
