#include "common/engine/read_attempt.h"

#include <utility>

namespace flotilla::engine {
namespace {

thread_local ReadAttempt* current_attempt = nullptr;
thread_local DiskWait::Listener* current_listener = nullptr;

}  // namespace

ReadAttempt::ReadAttempt(Reach reach, uint64_t max_bytes)
    : outer_(std::exchange(current_attempt, this)), reach_(reach), max_bytes_(max_bytes) {}

ReadAttempt::~ReadAttempt() { current_attempt = outer_; }

ReadAttempt::Reach ReadAttempt::CurrentReach() {
  return current_attempt == nullptr ? Reach::kDisk : current_attempt->reach_;
}

bool ReadAttempt::HasFailed() { return current_attempt != nullptr && current_attempt->has_failed_; }

absl::Status ReadAttempt::OnMiss() {
  if (current_attempt != nullptr)
    current_attempt->has_failed_ = current_attempt->has_missed_ = true;
  return absl::UnavailableError("the data are not in memory");
}

absl::Status ReadAttempt::Spend(uint64_t bytes) {
  ReadAttempt* const attempt = current_attempt;
  if (attempt == nullptr) return absl::OkStatus();
  if (bytes > attempt->max_bytes_ - attempt->spent_bytes_) [[unlikely]] {
    attempt->has_failed_ = true;
    return absl::UnavailableError("the values are too large for this attempt");
  }
  attempt->spent_bytes_ += bytes;
  return absl::OkStatus();
}

DiskWait::Watch::Watch(Listener* listener) : outer_(std::exchange(current_listener, listener)) {}

DiskWait::Watch::~Watch() { current_listener = outer_; }

bool DiskWait::IsWatched() { return current_listener != nullptr; }

DiskWait::DiskWait(bool is_large) {
  if (current_listener != nullptr) current_listener->OnWaitBegun(is_large);
}

DiskWait::~DiskWait() {
  if (current_listener != nullptr) current_listener->OnWaitEnded();
}

}  // namespace flotilla::engine
