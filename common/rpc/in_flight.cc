#include "common/rpc/in_flight.h"

#include <algorithm>
#include <utility>

#include "common/errors/region_error.h"
#include "common/rpc/parsing_cost.h"

namespace flotilla::rpc {
namespace {

constexpr uint64_t kBackoffMs = 100;
// Streams that together may fill what there is.
constexpr size_t kShares = 4;
// Requests that a stream may have in any case: the client's batches should not be cut up.
constexpr size_t kMinRequests = 16;
constexpr size_t kReserveDivisor = 16;
constexpr size_t kMinReserveBytes = 64 << 10;

InFlightLimits ShareOf(const InFlightLimits& limits) {
  return {.requests = std::max(limits.requests / kShares, kMinRequests),
          .bytes = std::max<size_t>(limits.bytes / kShares, 1)};
}

}  // namespace

InFlight::InFlight(const InFlightLimits& limits, metrics::Registry* metrics)
    : limits_(limits),
      of_a_stream_(ShareOf(limits)),
      busy_(errors::ServerIsBusy("too many requests are in flight", kBackoffMs)),
      refused_(metrics->AddCounter("flotilla_rpc_in_flight_refused_total",
                                   "Client requests refused because too many were in flight")),
      requests_gauge_(
          metrics->AddGauge("flotilla_rpc_in_flight_requests",
                            "Client requests in flight, including those with unsent responses")),
      bytes_gauge_(metrics->AddGauge("flotilla_rpc_in_flight_bytes",
                                     "Bytes of client requests and responses in flight")) {}

bool InFlight::TryEnter(size_t requests, size_t bytes) {
  const size_t requests_before = requests_.fetch_add(requests);
  const size_t bytes_before = bytes_.fetch_add(bytes);
  const bool fits = requests_before < limits_.requests && bytes_before < limits_.bytes;
  if (fits || requests_before == 0) [[likely]] {
    requests_gauge_.Set(static_cast<double>(requests_before + requests));
    bytes_gauge_.Set(static_cast<double>(bytes_before + bytes));
    return true;
  }
  Leave(requests, bytes);
  return false;
}

absl::Status InFlight::Enter(size_t requests, size_t bytes) {
  if (TryEnter(requests, bytes)) [[likely]]
    return absl::OkStatus();
  refused_.Increment(static_cast<double>(requests));
  return busy_;
}

bool InFlight::HasReserve() const {
  const auto is_within = [](size_t used, size_t limit, size_t least) {
    return used < limit || used - limit < std::max(limit / kReserveDivisor, least);
  };
  return is_within(requests(), limits_.requests, kMinRequests) &&
         is_within(bytes(), limits_.bytes, kMinReserveBytes);
}

void InFlight::AwaitRoom(std::function<void()> wake) {
  {
    MutexLock lock(mutex_);
    waiting_.push_back(std::move(wake));
    is_awaited_.store(true);
  }
  // The last one may have left meanwhile.
  if (HasRoom()) WakeWaiting();
}

void InFlight::WakeWaiting() {
  std::vector<std::function<void()>> woken;
  {
    MutexLock lock(mutex_);
    woken.swap(waiting_);
    is_awaited_.store(false);
  }
  for (const auto& wake : woken) wake();
}

void InFlight::Grow(size_t requests, size_t bytes) {
  requests_.fetch_add(requests, std::memory_order_relaxed);
  bytes_.fetch_add(bytes, std::memory_order_relaxed);
}

void InFlight::AddAnswer(size_t bytes) {
  bytes_.fetch_add(bytes, std::memory_order_relaxed);
  answer_bytes_.fetch_add(bytes, std::memory_order_relaxed);
}

void InFlight::Leave(size_t requests, size_t bytes, size_t answer_bytes) {
  if (answer_bytes != 0) answer_bytes_.fetch_sub(answer_bytes, std::memory_order_relaxed);
  requests_.fetch_sub(requests);
  bytes_.fetch_sub(bytes);
  if (is_awaited_.load() && HasRoom()) [[unlikely]]
    WakeWaiting();
}

size_t InFlight::max_parsing_bytes() const { return std::max(limits_.bytes, kMinParsingBytes); }

absl::Status InFlight::CheckBytes() const { return HasRoomFor(0) ? absl::OkStatus() : busy_; }

absl::Status Room::Take(InFlight* in_flight, size_t request_bytes, bool is_urgent) {
  // The approximate memory that a call takes besides its messages.
  constexpr size_t kOverheadBytes = 2 << 10;
  bytes_ = request_bytes + kOverheadBytes;
  absl::Status status;
  if (is_urgent && in_flight->HasReserve()) {
    in_flight->Grow(1, bytes_);
  } else {
    status = in_flight->Enter(1, bytes_);
  }
  if (status.ok()) in_flight_ = in_flight;
  return status;
}

void Room::Grow(size_t bytes) {
  if (is_taken()) in_flight_->Grow(0, bytes);
  bytes_ += bytes;
}

void Room::AddAnswer(size_t bytes) {
  if (is_taken()) in_flight_->AddAnswer(bytes);
  answer_bytes_ += bytes;
}

void Room::Release() {
  if (is_taken()) in_flight_->Leave(1, bytes_ + answer_bytes_, answer_bytes_);
  *this = {};
}

}  // namespace flotilla::rpc
