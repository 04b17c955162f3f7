#include "client/sdk/fanout.h"

#include "flotilla/client/internal/undetermined.h"

namespace flotilla::client {

void Fanout::StartParts(const std::vector<RegionOp*>& parts) {
  {
    MutexLock lock(mutex_);
    waiting_.assign(parts.rbegin(), parts.rend());
    // The end of this imaginary part starts the real ones, or finishes if there are none.
    active_ = 1;
  }
  PartDone(absl::OkStatus());
}

void Fanout::Add(RegionOp* part) {
  {
    MutexLock lock(mutex_);
    if (active_ >= parallel_) return waiting_.push_back(part);
    ++active_;
  }
  Launch(part);
}

void Fanout::Launch(RegionOp* part) {
  absl::Status failure;
  {
    MutexLock lock(mutex_);
    if (is_stopped()) failure = status_;
  }
  if (!failure.ok()) return part->Fail(std::move(failure));
  part->Start();
}

void Fanout::PartDone(absl::Status status) {
  std::vector<RegionOp*> next;
  bool is_last = false;
  {
    MutexLock lock(mutex_);
    if (status_.ok() || internal::IsUndetermined(status)) status_ = status;
    status = status_;
    --active_;
    // After a failure all waiting parts are taken at once: one by one they would recurse.
    for (; !waiting_.empty() && (active_ < parallel_ || is_stopped()); ++active_) {
      next.push_back(waiting_.back());
      waiting_.pop_back();
    }
    is_last = active_ == 0;
  }
  for (RegionOp* part : next) Launch(part);
  if (!is_last) return;
  Finish(std::move(status));
  delete this;
}

Keys Keys::Of(std::vector<std::string> keys) {
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  auto owner = std::make_shared<const std::vector<std::string>>(std::move(keys));
  return {{owner->begin(), owner->end()}, owner};
}

}  // namespace flotilla::client
