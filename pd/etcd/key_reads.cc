#include "pd/etcd/key_reads.h"

#include <algorithm>
#include <utility>

#include "common/rpc/caller_check.h"

namespace flotilla::pd {

void KeyReads::Run(const google::protobuf::Message& request, rpc::Done read) {
  if (waker_ == nullptr) return std::move(read)(absl::OkStatus());
  const pdpb::RequestHeader caller = rpc::CallerNoteOf(request);
  std::unique_ptr<FairShares::Slot> slot = shares_.Take(caller.caller_id());
  if (slot == nullptr) {
    return std::move(read)(absl::ResourceExhaustedError("etcdserver: too many requests"));
  }
  const env::Instant deadline = clock_->Now() + std::min(rpc::TimeNoteOf(request), kPatience);
  {
    MutexLock lock(mutex_);
    queues_[caller.caller_id().empty() ? caller.caller_component() : caller.caller_id()].push_back(
        {std::move(read), deadline, std::move(slot)});
  }
  waker_->Wake();
}

size_t KeyReads::waiting() const {
  MutexLock lock(mutex_);
  size_t count = 0;
  for (const auto& [caller, queue] : queues_) count += queue.size();
  return count;
}

bool KeyReads::RunOnce() {
  Read next;
  {
    MutexLock lock(mutex_);
    if (queues_.empty()) return false;
    auto queue = queues_.upper_bound(last_served_);
    if (queue == queues_.end()) queue = queues_.begin();
    last_served_ = queue->first;
    next = std::move(queue->second.front());
    queue->second.pop_front();
    if (queue->second.empty()) queues_.erase(queue);
  }
  const bool is_late = clock_->Now() >= next.deadline;
  std::move(next.read)(is_late ? absl::UnavailableError("etcdserver: request timed out")
                               : absl::OkStatus());
  return true;
}

}  // namespace flotilla::pd
