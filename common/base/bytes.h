// Shared immutable payloads, and the border between std::string_view and Debian's
// absl::string_view.
//
// The project's string view is std::string_view. Debian's abseil is built without it, so its own
// absl::string_view is another type: ToAbsl and FromAbsl convert at calls into abseil.
#ifndef FLOTILLA_COMMON_BASE_BYTES_H_
#define FLOTILLA_COMMON_BASE_BYTES_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/string_view.h"

namespace flotilla {

inline absl::string_view ToAbsl(std::string_view s) { return {s.data(), s.size()}; }
inline std::string_view FromAbsl(absl::string_view s) { return {s.data(), s.size()}; }

// Without any of `chars` at either end.
inline std::string_view Trimmed(std::string_view text, std::string_view chars) {
  const size_t begin = text.find_first_not_of(chars);
  if (begin == text.npos) return "";
  return text.substr(begin, text.find_last_not_of(chars) - begin + 1);
}

// A byte string that is never changed, so that copies share it: an entry's payload is held by the
// log, by each follower's message and by the applier at once. Thread-safe as a shared_ptr is.
//
// A shared_ptr to a string would take two allocations, and a cache miss to learn the size.
class Bytes {
 public:
  Bytes() = default;
  // REQUIRES: `data` has less than 4 GiB.
  explicit Bytes(std::string_view data);
  static Bytes Join(std::initializer_list<std::string_view> parts);
  Bytes(const Bytes& other) : holders_(other.holders_), offset_(other.offset_), size_(other.size_) {
    if (holders_ != nullptr) holders_->fetch_add(1, std::memory_order_relaxed);
  }
  Bytes(Bytes&& other) noexcept
      : holders_(std::exchange(other.holders_, nullptr)),
        offset_(other.offset_),
        size_(std::exchange(other.size_, 0)) {}
  Bytes& operator=(Bytes other) noexcept {
    std::swap(holders_, other.holders_);
    offset_ = other.offset_;
    size_ = other.size_;
    return *this;
  }
  ~Bytes() {
    if (holders_ != nullptr) Release();
  }

  std::string_view view() const { return empty() ? "" : std::string_view(text(), size_); }
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // The result shares the memory, and keeps all of it alive. REQUIRES: `part` lies within view().
  Bytes Part(std::string_view part) const {
    if (part.empty()) return {};
    Bytes shared = *this;
    shared.offset_ += static_cast<uint32_t>(part.data() - text());
    shared.size_ = static_cast<uint32_t>(part.size());
    return shared;
  }

  friend bool operator==(const Bytes& a, const Bytes& b) { return a.view() == b.view(); }

 private:
  using Count = std::atomic<size_t>;

  char* text() const { return reinterpret_cast<char*>(holders_ + 1) + offset_; }
  void Allocate(size_t size);
  void Release();

  // The text follows it in the same allocation.
  Count* holders_ = nullptr;
  uint32_t offset_ = 0;
  uint32_t size_ = 0;
};

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_BYTES_H_
