// Operations on many keys: a part for each region and bounded number of keys.
#ifndef FLOTILLA_CLIENT_SDK_BATCH_OP_H_
#define FLOTILLA_CLIENT_SDK_BATCH_OP_H_

#include <algorithm>
#include <cstddef>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/sdk/data_set.h"
#include "client/sdk/join.h"
#include "client/sdk/key_codec.h"
#include "client/sdk/region_op.h"
#include "client/sdk/store_rpc.h"
#include "common/base/key_range.h"
#include "common/base/status_macros.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// A part larger than this might be more than a store accepts as one write.
inline constexpr size_t kMaxPartBytes = 4 << 20;

// A `Spec` is a StoreCall and says how to fill and read its messages:
//   Result
//   Item                                      one element, in request keys
//   static const std::string& Key(const Item&);   static size_t Bytes(const Item&);
//   static void Add(const Item&, Request&);       static void Clear(Request&);
//   static absl::Status Merge(const KeyCodec&, Response&, Result&);
template <typename Spec>
class BatchPart final : public TypedRegionOp<Spec::kMethod> {
 public:
  using Item = typename Spec::Item;
  using Whole = Join<typename Spec::Result>;

  // The items [begin, end) of `items`, which are ordered by key.
  struct Slice {
    std::shared_ptr<const std::vector<Item>> items;
    size_t begin;
    size_t end;
  };

  // REQUIRES: the slice is not empty.
  BatchPart(Core* core, Effect effect, RetryBudget budget, Whole* whole, Slice slice)
      : TypedRegionOp<Spec::kMethod>(core, effect, budget),
        whole_(whole),
        slice_(std::move(slice)) {}

 private:
  Locator::Position position() const override { return {Spec::Key(item(slice_.begin))}; }
  Locator::Reach reach() const override {
    // Scattered keys skip regions: no more routes than keys.
    return {slice_.end - slice_.begin, Spec::Key(item(slice_.end - 1)) + '\0'};
  }

  void FitTo(const CachedRegion& region) override {
    const size_t fitting_end = FittingEnd(region);
    if (fitting_end < slice_.end) {
      auto* rest = new BatchPart(&this->core(), this->effect(), this->budget(), whole_,
                                 {slice_.items, fitting_end, slice_.end});
      rest->set_maybe_applied(this->maybe_applied());
      rest->most_items_ = most_items_;
      slice_.end = fitting_end;
      whole_->Add(rest);
    }
    Spec::Clear(this->request_);
    for (size_t i = slice_.begin; i < slice_.end; ++i) Spec::Add(item(i), this->request_);
  }

  bool AskForLess(std::string_view error) override {
    const size_t items = slice_.end - slice_.begin;
    if (!error.starts_with("AnswerTooLarge") || items <= 1) return false;
    most_items_ = items / 2;
    return true;
  }

  // The end of the items that lie in `region` and fit into one request; at least one does.
  size_t FittingEnd(const CachedRegion& region) {
    const ClientOptions& options = this->core().options();
    const size_t most =
        std::min(slice_.end, slice_.begin + std::min(options.batch_keys, most_items_));
    const size_t most_bytes = std::min(options.batch_bytes, kMaxPartBytes);
    size_t bytes = Spec::Bytes(item(slice_.begin));
    size_t i = slice_.begin + 1;
    for (; i < most; ++i) {
      bytes += Spec::Bytes(item(i));
      if (bytes > most_bytes || !region.range().Contains(Spec::Key(item(i)))) break;
    }
    return i;
  }

  absl::StatusOr<bool> Accept() override {
    absl::Status status;
    whole_->Merge([&](typename Spec::Result& result) {
      status = Spec::Merge(this->core().codec(), this->response_, result);
    });
    if (!status.ok()) return status;
    return true;
  }

  void Finish(absl::Status status) override {
    Whole* const whole = whole_;
    delete this;
    whole->PartDone(std::move(status));
  }

  const Item& item(size_t i) const { return (*slice_.items)[i]; }

  Whole* const whole_;
  Slice slice_;
  size_t most_items_ = std::numeric_limits<size_t>::max();
};

// Of the calls whose items are keys.
template <auto kCall>
struct KeysSpec : StoreCall<kCall> {
  using Request = typename StoreCall<kCall>::Request;
  using Item = std::string;

  static const std::string& Key(const Item& item) { return item; }
  static size_t Bytes(const Item& item) { return item.size(); }
  static void Add(const Item& item, Request& request) { request.add_keys(item); }
  static void Clear(Request& request) { request.clear_keys(); }
};

struct BatchGetSpec : KeysSpec<&StoreConnection::RawBatchGet> {
  using Result = RawClient::Pairs;

  static absl::Status Merge(const KeyCodec& codec, Response& response, Result& result) {
    for (kvrpcpb::KvPair& pair : *response.mutable_pairs()) {
      ASSIGN_OR_RETURN(const std::string_view key, codec.ToUserKey(pair.key()));
      result.push_back({std::string(key), std::move(*pair.mutable_value())});
    }
    return absl::OkStatus();
  }
};

struct BatchPutSpec : StoreCall<&StoreConnection::RawBatchPut> {
  using Result = NoResult;
  using Item = TimedPair;

  static const std::string& Key(const Item& item) { return item.key; }
  static size_t Bytes(const Item& item) { return item.key.size() + item.value.size(); }
  static void Add(const Item& item, Request& request) {
    kvrpcpb::KvPair* pair = request.add_pairs();
    pair->set_key(item.key);
    pair->set_value(item.value);
    // Servers read `ttls`; older ones `ttl`, which is the same for all pairs here.
    request.add_ttls(item.ttl_seconds);
    request.set_ttl(item.ttl_seconds);
  }
  static void Clear(Request& request) {
    request.clear_pairs();
    request.clear_ttls();
  }
  static absl::Status Merge(const KeyCodec&, Response&, Result&) { return absl::OkStatus(); }
};

struct BatchDeleteSpec : KeysSpec<&StoreConnection::RawBatchDelete> {
  using Result = NoResult;

  static absl::Status Merge(const KeyCodec&, Response&, Result&) { return absl::OkStatus(); }
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_BATCH_OP_H_
