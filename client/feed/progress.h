// How far a feed has come: a timestamp for each span of its keys, and the events that its reader
// has not taken. It decides what to ask for and when; feed.h sends the requests.
//
// Spans are ranges of keys and not regions, so no split or merge can lose or repeat a change. A
// span reads in rounds, each up to one timestamp and piece by piece, and between them waits at its
// store.
//
// Not thread-safe. It does no I/O.
#ifndef FLOTILLA_CLIENT_FEED_PROGRESS_H_
#define FLOTILLA_CLIENT_FEED_PROGRESS_H_

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/feed/position.h"
#include "client/feed/requests.h"

namespace flotilla::feed {

using client::Timestamp;

struct Options {
  // Of user keys; they do not overlap.
  std::vector<KeyRange> ranges = {KeyRange()};
  // The changes above this timestamp. 0: from now on.
  Timestamp after = 0;
  bool with_contents = false;
  bool with_old_values = false;
  // It fails if the keyspace's name belonged to another keyspace or cluster at `after`, and it
  // resolves only positions (position.h), so that the next feed can tell.
  bool follows_name = true;
  // `after` is known to be a revision of this cluster.
  bool is_own_revision = false;
  // The keys are known to have had history, so without it changes are lost.
  bool had_history = false;
  // Otherwise they are in order only for each key.
  bool by_commit = true;
  // How often the resolved timestamp advances while nothing is written.
  env::Duration progress_interval = std::chrono::seconds(10);
  uint64_t piece_bytes = 1 << 20;
  // Of the events that wait for their turn in the order of commits. Later ones are read again.
  size_t max_held_bytes = 64 << 20;
  // If set, all feeds that share it count here, and above kMaxSharedBytes each holds only a piece.
  std::shared_ptr<std::atomic<size_t>> shared_bytes = nullptr;
};

class Progress {
 public:
  static constexpr size_t kMaxSharedBytes = 256 << 20;

  // Names a request. Its response is ignored if the span has changed meanwhile.
  struct Ticket {
    std::string start;
    uint64_t generation = 0;
  };
  template <typename Request>
  struct Order {
    Ticket ticket;
    Request request;
  };

  // `ranges` are of request keys.
  Progress(Options options, const std::vector<KeyRange>& ranges);
  ~Progress();

  // From now on `resolved` advances only to positions of this cluster. It precedes BeginRounds.
  void ResolvePositionsOf(ClusterId cluster) { cluster_ = cluster; }
  // All changes up to it have become ready. 0 while the contents are being read.
  Timestamp resolved() const;
  bool has_events() const { return !ready_.empty(); }
  // They have request keys. In the order of commits, those above `up_to` stay.
  std::vector<v1::Event> TakeEvents(Timestamp up_to = UINT64_MAX);

  // Spans where nothing happens are read up to this timestamp now, and not after their next wait.
  void CatchUpWith(Timestamp timestamp) { wanted_ = std::max(wanted_, timestamp); }
  // When BeginRounds has something to do next. max(): not before a response.
  env::Instant NextRound() const;
  // `present` is a new timestamp from PD. Returns the pause before the next call.
  env::Duration BeginRounds(Timestamp present, env::Instant now);
  std::vector<Order<v1::ReadRequest>> TakeReads(size_t most, env::Instant now);
  std::vector<Order<v1::WaitRequest>> TakeWaits();

  void OnPiece(const Ticket& ticket, Piece piece, env::Instant now);
  void OnFailure(const Ticket& ticket, env::Instant retry_at);
  void OnWaited(const Ticket& ticket, const v1::WaitResponse& response);

 private:
  struct Round {
    Timestamp version = 0;
    // Empty: the first piece is next.
    std::string resume_key = {};
    Timestamp resume_timestamp = 0;
    // Of all pieces so far; none if one of them had none.
    std::optional<v1::Bookmark> bookmark = {};
    bool has_events = false;
    bool is_asked = false;
  };
  struct Span {
    std::string end;
    Timestamp after = 0;
    uint64_t generation = 0;
    bool needs_contents = false;
    std::optional<v1::Bookmark> bookmark = {};
    std::optional<Round> round = {};
    // Of the next round or, after a failure, the next piece.
    env::Instant due = {};
    // The rounds in a row that have found nothing but locks.
    int stalls = 0;
    bool is_waiting = false;
    // Its wait began without pending keys, so a quiet end shows that nothing has committed.
    bool wait_covers_all = false;
    // A wait has ended since its last round began.
    bool is_outdated = false;
    // Its last round had events.
    bool is_busy = false;
  };
  using Spans = std::map<std::string, Span, std::less<>>;

  // The starts of spans, in the order of a value.
  template <typename Value>
  using Queue = std::set<std::pair<Value, std::string_view>>;
  // It spares each response a pass over all spans. A span changes only between Unlist and List.
  struct Index {
    // All spans, by `after`.
    Queue<Timestamp> all;
    // The rounds whose next piece is to be asked for. The oldest go first, so that a round which
    // is still finding its regions is not overtaken by new rounds of those that it has found.
    Queue<Timestamp> unasked;
    // The rounds that wait after a failure, and the spans that will begin one, by `due`.
    Queue<env::Instant> failed;
    Queue<env::Instant> due;
    // The spans that may begin a round but have no reason of their own, by `after`.
    Queue<Timestamp> quiet;
    // The spans that are to wait at their store.
    std::set<std::string_view> unwatched;
  };

  void List(Spans::iterator found);
  void Unlist(Spans::iterator found);
  // After a change of many spans, or of what MayBeginRound depends on.
  void ListAll();
  Spans::iterator Find(const Ticket& ticket);
  // The timestamp that the spans where nothing happens have to reach.
  Timestamp Awaited() const;
  bool MayBeginRound(const Span& span) const;
  bool IsFindingRegions() const;
  // The first lists the span again.
  void EndRound(Spans::iterator found, env::Instant now);
  void MaybeJoinNext(Spans::iterator found);
  void Accept(v1::Event event);
  // Makes ready what all spans have passed.
  void Release();
  void DropLaterHalf();
  void RaiseCeiling();
  void SetHeldBytes(size_t bytes);

  const Options options_;
  std::optional<ClusterId> cluster_;
  // Where the feed begins. 0 until the first round.
  Timestamp start_ = 0;
  Spans spans_;
  Index index_;
  uint64_t generations_ = 0;
  size_t spans_without_contents_ = 0;
  Timestamp resolved_ = 0;
  Timestamp wanted_ = 0;
  // No round goes beyond it until all spans have reached it.
  Timestamp ceiling_ = UINT64_MAX;
  // What was resolved when the rounds up to the ceiling began, and the most bytes held since.
  Timestamp floor_ = 0;
  size_t most_held_bytes_ = 0;
  std::multimap<Timestamp, v1::Event> held_;
  size_t held_bytes_ = 0;
  std::vector<v1::Event> ready_;
  size_t ready_bytes_ = 0;
};

}  // namespace flotilla::feed

#endif  // FLOTILLA_CLIENT_FEED_PROGRESS_H_
