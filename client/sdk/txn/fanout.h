// One command on many keys: a part for each region and bounded number of keys, a bounded number of
// parts in flight. A request is built only when its part is sent, so memory does not grow with the
// number of keys.
//
// As in join.h, a part that reaches beyond its region hands the rest to a new part. Unlike there, a
// part may resolve locks and wait before it is sent again. The hooks of different parts may run at
// the same time. Owns itself: it is made by new and gone after Finish.
#ifndef FLOTILLA_CLIENT_SDK_TXN_FANOUT_H_
#define FLOTILLA_CLIENT_SDK_TXN_FANOUT_H_

#include <algorithm>
#include <cstddef>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/sdk/txn/txn_op.h"
#include "common/base/mutex.h"

namespace flotilla::client::txn {

// Request keys in ascending order, and what keeps them alive.
struct Keys {
  // Sorts them and drops duplicates.
  static Keys Of(std::vector<std::string> keys) {
    std::sort(keys.begin(), keys.end());
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    auto owner = std::make_shared<const std::vector<std::string>>(std::move(keys));
    return {{owner->begin(), owner->end()}, owner};
  }

  std::vector<std::string_view> views;
  std::shared_ptr<const void> owner;
};

struct FanoutOptions {
  // One part at a time, in key order.
  bool is_sequential = false;
  // After a part has failed the others continue.
  bool is_best_effort = false;
  // Only the keys that share a request with the key at `first` are sent.
  bool is_one_request = false;
  size_t first = 0;
  ReadFrom read_from = ReadFrom::kLeader;
};

template <auto kMethod>
class Fanout {
 public:
  virtual ~Fanout() = default;
  Fanout(const Fanout&) = delete;
  Fanout& operator=(const Fanout&) = delete;

  void Start(RetryBudget budget) {
    if (keys_.views.empty()) return End(absl::OkStatus());
    Add(new Part(this, budget, options_.first, keys_.views.size()));
  }

 protected:
  // The keys [begin, end).
  class Part final : public TxnOp<kMethod> {
   public:
    Part(Fanout* whole, RetryBudget budget, size_t begin, size_t end)
        : TxnOp<kMethod>(whole->services_, budget, whole->options_.read_from),
          whole_(whole),
          begin_(begin),
          end_(end) {}

    size_t begin() const { return begin_; }
    size_t end() const { return end_; }
    size_t size() const { return end_ - begin_; }
    // From the next attempt on, for this part and those that are cut from it.
    void LimitKeys(size_t most) { most_keys_ = most; }
    // Sends it again, unless another part has failed.
    void Resend() { whole_->Launch(this); }
    void Done(absl::Status status) {
      Fanout* const whole = whole_;
      if (!status.ok()) whole->OnFailure(*this, status);
      delete this;
      whole->PartDone(std::move(status));
    }

   private:
    Locator::Position position() const override { return {whole_->key(begin_)}; }
    Locator::Reach reach() const override {
      return {size(), std::string(whole_->key(end_ - 1)) + '\0'};
    }
    void FitTo(const CachedRegion& region) override {
      const size_t rest_end = std::exchange(end_, FittingEnd(region));
      if (end_ < rest_end && !whole_->options_.is_one_request) {
        auto* rest = new Part(whole_, this->budget(), end_, rest_end);
        rest->set_maybe_applied(this->maybe_applied());
        rest->most_keys_ = most_keys_;
        whole_->Add(rest);
      }
      whole_->Fill(*this);
    }
    size_t FittingEnd(const CachedRegion& region) {
      constexpr size_t kMostBytes = 4 << 20;
      const ClientOptions& options = this->core().options();
      const size_t most = begin_ + std::min({size(), options.batch_keys, most_keys_});
      size_t bytes = whole_->BytesAt(begin_);
      size_t i = begin_ + 1;
      for (; i < most && region.range().Contains(whole_->key(i)); ++i) {
        bytes += whole_->BytesAt(i);
        if (bytes > std::min(options.batch_bytes, kMostBytes)) break;
      }
      return i;
    }
    void Finish(absl::Status status) override {
      if (!status.ok()) return Done(std::move(status));
      whole_->OnResponse(*this);
    }

    Fanout* const whole_;
    const size_t begin_;
    size_t end_;
    size_t most_keys_ = std::numeric_limits<size_t>::max();
  };

  Fanout(Services* services, Keys keys, FanoutOptions options = {})
      : services_(services), keys_(std::move(keys)), options_(options) {}

  Services& services() { return *services_; }
  size_t key_count() const { return keys_.views.size(); }
  std::string_view key(size_t i) const { return keys_.views[i]; }
  // Replaces the `keys` of the part's request.
  template <typename KeyedPart>
  void FillKeys(KeyedPart& part) {
    part.request().clear_keys();
    for (size_t i = part.begin(); i < part.end(); ++i) {
      part.request().add_keys(key(i).data(), key(i).size());
    }
  }

  // What that key adds to a request.
  virtual size_t BytesAt(size_t i) const { return key(i).size(); }
  // Builds the part's request before each attempt.
  virtual void Fill(Part& part) = 0;
  // Must lead to Done of the part, or to another attempt.
  virtual void OnResponse(Part& part) = 0;
  // Also called for parts that are not sent because another one has failed.
  virtual void OnFailure(Part& /*part*/, const absl::Status& /*status*/) {}
  // With the first failure, when all parts have ended.
  virtual void Finish(absl::Status status) = 0;

 private:
  void Add(Part* part) {
    const size_t parallel = options_.is_sequential ? 1 : services_->core().options().batch_parallel;
    {
      MutexLock lock(parts_mutex_);
      if (active_ > 0 && active_ >= parallel) return waiting_.push_back(part);
      ++active_;
    }
    Launch(part);
  }
  void Launch(Part* part) {
    absl::Status failure;
    if (!options_.is_best_effort) {
      MutexLock lock(parts_mutex_);
      failure = status_;
    }
    if (!failure.ok()) return part->Done(std::move(failure));
    part->Start();
  }
  void PartDone(absl::Status status) {
    Part* next = nullptr;
    {
      MutexLock lock(parts_mutex_);
      status_.Update(status);
      status = status_;
      if (!waiting_.empty()) {
        // The part that was cut last has the lowest keys.
        next = waiting_.back();
        waiting_.pop_back();
      } else if (--active_ > 0) {
        return;
      }
    }
    if (next != nullptr) return Launch(next);
    End(std::move(status));
  }
  void End(absl::Status status) {
    Finish(std::move(status));
    delete this;
  }

  Services* const services_;
  const Keys keys_;
  const FanoutOptions options_;
  Mutex parts_mutex_;
  size_t active_ ABSL_GUARDED_BY(parts_mutex_) = 0;
  std::vector<Part*> waiting_ ABSL_GUARDED_BY(parts_mutex_);
  absl::Status status_ ABSL_GUARDED_BY(parts_mutex_);
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_FANOUT_H_
