// The inbox of one raft worker, with a bound for each kind of sender. Backpressure hits client
// requests first, messages from other stores later, and completions never.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_MULTIRAFT_WORKER_INBOX_H_
#define FLOTILLA_COMMON_MULTIRAFT_WORKER_INBOX_H_

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "common/env/inbox.h"
#include "common/multiraft/peer_message.h"
#include "common/net/region_shard.h"

namespace flotilla::multiraft {

class WorkerInbox {
 public:
  // Holds `capacity` requests, and twice as many messages in all. Received messages may exceed
  // `max_received_bytes` by one message.
  WorkerInbox(size_t capacity, uint64_t max_received_bytes)
      : capacity_(capacity), max_received_bytes_(max_received_bytes), inbox_(2 * capacity) {}

  void SetWaker(env::Waker* waker) {
    waker_ = waker;
    inbox_.SetWaker(waker);
  }

  // False, and `message` untouched, when too many requests wait.
  [[nodiscard]] bool TryPushRequest(PeerMessage&& message) {
    if (requests_.load(std::memory_order_relaxed) >= capacity_) return false;
    requests_.fetch_add(1, std::memory_order_relaxed);
    return TryPush(std::move(message));
  }
  // False, and `message` untouched, when too much waits.
  [[nodiscard]] bool TryPushReceived(PeerMessage&& message, uint64_t bytes) {
    if (received_bytes_.load(std::memory_order_relaxed) > max_received_bytes_) return false;
    received_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    return TryPush(std::move(message));
  }
  void Push(PeerMessage&& message);
  // At most one tick waits: a worker that is late does not count time twice.
  void PushTick() {
    if (missed_ticks_.fetch_add(1) == 0) Push(TickAll{});
  }
  // The ticks since the worker last took its messages.
  uint32_t missed_ticks() const { return missed_ticks_.load(std::memory_order_relaxed); }

  // Called when messages are not processed any more: requests that wait, and later ones, fail
  // because the host is stopping. All other messages are dropped.
  void Close();

  size_t size() const { return inbox_.size(); }
  // Whether only ordinary traffic waits, and so little that a hand-over would be a good part of
  // its cost.
  bool is_light() const { return weight_.load(std::memory_order_relaxed) <= kLightWeight; }

  // Moves all that waits to `out`, which must be empty.
  void TakeAll(std::vector<PeerMessage>& out) {
    // A request that is counted and not pushed yet is counted until the next call: the bound is
    // kept, not exact.
    requests_.store(0, std::memory_order_relaxed);
    received_bytes_.store(0, std::memory_order_relaxed);
    missed_ticks_.store(0);
    weight_.store(0, std::memory_order_relaxed);
    inbox_.TakeAll(out);
  }

 private:
  // A message for one group weighs 1.
  static constexpr size_t kLightWeight = 64;

  bool TryPush(PeerMessage&& message);
  // A message that Close did not see is answered by the thread that pushed it: the second of the
  // two to reach the inbox notices the first.
  bool OnPushed() {
    if (is_closed_.load()) AnswerAll();
    return true;
  }
  void AnswerAll();

  const size_t capacity_;
  const uint64_t max_received_bytes_;
  std::atomic<size_t> requests_{0};
  std::atomic<uint64_t> received_bytes_{0};
  std::atomic<uint32_t> missed_ticks_{0};
  std::atomic<size_t> weight_{0};
  std::atomic<bool> is_closed_{false};
  env::Waker* waker_ = nullptr;
  env::Inbox<PeerMessage> inbox_;
};

// Finds the worker of a region: a group has the same one for life.
//
// Thread-safe.
class Router {
 public:
  Router(int raft_workers, size_t inbox_capacity, uint64_t max_received_bytes) {
    for (int i = 0; i < raft_workers; ++i) {
      inboxes_.push_back(std::make_unique<WorkerInbox>(inbox_capacity, max_received_bytes));
    }
  }

  int workers() const { return static_cast<int>(inboxes_.size()); }
  WorkerInbox& worker(int i) const { return *inboxes_[i]; }
  int IndexOf(RegionId region_id) const {
    return static_cast<int>(net::ShardOf(region_id, inboxes_.size()));
  }
  WorkerInbox& WorkerOf(RegionId region_id) const { return *inboxes_[IndexOf(region_id)]; }

 private:
  std::vector<std::unique_ptr<WorkerInbox>> inboxes_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_WORKER_INBOX_H_
