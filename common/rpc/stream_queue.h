// What waits to be sent on a stream: any thread pushes, the loop thread takes as much as one
// message may hold. Bounded by count and bytes.
#ifndef FLOTILLA_COMMON_RPC_STREAM_QUEUE_H_
#define FLOTILLA_COMMON_RPC_STREAM_QUEUE_H_

#include <cstddef>
#include <utility>
#include <vector>

#include "common/base/mutex.h"

namespace flotilla::rpc {

template <typename T>
class StreamQueue {
 public:
  StreamQueue(size_t max_items, size_t max_bytes) : max_items_(max_items), max_bytes_(max_bytes) {}

  // False, and `item` untouched, when it does not fit. `bytes`: what the item weighs.
  [[nodiscard]] bool TryPush(T&& item, size_t bytes) {
    MutexLock lock(mutex_);
    if (items_.size() - first_ >= max_items_ || bytes_ + bytes > max_bytes_) return false;
    items_.emplace_back(std::move(item), bytes);
    bytes_ += bytes;
    return true;
  }

  // Hands items to `take(T&&)`, at least one if there is any, until `max_items` were taken or their
  // bytes reach `max_bytes`. Returns how many. `take` must not use the queue.
  template <typename Take>
  size_t TakeUpTo(size_t max_items, size_t max_bytes, Take take) {
    MutexLock lock(mutex_);
    size_t taken = 0, taken_bytes = 0;
    while (first_ < items_.size() && taken < max_items && (taken == 0 || taken_bytes < max_bytes)) {
      auto [item, bytes] = std::move(items_[first_++]);
      take(std::move(item));
      taken_bytes += bytes;
      ++taken;
    }
    if (2 * first_ >= items_.size()) DropTaken();
    bytes_ -= taken_bytes;
    return taken;
  }

  size_t Clear() {
    MutexLock lock(mutex_);
    const size_t dropped = items_.size() - first_;
    first_ = items_.size();
    DropTaken();
    bytes_ = 0;
    return dropped;
  }

  size_t size() const {
    MutexLock lock(mutex_);
    return items_.size() - first_;
  }
  size_t bytes() const {
    MutexLock lock(mutex_);
    return bytes_;
  }

 private:
  // The storage is used again, unless a flood has made it large.
  void DropTaken() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    constexpr size_t kMaxKept = 1024;
    items_.erase(items_.begin(), items_.begin() + static_cast<ptrdiff_t>(std::exchange(first_, 0)));
    if (items_.empty() && items_.capacity() > kMaxKept) items_.shrink_to_fit();
  }

  const size_t max_items_;
  const size_t max_bytes_;
  mutable Mutex mutex_;
  // Those before first_ were taken. A deque would allocate for each item as large as an envelope.
  std::vector<std::pair<T, size_t>> items_ ABSL_GUARDED_BY(mutex_);
  size_t first_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_STREAM_QUEUE_H_
