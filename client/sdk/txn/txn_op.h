// One transactional request to one region, on the threads of region_op.h.
//
// Such a request may be repeated even after an unknown outcome, because the store answers with
// what the first copy did. So it is retried like a read, and the commit checks maybe_applied().
#ifndef FLOTILLA_CLIENT_SDK_TXN_TXN_OP_H_
#define FLOTILLA_CLIENT_SDK_TXN_TXN_OP_H_

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/sdk/fanout.h"
#include "client/sdk/region_op.h"
#include "client/sdk/txn/services.h"

namespace flotilla::client::txn {

struct Resolution;

class TxnOpBase : public RegionOp {
 public:
  using RegionOp::budget;
  using RegionOp::maybe_applied;

  // Resolves or waits for the `locks` that a read at `version` has met, and sends the read again.
  // Ends in Finish.
  void ReadPast(Timestamp version, Locks locks);
  // From the next attempt on, a read at `version` passes the locks that were resolved or pushed.
  void PassLocks(Timestamp version, const Resolution& resolution);
  // Sends the request again after a backoff. False, without effect, if that would be after the
  // deadline, or more than `patience` after the first wait.
  bool ResendAfterLock(env::Duration patience);
  // What is left of `patience`, which counts from the first call.
  env::Duration PatienceLeft(env::Duration patience);

 protected:
  TxnOpBase(Services* services, RetryBudget budget, ReadFrom read_from = ReadFrom::kLeader,
            Effect effect = Effect::kRead)
      : RegionOp(&services->core(), effect, budget), services_(services), read_from_(read_from) {}
  // For requests that serve raw keys too. Those have no `services`, and meet no locks.
  TxnOpBase(Core* core, Services* services, RetryBudget budget, Effect effect)
      : RegionOp(core, effect, budget), services_(services), read_from_(ReadFrom::kLeader) {}

  Services& services() { return *services_; }
  // Resets the state of retries before a new request, such as a scan's next page.
  void BeginNextRequest();

  // Deletes the operation, and then calls back with `status` if that is a failure, else `result`.
  template <typename T>
  void End(Callback<T> callback, absl::Status status, T result) {
    delete this;
    if (!status.ok()) return std::move(callback)(std::move(status));
    std::move(callback)(std::move(result));
  }

  absl::StatusOr<bool> Accept() override { return true; }
  std::string_view command_error() const override { return {}; }
  Reaction ReactTo(const errorpb::Error& error) const override;

 private:
  PeerRoute ChooseTarget(const CachedRegion& region) override;

  Services* const services_;
  const ReadFrom read_from_;
  bool has_tried_replica_ = false;
  int lock_waits_ = 0;
  std::optional<env::Instant> waiting_since_;
};

template <auto kMethod>
class TxnOp : public MessageOp<kMethod, TxnOpBase> {
 protected:
  using MessageOp<kMethod, TxnOpBase>::MessageOp;

  bool MayReadNearby() const override {
    using Request = typename StoreCall<kMethod>::Request;
    if constexpr (std::is_same_v<Request, kvrpcpb::GetRequest> ||
                  std::is_same_v<Request, kvrpcpb::BatchGetRequest> ||
                  std::is_same_v<Request, kvrpcpb::ScanRequest>) {
      // A read without a timestamp must see the leader's memory locks.
      return this->request_.version() != kMaxTimestamp;
    }
    return false;
  }
};

// A transactional command on many keys. Its parts may resolve locks and wait between attempts.
template <auto kMethod, typename Base = KeyFanout<TxnOp<kMethod>>>
class TxnFanout : public Base {
 protected:
  using Part = typename Base::Part;

  TxnFanout(Services* services, Keys keys, KeyFanoutOptions options = {},
            ReadFrom read_from = ReadFrom::kLeader)
      : Base(services->core(), std::move(keys), options),
        services_(services),
        read_from_(read_from) {}

  Services& services() { return *services_; }

 private:
  Part* NewPart(RetryBudget budget, typename Base::Slice slice) final {
    return new Part(this, slice, services_, budget, read_from_);
  }

  Services* const services_;
  const ReadFrom read_from_;
};

// A request to the region of one key. Owns itself.
template <auto kMethod>
class KeyCall final : public TxnOp<kMethod> {
 public:
  using Response = typename TxnOp<kMethod>::Response;

  static void Run(Services* services, RetryBudget budget, std::string key,
                  typename TxnOp<kMethod>::Request request, Callback<Response> callback) {
    auto* call = new KeyCall(services, budget, std::move(key), std::move(callback));
    call->request() = std::move(request);
    call->Start();
  }

 private:
  KeyCall(Services* services, RetryBudget budget, std::string key, Callback<Response> callback)
      : TxnOp<kMethod>(services, budget), key_(std::move(key)), callback_(std::move(callback)) {}

  Locator::Position position() const override { return {key_}; }
  void FitTo(const CachedRegion&) override {}
  void Finish(absl::Status status) override {
    this->End(std::move(callback_), std::move(status), std::move(this->response()));
  }

  const std::string key_;
  Callback<Response> callback_;
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_TXN_OP_H_
