#include "common/multiraft/proposal_queue.h"

#include <utility>

#include "common/base/check.h"
#include "common/errors/region_error.h"

namespace flotilla::multiraft {

void PendingEntry::Answer(const absl::Status& status) {
  for (ProposalWaiter& waiter : waiters) {
    if (waiter.callback) std::exchange(waiter.callback, nullptr)(status);
  }
}

void ProposalQueue::FailAll() {
  for (PendingEntry& entry : entries_) {
    entry.Answer(errors::Undetermined("the peer stopped before its proposal was applied"));
  }
  entries_.clear();
}

void ProposalQueue::Add(PendingEntry entry) {
  CHECK(entries_.empty() || entries_.back().at.term < entry.at.term ||
        (entries_.back().at.term == entry.at.term && entries_.back().at.index < entry.at.index));
  entries_.push_back(std::move(entry));
}

std::optional<PendingEntry> ProposalQueue::TakeCommitted(raft::EntryId committed) {
  while (!entries_.empty() && entries_.front().at.term < committed.term) {
    entries_.front().Answer(errors::StaleCommand());
    entries_.pop_front();
  }
  if (entries_.empty() || entries_.front().at.term > committed.term ||
      entries_.front().at.index > committed.index) {
    return std::nullopt;
  }
  CHECK_EQ(entries_.front().at.index, committed.index) << "a committed entry was skipped";
  PendingEntry entry = std::move(entries_.front());
  entries_.pop_front();
  return entry;
}

void ProposalQueue::OnSnapshot(Index index) {
  const auto is_covered = [index](const PendingEntry& entry) { return entry.at.index <= index; };
  for (PendingEntry& entry : entries_) {
    if (!is_covered(entry)) continue;
    entry.Answer(errors::Undetermined("a snapshot replaced the log that held the proposal"));
  }
  entries_.EraseIf(is_covered);
}

size_t ProposalQueue::Expire(env::Instant now) {
  size_t expired = 0;
  for (PendingEntry& entry : entries_) {
    for (ProposalWaiter& waiter : entry.waiters) {
      if (waiter.deadline > now || !waiter.callback) continue;
      ++expired;
      std::exchange(waiter.callback,
                    nullptr)(errors::Undetermined("not applied within the request's deadline"));
    }
  }
  return expired;
}

}  // namespace flotilla::multiraft
