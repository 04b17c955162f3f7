#include "store/request/read_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace flotilla::store {
namespace {

using Line = ReadQueue::Line;

constexpr int kLines = 4;
// Beginning and answering a read costs about as much as reading so many records.
constexpr uint64_t kRecordsOfAnyRead = 64;

Line After(Line line) { return static_cast<Line>((static_cast<int>(line) + 1) % kLines); }

}  // namespace

void ReadQueue::Add(Read read) {
  const env::Instant deadline = read.deadline;
  const env::Flow flow = FlowOf(read.ticket);
  new_.Push(flow, 1, std::move(read), deadline);
}

bool ReadQueue::HasTurnIn(Line line, Cores cores) const {
  switch (line) {
    case Line::kLarge:
      return cores.for_large && !large_.empty() &&
             in_flight_->HasRoomFor(large_.front().job->held_bytes());
    case Line::kLong:
      return cores.for_small && !long_.empty();
    case Line::kBegun:
      return cores.for_small && !begun_.empty();
    case Line::kNew:
      return cores.for_small && !new_.empty() && begun_.size() < kMaxBegun;
  }
  return false;
}

bool ReadQueue::HasTurn(Cores cores) const {
  return HasTurnIn(Line::kNew, cores) || HasTurnIn(Line::kBegun, cores) ||
         HasTurnIn(Line::kLong, cores) || HasTurnIn(Line::kLarge, cores);
}

std::optional<ReadQueue::Read> ReadQueue::Take(env::Instant now, Cores cores) {
  if (std::optional<Read> expired = TakeExpired(now)) return expired;
  for (int tried = 0; tried < kLines; ++tried) {
    const Line line = std::exchange(next_, After(next_));
    if (!HasTurnIn(line, cores)) continue;
    if (line == Line::kNew) return new_.Pop();
    Read read = std::move(ReadsIn(line).front());
    ReadsIn(line).pop_front();
    of_short_reads_ = kTurn;
    return read;
  }
  return std::nullopt;
}

std::optional<ReadQueue::Read> ReadQueue::TakeExpired(env::Instant now) {
  if (now < first_deadline_) [[likely]]
    return std::nullopt;
  env::Instant first = env::Instant::max();
  for (std::deque<Read>* const reads : {&long_, &large_}) {
    for (auto at = reads->begin(); at != reads->end(); ++at) {
      first = std::min(first, at->deadline);
      if (at->deadline > now) continue;
      Read read = std::move(*at);
      reads->erase(at);
      return read;
    }
  }
  first_deadline_ = first;
  return std::nullopt;
}

void ReadQueue::OnShortRead(const engine::Budget& spent) {
  of_short_reads_.Spend(kRecordsOfAnyRead + spent.records(), spent.bytes());
  if (of_short_reads_.Check().ok()) next_ = Line::kNew;
}

ReadQueue::Line ReadQueue::LineFor(const Read& read) {
  if (read.job->held_bytes() > kLargeAnswerBytes) return Line::kLarge;
  return read.turns < kShortTurns ? Line::kBegun : Line::kLong;
}

void ReadQueue::Requeue(Read read) {
  const Line line = LineFor(read);
  std::deque<Read>& reads = ReadsIn(line);
  size_t place = reads.size();
  if (std::exchange(read.line, line) == line) {
    // A large answer is completed before the next one grows.
    if (line == Line::kLarge) place = 0;
    if (line == Line::kLong) place = std::min(place, kMaxLongRunning - 1);
  }
  if (line != Line::kBegun) first_deadline_ = std::min(first_deadline_, read.deadline);
  reads.insert(reads.begin() + static_cast<ptrdiff_t>(place), std::move(read));
}

std::vector<ReadQueue::Read> ReadQueue::TakeAll() {
  std::vector<Read> all = new_.TakeAll();
  for (std::deque<Read>* const reads : {&begun_, &long_, &large_}) {
    std::ranges::move(*reads, std::back_inserter(all));
    reads->clear();
  }
  return all;
}

std::deque<ReadQueue::Read>& ReadQueue::ReadsIn(Line line) {
  return line == Line::kLarge ? large_ : line == Line::kLong ? long_ : begun_;
}

}  // namespace flotilla::store
