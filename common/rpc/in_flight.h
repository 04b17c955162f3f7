// Counts and limits a process's in-flight client requests and responses, by number and bytes: from
// the arrival of a request until its response is handed to the transport.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_IN_FLIGHT_H_
#define FLOTILLA_COMMON_RPC_IN_FLIGHT_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <functional>
#include <vector>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/metrics/registry.h"

namespace flotilla::rpc {

struct InFlightLimits {
  size_t requests = 100'000;
  size_t bytes = size_t{256} << 20;
};

class InFlight {
 public:
  // `metrics` must outlive it.
  InFlight(const InFlightLimits& limits, metrics::Registry* metrics);

  // OK: they are in flight until Leave. Otherwise ServerIsBusy. Requests of any size are let in as
  // long as there is room for small ones.
  absl::Status Enter(size_t requests, size_t bytes);
  // Like TryEnter, without counting a refusal: the requests will wait.
  bool TryEnter(size_t requests, size_t bytes);
  // Urgent requests may exceed the limits by a reserve, because those in flight may wait for them.
  bool HasReserve() const;
  // Calls `wake` once when TryEnter succeeds again, at once if it would. Any thread may.
  void AwaitRoom(std::function<void()> wake);
  // Requests that are being refused, or have grown by parsing, take memory too and count.
  void Grow(size_t requests, size_t bytes);
  void AddAnswer(size_t bytes);
  // `answer_bytes` are the part of `bytes` that AddAnswer has counted.
  void Leave(size_t requests, size_t bytes, size_t answer_bytes = 0);
  // ServerIsBusy while there is no room for any answer.
  absl::Status CheckBytes() const;
  // False while an answer of this size would have other requests refused, and waiting can help. It
  // cannot if requests take the room, because those may be waiting themselves.
  bool HasRoomFor(size_t answer_bytes) const {
    return bytes() + answer_bytes <= limits_.bytes ||
           answer_bytes_.load(std::memory_order_relaxed) <= of_a_stream_.bytes;
  }

  // What the objects of one parsed request may take; see parsing_cost.h.
  size_t max_parsing_bytes() const;
  size_t free_bytes() const { return limits_.bytes - std::min(bytes(), limits_.bytes); }

  // What one stream may have, so that others find room; it is not read any further then.
  const InFlightLimits& of_a_stream() const { return of_a_stream_; }
  size_t requests() const { return requests_.load(std::memory_order_relaxed); }
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

 private:
  // As TryEnter sees it: a caller that is woken and then refused would retry at once, for ever.
  bool HasRoom() const {
    return requests_.load() < limits_.requests && bytes_.load() < limits_.bytes;
  }
  void WakeWaiting();

  const InFlightLimits limits_;
  const InFlightLimits of_a_stream_;
  const absl::Status busy_;
  metrics::Counter& refused_;
  metrics::Gauge& requests_gauge_;
  metrics::Gauge& bytes_gauge_;
  std::atomic<size_t> requests_{0};
  std::atomic<size_t> bytes_{0};
  std::atomic<size_t> answer_bytes_{0};
  std::atomic<bool> is_awaited_{false};
  Mutex mutex_;
  std::vector<std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
};

// What one unary call has of an InFlight. Without Take it counts nothing. Not thread-safe.
class Room {
 public:
  absl::Status Take(InFlight* in_flight, size_t request_bytes, bool is_urgent);
  bool is_taken() const { return in_flight_ != nullptr; }
  void Grow(size_t bytes);
  void AddAnswer(size_t bytes);
  void Release();

 private:
  InFlight* in_flight_ = nullptr;
  size_t bytes_ = 0;
  size_t answer_bytes_ = 0;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_IN_FLIGHT_H_
