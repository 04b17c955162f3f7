// Lends the storage of short-lived vectors. Thousands of Raft groups would otherwise allocate it
// for each use, or each keep their own, which has left the cache by the next use.
//
// Not thread-safe.
#ifndef FLOTILLA_COMMON_BASE_VECTOR_POOL_H_
#define FLOTILLA_COMMON_BASE_VECTOR_POOL_H_

#include <cstddef>
#include <utility>
#include <vector>

namespace flotilla {

template <typename T>
class VectorPool {
 public:
  static constexpr size_t kMaxBytes = 1 << 20;

  // If `items` has no storage, it gets that which was returned last.
  void Lend(std::vector<T>& items) {
    if (items.capacity() != 0 || spare_.empty()) return;
    items.swap(spare_.back());
    spare_.pop_back();
    bytes_ -= items.capacity() * sizeof(T);
  }
  // Empties `items`, and takes its storage unless the pool is full.
  void Return(std::vector<T>& items) {
    if (items.capacity() != 0) Take(items);
  }

 private:
  void Take(std::vector<T>& items) {
    const size_t bytes = items.capacity() * sizeof(T);
    items.clear();
    if (bytes_ + bytes > kMaxBytes) return;
    bytes_ += bytes;
    spare_.push_back(std::move(items));
  }

  std::vector<std::vector<T>> spare_;
  size_t bytes_ = 0;
};

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_VECTOR_POOL_H_
