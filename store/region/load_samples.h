// Some of the requests that a busy region serves: they show where in its range the load lies, and
// so where a split would halve it.
//
// Thread-safe. A request of a region that is not sampled pays for one load of an atomic; one that
// is sampled never waits.
#ifndef FLOTILLA_STORE_REGION_LOAD_SAMPLES_H_
#define FLOTILLA_STORE_REGION_LOAD_SAMPLES_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace flotilla::store {

// One request. Keys are those of the engine, with the suffix of a transactional record if any.
struct LoadSample {
  std::string key;
  // The last key that a scan returned; empty: the request is for `key` alone.
  std::string last_key;
  uint64_t bytes = 0;
};

class LoadSamples {
 public:
  // At most this many samples are kept between two calls of Take.
  static constexpr size_t kMax = 64;

  // From now on about one request in `one_in` is sampled; 0: none.
  void SetRate(uint32_t one_in) { one_in_.store(one_in, std::memory_order_relaxed); }

  // Call once for each request; true: give it to Add.
  bool IsDue() {
    const uint32_t one_in = one_in_.load(std::memory_order_relaxed);
    if (one_in == 0) [[likely]]
      return false;
    // The counter is hashed. Otherwise, for clients that loop over their keys, every n-th request
    // could always hit the same keys.
    uint64_t mixed = seen_.fetch_add(1, std::memory_order_relaxed) + 0x9E3779B97F4A7C15;
    mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
    mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
    return (mixed >> 32) % one_in == 0;
  }
  // Drops the sample if there are enough, or if another thread is in Add or Take.
  void Add(LoadSample sample) {
    if (in_use_.test_and_set(std::memory_order_acquire)) return;
    if (samples_.size() < kMax) samples_.push_back(std::move(sample));
    in_use_.clear(std::memory_order_release);
  }
  // Returns the samples since the last call; none if another thread is in Add or Take.
  std::vector<LoadSample> Take() {
    if (in_use_.test_and_set(std::memory_order_acquire)) return {};
    std::vector<LoadSample> taken = std::exchange(samples_, {});
    in_use_.clear(std::memory_order_release);
    return taken;
  }

 private:
  std::atomic<uint32_t> one_in_{0};
  std::atomic_flag in_use_;
  std::atomic<uint64_t> seen_{0};
  std::vector<LoadSample> samples_;  // Only the thread that has set `in_use_` may touch it.
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_LOAD_SAMPLES_H_
