// Operations on a range that the stores do in place: a part for each region that it touches.
#ifndef FLOTILLA_CLIENT_SDK_RANGE_OP_H_
#define FLOTILLA_CLIENT_SDK_RANGE_OP_H_

#include <cstdint>
#include <string>
#include <utility>

#include "client/sdk/data_set.h"
#include "client/sdk/fanout.h"
#include "client/sdk/key_codec.h"
#include "client/sdk/region_op.h"
#include "client/sdk/store_rpc.h"
#include "common/base/key_range.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// The fanout whose parts are RangeParts.
template <typename Result>
class RangeFanout final : public Fanout {
 public:
  RangeFanout(OperationScope scope, size_t parallel, typename RawCall<Result>::OnDone on_done)
      : Fanout(parallel), call_{scope, std::move(on_done)} {}

  template <typename Spec>
  void Merge(const typename Spec::Response& response) {
    MutexLock lock(mutex_);
    Spec::Merge(response, call_.result);
  }

 private:
  void Finish(absl::Status status) override { call_.End(std::move(status)); }

  RawCall<Result> call_;
};

// A `Spec` is a StoreCall and says how to fill and read its messages:
//   kEffect, Result
//   static void Fill(const KeyCodec&, const KeyRange&, Request&);
//   static void Merge(const Response&, Result&);
template <typename Spec>
class RangePart final : public TypedRegionOp<Spec::kMethod> {
 public:
  using Whole = RangeFanout<typename Spec::Result>;

  // `range`: of request keys, not empty.
  RangePart(Core* core, RetryBudget budget, Whole* whole, KeyRange range)
      : TypedRegionOp<Spec::kMethod>(core, Spec::kEffect, budget),
        whole_(whole),
        range_(std::move(range)) {}

 private:
  Locator::Position position() const override { return {range_.start}; }
  Locator::Reach reach() const override { return {Locator::kAllRegions, range_.end}; }

  void FitTo(const CachedRegion& region) override {
    const std::string& region_end = region.range().end;
    if (!region_end.empty() && (range_.end.empty() || region_end < range_.end)) {
      auto* rest = new RangePart(&this->core(), this->budget(), whole_, {region_end, range_.end});
      rest->set_maybe_applied(this->maybe_applied());
      range_.end = region_end;
      whole_->Add(rest);
    }
    Spec::Fill(this->core().codec(), range_, this->request_);
  }

  absl::StatusOr<bool> Accept() override {
    whole_->template Merge<Spec>(this->response_);
    return true;
  }

  void Finish(absl::Status status) override {
    Whole* const whole = whole_;
    delete this;
    whole->PartDone(std::move(status));
  }

  Whole* const whole_;
  KeyRange range_;
};

struct DeleteRangeSpec : StoreCall<&StoreConnection::RawDeleteRange> {
  static constexpr Effect kEffect = Effect::kOnceWrite;
  using Result = NoResult;

  static void Fill(const KeyCodec&, const KeyRange& range, Request& request) {
    request.set_start_key(range.start);
    request.set_end_key(range.end);
  }
  static void Merge(const Response&, Result&) {}
};

struct ChecksumSpec : StoreCall<&StoreConnection::RawChecksum> {
  static constexpr Effect kEffect = Effect::kRead;
  using Result = Checksum;

  static void Fill(const KeyCodec&, const KeyRange& range, Request& request) {
    request.set_algorithm(kvrpcpb::Crc64_Xor);
    request.clear_ranges();
    kvrpcpb::KeyRange* one = request.add_ranges();
    one->set_start_key(range.start);
    one->set_end_key(range.end);
  }
  static void Merge(const Response& response, Result& result) {
    result.crc64_xor ^= response.checksum();
    result.keys += response.total_kvs();
    result.bytes += response.total_bytes();
  }
};

struct HashSpec : StoreCall<&StoreConnection::HashRange> {
  static constexpr Effect kEffect = Effect::kRead;
  using Result = RangeSums;

  static void Fill(const KeyCodec& codec, const KeyRange& range, Request& request) {
    request.mutable_range()->set_start_key(range.start);
    request.mutable_range()->set_end_key(range.end);
    request.set_key_prefix_bytes(static_cast<uint32_t>(codec.ToRequestKey("").size()));
  }
  static void Merge(const Response& response, Result& result) {
    result += {{response.crc64_xor(), response.keys(), response.bytes()}, response.hash_sum()};
  }
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RANGE_OP_H_
