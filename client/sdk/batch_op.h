// Operations on many keys: a part for each region and bounded number of keys.
#ifndef FLOTILLA_CLIENT_SDK_BATCH_OP_H_
#define FLOTILLA_CLIENT_SDK_BATCH_OP_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/sdk/data_set.h"
#include "client/sdk/fanout.h"
#include "client/sdk/key_codec.h"
#include "client/sdk/region_op.h"
#include "client/sdk/store_rpc.h"
#include "common/base/status_macros.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// A `Spec` is a StoreCall and says how to fill and read its messages:
//   Result
//   Item                                      one element, in request keys
//   static const std::string& Key(const Item&);   static size_t Bytes(const Item&);
//   static void Add(const Item&, Request&);
//   static absl::Status Merge(const KeyCodec&, Response&, Result&);
template <typename Spec, typename Base = KeyFanout<TypedRegionOp<Spec::kMethod>>>
class BatchOp final : public Base {
 public:
  using Items = std::vector<typename Spec::Item>;
  using Call = RawCall<typename Spec::Result>;

  // REQUIRES: `items` are ordered by key.
  BatchOp(Call call, Effect effect, Items items)
      : Base(*call.scope.core(), KeysOf(items), {}),
        call_(std::move(call)),
        effect_(effect),
        items_(std::move(items)) {}

 private:
  using Part = typename Base::Part;

  static Keys KeysOf(const Items& items) {
    Keys keys;
    keys.views.reserve(items.size());
    for (const auto& item : items) keys.views.emplace_back(Spec::Key(item));
    return keys;
  }

  Part* NewPart(RetryBudget budget, typename Base::Slice slice) override {
    return new Part(this, slice, call_.scope.core(), effect_, budget);
  }
  size_t BytesAt(size_t i) const override { return Spec::Bytes(items_[i]); }
  void Fill(Part& part) override {
    part.request().Clear();
    for (size_t i = part.begin(); i < part.end(); ++i) Spec::Add(items_[i], part.request());
  }
  void OnResponse(Part& part) override {
    absl::Status status;
    {
      MutexLock lock(this->mutex_);
      status = Spec::Merge(call_.scope.core()->codec(), part.response(), call_.result);
    }
    part.Done(std::move(status));
  }
  void Finish(absl::Status status) override { call_.End(std::move(status)); }

  Call call_;
  const Effect effect_;
  const Items items_;
};

// The base of the calls whose items are keys.
template <auto kCall>
struct KeysSpec : StoreCall<kCall> {
  using Request = typename StoreCall<kCall>::Request;
  using Item = std::string;

  static const std::string& Key(const Item& item) { return item; }
  static size_t Bytes(const Item& item) { return item.size(); }
  static void Add(const Item& item, Request& request) { request.add_keys(item); }
};

struct BatchGetSpec : KeysSpec<&methods::kRawBatchGet> {
  using Result = RawClient::Pairs;

  static absl::Status Merge(const KeyCodec& codec, Response& response, Result& result) {
    for (kvrpcpb::KvPair& pair : *response.mutable_pairs()) {
      ASSIGN_OR_RETURN(const std::string_view key, codec.ToUserKey(pair.key()));
      result.push_back({std::string(key), std::move(*pair.mutable_value())});
    }
    return absl::OkStatus();
  }
};

struct BatchPutSpec : StoreCall<&methods::kRawBatchPut> {
  using Result = NoResult;
  using Item = TimedPair;

  static const std::string& Key(const Item& item) { return item.key; }
  static size_t Bytes(const Item& item) { return item.key.size() + item.value.size(); }
  static void Add(const Item& item, Request& request) {
    kvrpcpb::KvPair* pair = request.add_pairs();
    pair->set_key(item.key);
    pair->set_value(item.value);
    request.add_ttls(item.ttl_seconds);
  }
  static absl::Status Merge(const KeyCodec&, Response&, Result&) { return absl::OkStatus(); }
};

struct BatchDeleteSpec : KeysSpec<&methods::kRawBatchDelete> {
  using Result = NoResult;

  static absl::Status Merge(const KeyCodec&, Response&, Result&) { return absl::OkStatus(); }
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_BATCH_OP_H_
