// A scan: page after page, region after region, up or down, until the limit or the end of the
// range.
//
// A store answers fewer rows than asked only when its region has no more, so that a short page
// moves the cursor to the region's border. The store rejects a page that is too large.
#ifndef FLOTILLA_CLIENT_SDK_SCAN_OP_H_
#define FLOTILLA_CLIENT_SDK_SCAN_OP_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/sdk/core.h"
#include "client/sdk/data_set.h"
#include "client/sdk/range/range_cursor.h"
#include "client/sdk/region_op.h"
#include "common/base/key_range.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/data_set.pb.h"

namespace flotilla::client {

inline constexpr StoreMethod<kvrpcpb::RawScanRequest, dataset::v1::ScanResponse> kScanWithTtlMethod(
    "flotilla.dataset.v1.DataSets/Scan");

// How a kind of row is asked for, and read from an answer.
template <typename Row>
struct RowSpec;

template <>
struct RowSpec<KeyValue> : StoreCall<&methods::kRawScan> {
  static KeyValue Take(Response& response, int i, std::string_view key) {
    return {std::string(key), std::move(*response.mutable_kvs(i)->mutable_value())};
  }
};

template <>
struct RowSpec<TimedPair> : StoreCall<&kScanWithTtlMethod> {
  static TimedPair Take(Response& response, int i, std::string_view key) {
    return {std::string(key), std::move(*response.mutable_kvs(i)->mutable_value()),
            i < response.ttls_size() ? response.ttls(i) : 0};
  }
};

// `Row`: KeyValue or TimedPair.
template <typename Row>
class ScanOp final : public TypedRegionOp<RowSpec<Row>::kMethod> {
 public:
  using Rows = std::vector<Row>;

  // `scope`: of the operation that ends with this scan; none when it is a part of one.
  // `range`: of request keys, not empty.
  ScanOp(Core* core, std::optional<OperationScope> scope, RetryBudget budget, KeyRange range,
         ScanOptions options, RawClient::Callback<Rows> callback)
      : TypedRegionOp<RowSpec<Row>::kMethod>(core, Effect::kRead, budget),
        scope_(scope),
        options_(options),
        cursor_(std::move(range), {options.reverse, options.limit > 0}),
        page_rows_(core->options().scan_page_rows),
        callback_(std::move(callback)) {
    this->request_.set_key_only(options_.key_only);
    this->request_.set_reverse(options_.reverse);
  }

 private:
  Locator::Position position() const override { return cursor_.position(); }
  Locator::Reach reach() const override { return cursor_.reach(); }

  void FitTo(const CachedRegion& region) override {
    cursor_.Fit(region, this->request_);
    uint64_t rows = page_rows_;
    if (options_.limit > 0) rows = std::min(rows, options_.limit - rows_.size());
    this->request_.set_limit(static_cast<uint32_t>(rows));
  }

  bool AskForLess(std::string_view error) override {
    if (!errors::Is(error, errors::kScanTooLarge) || this->request_.limit() <= 1) return false;
    page_rows_ = std::max<uint32_t>(this->request_.limit() / 4, 1);
    return true;
  }

  absl::StatusOr<bool> Accept() override {
    for (int i = 0; i < this->response_.kvs_size(); ++i) {
      ASSIGN_OR_RETURN(const std::string_view key,
                       this->core().codec().ToUserKey(this->response_.kvs(i).key()));
      rows_.push_back(RowSpec<Row>::Take(this->response_, i, key));
      bytes_ += rows_.back().key.size() + rows_.back().value.size();
      if (options_.max_bytes > 0 && bytes_ >= options_.max_bytes) return true;
    }
    if (options_.limit > 0 && rows_.size() >= options_.limit) return true;
    const auto& page = this->response_.kvs();
    if (static_cast<uint32_t>(page.size()) >= this->request_.limit()) {
      cursor_.EndPageWith(page.rbegin()->key());
    }
    return cursor_.Advance();
  }

  void Finish(absl::Status status) override {
    const std::optional<OperationScope> scope = scope_;
    {
      RawClient::Callback<Rows> callback = std::move(callback_);
      Rows rows = std::move(rows_);
      // First: the operation of which this is a part may end in the callback, and the client with
      // it.
      delete this;
      if (scope) scope->Record(status);
      std::move(callback)(ValueUnless(status, std::move(rows)));
    }
    if (scope) scope->End();
  }

  const std::optional<OperationScope> scope_;
  const ScanOptions options_;
  RangeCursor cursor_;
  uint32_t page_rows_;
  RawClient::Callback<Rows> callback_;
  Rows rows_;
  uint64_t bytes_ = 0;  // The total size of rows_.
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_SCAN_OP_H_
