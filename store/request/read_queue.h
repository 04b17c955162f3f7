// The order in which the reads of a lane get their turns. Flows take turns to begin one, each
// in the order of its deadlines. New, begun, long and large reads then alternate, so that a short
// one does not wait for the end of a long one.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_REQUEST_READ_QUEUE_H_
#define FLOTILLA_STORE_REQUEST_READ_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "common/env/clock.h"
#include "common/rpc/in_flight.h"
#include "store/request/read_executor.h"

namespace flotilla::store {

class ReadQueue {
 public:
  // Reads in their first kShortTurns turns. Each holds a snapshot and a part of its answer.
  static constexpr size_t kMaxBegun = 16;
  static constexpr int kShortTurns = 32;
  // Only so many long reads take turns. If all did, all could miss their deadlines together.
  static constexpr size_t kMaxLongRunning = 4;
  // About a millisecond.
  static constexpr engine::Budget kTurn{2048, 512 << 10};

  enum class Line : uint8_t { kLarge, kLong, kBegun, kNew };
  struct Read {
    env::Instant deadline;
    env::Instant came;
    Ticket* ticket = nullptr;
    std::unique_ptr<RangeJob> job;
    ReadExecutor::Work work;
    int turns = 0;
    // The line in which it is, or was before its turn.
    Line line = Line::kNew;
  };
  // The kinds of turns for which the lane has a core.
  struct Cores {
    bool for_small = false;
    bool for_large = false;
  };

  // A large answer grows only while it would fit into `in_flight`, which must outlive the queue.
  explicit ReadQueue(const rpc::InFlight* in_flight) : in_flight_(in_flight) {}

  void Add(Read read);
  bool HasTurn(Cores cores) const;
  // A read whose deadline has passed is returned whatever `cores` says: its turn ends it.
  std::optional<Read> Take(env::Instant now, Cores cores);
  // A new read has ended in its first turn, or has only started to read from the disk. Such reads
  // follow each other until they have done the work of one turn together.
  void OnShortRead(const engine::Budget& spent);
  // The line for a read that has paused.
  static Line LineFor(const Read& read);
  void Requeue(Read read);
  std::vector<Read> TakeAll();

  size_t new_reads() const { return new_.backlog().items; }
  size_t NewReadsOf(env::Flow flow) const { return new_.BacklogOf(flow).items; }
  size_t long_or_large_reads() const { return long_.size() + large_.size(); }
  bool has_large_reads() const { return !large_.empty(); }

 private:
  bool HasTurnIn(Line line, Cores cores) const;
  std::optional<Read> TakeExpired(env::Instant now);
  std::deque<Read>& ReadsIn(Line line);

  const rpc::InFlight* const in_flight_;
  env::FairQueue<Read> new_{/*credit=*/64};
  std::deque<Read> begun_;
  std::deque<Read> long_;
  std::deque<Read> large_;
  // No long or large read has an earlier deadline.
  env::Instant first_deadline_ = env::Instant::max();
  Line next_ = Line::kLarge;
  engine::Budget of_short_reads_ = kTurn;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_READ_QUEUE_H_
