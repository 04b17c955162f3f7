// A setting that one thread may change while others read it. Copies share the value, so a component
// that keeps its struct of options follows the changes.
#ifndef FLOTILLA_COMMON_BASE_TUNABLE_H_
#define FLOTILLA_COMMON_BASE_TUNABLE_H_

#include <atomic>
#include <concepts>
#include <memory>

namespace flotilla {

template <typename T>
class Tunable {
 public:
  // It is implicit, so that the setting is initialized and assigned like a plain member. An
  // assignment leaves earlier copies unchanged, and is not thread-safe.
  template <std::convertible_to<T> From>
  Tunable(From value)  // NOLINT(google-explicit-constructor)
      : value_(std::make_shared<std::atomic<T>>(T(value))) {}
  // It has no move operations, which would leave it without a value.
  Tunable(const Tunable&) = default;
  Tunable& operator=(const Tunable&) = default;

  // Changes all copies.
  void Set(T value) { value_->store(value, std::memory_order_relaxed); }
  // Two reads may differ, so a calculation reads it once.
  T operator*() const { return value_->load(std::memory_order_relaxed); }

 private:
  std::shared_ptr<std::atomic<T>> value_;
};

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_TUNABLE_H_
