#include "common/multiraft/worker_inbox.h"

#include <algorithm>

namespace flotilla::multiraft {

bool WorkerInbox::TryPush(PeerMessage&& message) {
  const auto* const received = std::get_if<Received>(&message);
  const uint32_t rows = received == nullptr ? 0 : received->envelope.framed_messages;
  weight_.fetch_add(std::max(1u, rows), std::memory_order_relaxed);
  return inbox_.TryPush(std::move(message)) && OnPushed();
}

void WorkerInbox::Push(PeerMessage&& message) {
  // A tick may visit all groups, and the other rare messages may have to wait for the engines.
  size_t weight = kLightWeight + 1;
  if (const auto* persisted = std::get_if<Persisted>(&message)) weight = persisted->appends.size();
  if (const auto* applied = std::get_if<AppliedGroups>(&message)) weight = applied->groups.size();
  weight_.fetch_add(weight, std::memory_order_relaxed);
  inbox_.PushCompletion(std::move(message));
  // The earlier messages may be waiting for a lent thread, on which no tick should depend.
  if (weight > kLightWeight && waker_ != nullptr) waker_->Wake();
  OnPushed();
}

void WorkerInbox::Close() {
  is_closed_.store(true);
  AnswerAll();
}

void WorkerInbox::AnswerAll() {
  std::vector<PeerMessage> left;
  TakeAll(left);
  const absl::Status stopped = absl::UnavailableError("the host is stopping");
  for (PeerMessage& message : left) {
    if (auto* propose = std::get_if<ProposeRequest>(&message)) {
      std::move(propose->proposal.callback)(stopped);
    } else if (auto* read = std::get_if<IndexRead>(&message)) {
      std::move(read->read.callback)(stopped);
    } else if (auto* transfer = std::get_if<TransferRequest>(&message)) {
      std::move(transfer->done)(stopped);
    } else if (auto* inspect = std::get_if<InspectRequest>(&message)) {
      std::move(inspect->done)(stopped);
    }
  }
}

}  // namespace flotilla::multiraft
