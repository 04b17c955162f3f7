// A queue that is usually empty or holds an item or two, and then takes no memory besides its own.
// std::deque allocates 576 bytes even when it is empty, and moves through them: with thousands of
// Raft groups, each use would be a cache miss.
//
// Not thread-safe. Any change invalidates references and iterators.
#ifndef FLOTILLA_COMMON_BASE_FIFO_H_
#define FLOTILLA_COMMON_BASE_FIFO_H_

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/container/inlined_vector.h"

// InlinedVector moves an empty vector by copying its unused bytes, of which GCC warns.
#pragma GCC diagnostic push
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#pragma GCC diagnostic ignored "-Wuninitialized"
#endif

namespace flotilla {

template <typename T, size_t kInline = 1>
class Fifo {
 public:
  Fifo() = default;
  Fifo(const Fifo&) = default;
  Fifo& operator=(const Fifo&) = default;
  Fifo(Fifo&& other) noexcept : items_(std::move(other.items_)), popped_(other.popped_) {
    other.clear();
  }
  Fifo& operator=(Fifo&& other) noexcept {
    items_ = std::move(other.items_);
    popped_ = other.popped_;
    other.clear();
    return *this;
  }

  bool empty() const { return items_.empty(); }
  size_t size() const { return items_.size() - popped_; }

  T* begin() { return items_.data() + popped_; }
  T* end() { return items_.data() + items_.size(); }
  const T* begin() const { return items_.data() + popped_; }
  const T* end() const { return items_.data() + items_.size(); }
  T& operator[](size_t i) { return begin()[i]; }
  const T& operator[](size_t i) const { return begin()[i]; }
  T& front() { return *begin(); }
  const T& front() const { return *begin(); }
  T& back() { return items_.back(); }
  const T& back() const { return items_.back(); }

  void push_back(T item) { items_.push_back(std::move(item)); }
  // In amortized constant time for each item. REQUIRES: count <= size().
  void pop_front(size_t count = 1) {
    if (count == size()) return clear();
    // What they own is released now, their places later.
    for (size_t i = 0; i < count; ++i) (*this)[i] = T();
    popped_ += count;
    if (popped_ < size()) return;
    items_.erase(items_.begin(), items_.begin() + std::exchange(popped_, 0));
    // A queue that is never empty would keep the places of its longest backlog.
    if (items_.capacity() > std::max<size_t>(64, 4 * size())) items_.shrink_to_fit();
  }
  // Keeps the first `count`. REQUIRES: count <= size().
  void Truncate(size_t count) {
    if (count == 0) return clear();
    items_.erase(begin() + count, end());
  }
  template <typename Predicate>
  void EraseIf(Predicate predicate) {
    Truncate(static_cast<size_t>(std::remove_if(begin(), end(), predicate) - begin()));
  }
  void clear() {
    items_.clear();
    popped_ = 0;
  }

 private:
  absl::InlinedVector<T, kInline> items_;
  // Invariant: less than items_.size(), or both are 0.
  size_t popped_ = 0;
};

}  // namespace flotilla

#pragma GCC diagnostic pop

#endif  // FLOTILLA_COMMON_BASE_FIFO_H_
