// One request to one region, until it is answered: locate, send, judge the answer, repair the
// routes, wait, send again.
//
//   Start -> locate the region -> FitTo(region) -> connect to its target -> Send
//         -> answered: Accept, which ends the operation or moves it on (a scan's next page)
//         -> refused: ReactTo..., repair the caches, wait as the arm asks, Start again
//         -> no retry left: Finish(status)
//
// Runs on the caller's thread first, later on the RPC threads and the executor, never on two at
// once. An operation owns itself: it is made by new and gone after Finish.
#ifndef FLOTILLA_CLIENT_SDK_REGION_OP_H_
#define FLOTILLA_CLIENT_SDK_REGION_OP_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "client/sdk/backoff.h"
#include "client/sdk/core.h"
#include "client/sdk/locator.h"
#include "client/sdk/reaction.h"
#include "client/sdk/store_rpc.h"

namespace flotilla::client {

// What an operation that has ended with `status` passes to its callback.
template <typename T>
absl::StatusOr<T> ValueUnless(const absl::Status& status, T value) {
  if (!status.ok()) return status;
  return value;
}

// What may be done when it is unknown whether a request took effect, or still will: a copy of it
// may be delayed in the network for any time and be executed after later writes.
enum class Effect {
  kRead,             // Ask again; it has none.
  kRepeatableWrite,  // Ask again: a late copy does no harm. Undetermined if no answer comes at all.
  kOnceWrite,        // Never again: Undetermined at once.
};

class RegionOp {
 public:
  virtual ~RegionOp() = default;
  RegionOp(const RegionOp&) = delete;
  RegionOp& operator=(const RegionOp&) = delete;

  // Ends in Finish, maybe before it returns.
  void Start();
  // Ends it without another attempt. A write that may have been applied ends as undetermined.
  void Fail(absl::Status error);

 protected:
  RegionOp(Core* core, Effect effect, RetryBudget budget)
      : core_(core), budget_(budget), effect_(effect) {}

  // Where to go, in request keys.
  virtual Locator::Position position() const = 0;
  // And how far it goes from there; by default no further than that region.
  virtual Locator::Reach reach() const { return {}; }
  // The peer for the next attempt.
  virtual PeerRoute ChooseTarget(const CachedRegion& region) { return region.target(); }
  // Whether a replica in the client's zone may answer in the place of that peer.
  virtual bool MayReadNearby() const { return false; }
  virtual Reaction ReactTo(const errorpb::Error& error) const { return ReactToRegionError(error); }
  // Makes the request fit `region`: what reaches beyond it is cut off and taken care of elsewhere.
  // Called before each attempt.
  virtual void FitTo(const CachedRegion& region) = 0;
  virtual kvrpcpb::Context* mutable_context() = 0;
  virtual void Send(StoreConnection& store, env::Instant deadline, rpc::Done done) = 0;
  // The region error in the response; null: none.
  virtual const errorpb::Error* region_error() const = 0;
  // The command's own error in the response; empty: none.
  virtual std::string_view command_error() const = 0;
  // Makes the request ask for less, because its answer would be too large for the store. False when
  // that is not what `error` says, or when there is no less.
  virtual bool AskForLess(std::string_view /*error*/) { return false; }
  // Processes the response. True: the operation is done. False: continue from position(). An error
  // if the response is malformed.
  virtual absl::StatusOr<bool> Accept() = 0;
  // The end; OK or what went wrong. `this` may be deleted by it.
  virtual void Finish(absl::Status status) = 0;

  Core& core() { return *core_; }
  const RetryBudget& budget() const { return budget_; }
  // The region of the latest attempt. REQUIRES: there was one.
  const CachedRegion& region() const { return *region_; }
  Effect effect() const { return effect_; }
  // A part of a batch is as undetermined as the whole from which it was cut.
  bool maybe_applied() const { return maybe_applied_; }
  void set_maybe_applied(bool value) { maybe_applied_ = value; }

 private:
  env::Duration PatienceWithPd(bool has_fallback) const;
  void OnLocated(absl::StatusOr<RegionRef> region);
  void OnConnected(absl::StatusOr<std::shared_ptr<StoreConnection>> store);
  void MaybeTurnToZone();
  // True: the next attempt has begun.
  bool LeaveNearReplica(const absl::Status& status);
  void Attempt(StoreConnection& store);
  void FillContext();
  void OnAnswer(absl::Status status);
  void OnRefused(Reaction reaction);
  void Repair(Reaction& reaction);
  bool FollowsHintTo(StoreId store);
  void ForgetRegion();
  void RetryAfter(BackoffKind kind, env::Duration min_wait, absl::Status error);

  Core* const core_;
  RetryBudget budget_;
  RegionRef region_;
  std::shared_ptr<StoreConnection> store_;
  PeerRoute target_;
  const Effect effect_;
  bool begins_step_ = true;
  bool maybe_applied_ = false;
  // After the replica in the client's zone has failed, the step goes on without it.
  enum class Nearby { kUntried, kAsked, kTried } nearby_ = Nearby::kUntried;
  // Peers of the same route that failed: after all of them PD is asked for the route again.
  uint32_t failed_peers_ = 0;
  StoreId unreachable_;  // The last store that did not answer.
  uint32_t hints_to_unreachable_ = 0;
};

// A RegionOp whose request and response are one pair of messages of the protocol.
template <auto kMethod, typename Base>
class MessageOp : public Base {
 public:
  using Request = typename StoreCall<kMethod>::Request;
  using Response = typename StoreCall<kMethod>::Response;

  Request& request() { return request_; }
  Response& response() { return response_; }

 protected:
  using Base::Base;

  kvrpcpb::Context* mutable_context() final { return request_.mutable_context(); }
  void Send(StoreConnection& store, env::Instant deadline, rpc::Done done) final {
    response_.Clear();
    store.Call(*kMethod, request_, &response_, deadline, std::move(done));
  }
  const errorpb::Error* region_error() const final {
    return response_.has_region_error() ? &response_.region_error() : nullptr;
  }

  Request request_;
  Response response_;
};

// A raw request, whose response may have an error as text.
template <auto kMethod>
class TypedRegionOp : public MessageOp<kMethod, RegionOp> {
 protected:
  using MessageOp<kMethod, RegionOp>::MessageOp;

  bool MayReadNearby() const override { return this->effect() == Effect::kRead; }
  std::string_view command_error() const override {
    const auto& response = this->response_;
    if constexpr (requires { response.error(); }) {
      return response.error();
    } else if constexpr (requires { response.kvs(); }) {
      return ErrorIn(response.kvs());
    } else if constexpr (requires { response.pairs(); }) {
      return ErrorIn(response.pairs());
    } else {
      return {};
    }
  }

 private:
  // Answers that have no other place for an error hold one pair that stands for it.
  template <typename Pairs>
  static std::string_view ErrorIn(const Pairs& pairs) {
    if (pairs.empty() || !pairs[0].has_error()) return {};
    const std::string& abort = pairs[0].error().abort();
    return abort.empty() ? std::string_view("no reason is given") : abort;
  }
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_REGION_OP_H_
