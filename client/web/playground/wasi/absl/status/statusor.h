// The part of absl::StatusOr that the Raft core uses, for the WebAssembly build only (status.h).
#ifndef FLOTILLA_CLIENT_WEB_PLAYGROUND_WASI_ABSL_STATUS_STATUSOR_H_
#define FLOTILLA_CLIENT_WEB_PLAYGROUND_WASI_ABSL_STATUS_STATUSOR_H_

#include <optional>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"

namespace absl {

// Access to the value of an error aborts.
template <typename T>
class [[nodiscard]] StatusOr {
 public:
  StatusOr(Status status) : status_(std::move(status)) {}
  template <typename U = T, typename = std::enable_if_t<std::is_convertible_v<U&&, T>>>
  StatusOr(U&& value) : value_(std::in_place, std::forward<U>(value)) {}

  bool ok() const { return value_.has_value(); }
  const Status& status() const { return status_; }

  T& operator*() & { return value_.value(); }
  const T& operator*() const& { return value_.value(); }
  T&& operator*() && { return std::move(value_.value()); }
  T* operator->() { return &value_.value(); }
  const T* operator->() const { return &value_.value(); }

 private:
  Status status_;
  std::optional<T> value_;
};

}  // namespace absl

#endif  // FLOTILLA_CLIENT_WEB_PLAYGROUND_WASI_ABSL_STATUS_STATUSOR_H_
