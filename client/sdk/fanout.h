// An operation that is cut into parts by region, of which a bounded number are in flight.
//
// A part that turns out to reach beyond its region hands the rest to a new part, so the parts
// follow the regions as they are now. Thread-safe. A fanout owns itself: it is made by new, and
// deleted after Finish.
#ifndef FLOTILLA_CLIENT_SDK_FANOUT_H_
#define FLOTILLA_CLIENT_SDK_FANOUT_H_

#include <algorithm>
#include <cstddef>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "client/sdk/region_op.h"
#include "common/base/mutex.h"
#include "common/errors/errors.h"

namespace flotilla::client {

class Fanout {
 public:
  virtual ~Fanout() = default;

  // Starts the operation with these parts, in this order. Each part must end in PartDone.
  void StartParts(const std::vector<RegionOp*>& parts);
  // Starts `part` when there is room. REQUIRES: it is the first part, or another one is in flight.
  void Add(RegionOp* part);
  void PartDone(absl::Status status);

 protected:
  // After a failure the remaining parts fail without being sent, unless `is_best_effort`.
  explicit Fanout(size_t parallel, bool is_best_effort = false)
      : parallel_(std::max<size_t>(parallel, 1)), is_best_effort_(is_best_effort) {}

  // Sends `part`, or fails it if the operation has stopped.
  void Launch(RegionOp* part);
  // Called when all parts have ended, with an undetermined failure if any, else with the first.
  virtual void Finish(absl::Status status) = 0;

  // Subclasses also hold it while they merge the results of parts.
  Mutex mutex_;

 private:
  bool is_stopped() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return !status_.ok() && !is_best_effort_;
  }

  const size_t parallel_;
  const bool is_best_effort_;
  size_t active_ ABSL_GUARDED_BY(mutex_) = 0;
  // A stack, because the part that was cut last has the lowest keys.
  std::vector<RegionOp*> waiting_ ABSL_GUARDED_BY(mutex_);
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
};

// A call of the raw client that a fanout serves: its merged result, and where that goes.
template <typename Result>
struct RawCall {
  using OnDone = absl::AnyInvocable<void(absl::Status, Result) &&>;

  void End(absl::Status status) {
    scope.Record(status);
    std::exchange(on_done, nullptr)(std::move(status), std::move(result));
    scope.End();
  }

  OperationScope scope;
  OnDone on_done;
  Result result{};
};

struct NoResult {};

// Request keys in ascending order, and what keeps them alive.
struct Keys {
  // Sorts `keys` and drops duplicates.
  static Keys Of(std::vector<std::string> keys);

  std::vector<std::string_view> views;
  std::shared_ptr<const void> owner;
};

struct KeyFanoutOptions {
  // Sends one part at a time, in key order.
  bool is_sequential = false;
  // Sends the other parts although one has failed.
  bool is_best_effort = false;
  // Sends only the keys that share a request with the key at index `first`.
  bool is_one_request = false;
  size_t first = 0;
};

// One command on many keys, with a part for each region and bounded number of keys. `Op` is the
// RegionOp that sends the command. A request is built only when its part is sent, so memory does
// not grow with the number of keys. The hooks of different parts may run at the same time.
template <typename Op>
class KeyFanout : public Fanout {
 public:
  void Start(RetryBudget budget) {
    if (key_count() == 0) return StartParts({});
    Add(NewPart(budget, {options_.first, key_count()}));
  }

 protected:
  // The keys with the indexes [begin, end), of which a request takes up to `max_keys`.
  struct Slice {
    size_t begin;
    size_t end;
    size_t max_keys = std::numeric_limits<size_t>::max();
  };

  class Part final : public Op {
   public:
    template <typename... OpArguments>
    Part(KeyFanout* whole, Slice slice, OpArguments... arguments)
        : Op(arguments...), whole_(whole), slice_(slice) {}

    size_t begin() const { return slice_.begin; }
    size_t end() const { return slice_.end; }
    size_t size() const { return end() - begin(); }
    // Applies from the next attempt on, to this part and those that are cut from it.
    void LimitKeys(size_t max_keys) { slice_.max_keys = max_keys; }
    // Sends the part again, unless another one has failed.
    void Resend() { whole_->Launch(this); }
    void Done(absl::Status status) {
      KeyFanout* const whole = whole_;
      if (!status.ok()) whole->OnFailure(*this, status);
      delete this;
      whole->PartDone(std::move(status));
    }

   private:
    Locator::Position position() const override { return {whole_->key(begin())}; }
    Locator::Reach reach() const override {
      // Scattered keys skip regions, so no more routes than keys are loaded.
      return {size(), std::string(whole_->key(end() - 1)) + '\0'};
    }
    void FitTo(const CachedRegion& region) override {
      const Slice others{FittingEnd(region), end(), slice_.max_keys};
      slice_.end = others.begin;
      if (others.begin < others.end && !whole_->options_.is_one_request) {
        Part* const rest = whole_->NewPart(this->budget(), others);
        rest->set_maybe_applied(this->maybe_applied());
        whole_->Add(rest);
      }
      whole_->Fill(*this);
    }
    // The end of the keys that lie in `region` and fit into one request; at least one does.
    size_t FittingEnd(const CachedRegion& region) {
      // A store might not accept a larger request as one write.
      constexpr size_t kMaxBytes = 4 << 20;
      const ClientOptions& options = this->core().options();
      const size_t limit = begin() + std::min({size(), options.batch_keys, slice_.max_keys});
      size_t bytes = whole_->BytesAt(begin());
      size_t i = begin() + 1;
      for (; i < limit && region.range().Contains(whole_->key(i)); ++i) {
        bytes += whole_->BytesAt(i);
        if (bytes > std::min(options.batch_bytes, kMaxBytes)) break;
      }
      return i;
    }
    bool AskForLess(std::string_view error) override {
      if (!errors::Is(error, errors::kAnswerTooLarge) || size() <= 1) return false;
      LimitKeys(size() / 2);
      return true;
    }
    absl::StatusOr<bool> Accept() override { return true; }
    void Finish(absl::Status status) override {
      if (!status.ok()) return Done(std::move(status));
      whole_->OnResponse(*this);
    }

    KeyFanout* const whole_;
    Slice slice_;
  };

  KeyFanout(const Core& core, Keys keys, KeyFanoutOptions options)
      : Fanout(options.is_sequential ? 1 : core.options().batch_parallel, options.is_best_effort),
        keys_(std::move(keys)),
        options_(options) {}

  size_t key_count() const { return keys_.views.size(); }
  std::string_view key(size_t i) const { return keys_.views[i]; }
  // Replaces the `keys` of the part's request.
  void FillKeys(Part& part) {
    part.request().clear_keys();
    for (size_t i = part.begin(); i < part.end(); ++i) {
      part.request().add_keys(key(i).data(), key(i).size());
    }
  }

  virtual Part* NewPart(RetryBudget budget, Slice slice) = 0;
  // The bytes that the key at index `i` adds to a request.
  virtual size_t BytesAt(size_t i) const { return key(i).size(); }
  // Builds the part's request before each attempt.
  virtual void Fill(Part& part) = 0;
  // Must lead to Done of the part, or to another attempt.
  virtual void OnResponse(Part& part) = 0;
  // Also called for parts that are not sent because another one has failed.
  virtual void OnFailure(Part& /*part*/, const absl::Status& /*status*/) {}

 private:
  const Keys keys_;
  const KeyFanoutOptions options_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_FANOUT_H_
