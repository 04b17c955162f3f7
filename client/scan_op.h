// A scan: page after page, region after region, up or down, until the limit or the end of the
// range.
//
// A store answers fewer rows than asked only when its region has no more, so that a short page
// moves the cursor to the region's border. A page that is too large for it, it refuses. The border
// used is that of the route under which the store accepted the request: if the region had changed
// meanwhile, the store would have refused the epoch.
#ifndef FLOTILLA_CLIENT_SCAN_OP_H_
#define FLOTILLA_CLIENT_SCAN_OP_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/core.h"
#include "client/data_set.h"
#include "client/region_op.h"
#include "common/base/key_range.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// How a kind of row is asked for, and read from an answer.
template <typename Row>
struct RowSpec;

template <>
struct RowSpec<KeyValue> : StoreCall<&StoreConnection::RawScan> {
  static KeyValue Take(Response& response, int i, std::string_view key) {
    return {std::string(key), std::move(*response.mutable_kvs(i)->mutable_value())};
  }
};

template <>
struct RowSpec<TimedPair> : StoreCall<&StoreConnection::ScanWithTtl> {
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
         ScanOptions options, RawClient::Callback<Rows> callback);

 private:
  Locator::Position position() const override;
  Locator::Reach reach() const override;
  void FitTo(const CachedRegion& region) override;
  bool AskForLess(std::string_view error) override;
  absl::StatusOr<bool> Accept() override;
  void Finish(absl::Status status) override;
  // Moves the range's open side past what was read; true when nothing is left.
  bool Advance();

  const std::optional<OperationScope> scope_;
  const ScanOptions options_;
  KeyRange range_;  // What is still to be read.
  uint32_t page_rows_;
  size_t regions_read_ = 0;  // To their ends.
  RawClient::Callback<Rows> callback_;
  Rows rows_;
  uint64_t bytes_ = 0;  // Of rows_.
};

extern template class ScanOp<KeyValue>;
extern template class ScanOp<TimedPair>;

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SCAN_OP_H_
