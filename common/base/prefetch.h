// With thousands of Raft groups, the next one is never in the CPU's cache. A loop that knows it in
// advance lets its lines load together, while it works on the present one.
#ifndef FLOTILLA_COMMON_BASE_PREFETCH_H_
#define FLOTILLA_COMMON_BASE_PREFETCH_H_

#include <cstddef>

namespace flotilla {

// `object` may be null.
template <typename T>
void Prefetch(const T* object, size_t bytes = sizeof(T)) {
  constexpr size_t kLineBytes = 64;
  if (object == nullptr) return;
  for (size_t at = 0; at < bytes; at += kLineBytes)
    __builtin_prefetch(reinterpret_cast<const char*>(object) + at, /*rw=*/1);
}

// Loads the lines that hold [begin, end).
inline void PrefetchRange(const void* begin, const void* end) {
  const auto* const first = static_cast<const char*>(begin);
  Prefetch(first, static_cast<size_t>(static_cast<const char*>(end) - first));
  __builtin_prefetch(static_cast<const char*>(end) - 1, /*rw=*/1);
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_PREFETCH_H_
