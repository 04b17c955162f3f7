// A change feed (docs/using/feeds.md): it reads ahead of its reader by a few pieces, and goes on
// through any outage. It ends only if it is cancelled, or with an error that no retry can mend.
//
// Thread-safe. Only Await blocks.
#ifndef FLOTILLA_CLIENT_FEED_FEED_H_
#define FLOTILLA_CLIENT_FEED_FEED_H_

#include <memory>
#include <optional>
#include <vector>

#include "client/feed/progress.h"
#include "client/feed/succession.h"
#include "common/base/mutex.h"

namespace flotilla::feed {

struct Batch {
  // They have user keys.
  std::vector<v1::Event> events;
  // All changes up to it are in this batch or an earlier one. 0 until the contents are complete.
  Timestamp resolved = 0;
  // Why some keys have not been readable for a while.
  absl::Status delay;
};

class Feed : public std::enable_shared_from_this<Feed> {
 public:
  // FailedPrecondition: these keys have no feeds. InvalidArgument: a range is empty.
  static absl::StatusOr<std::shared_ptr<Feed>> Open(const client::RangeSource& source,
                                                    const Options& options);
  // Use Open.
  Feed(const client::RangeSource& source, const Options& options,
       const std::vector<KeyRange>& ranges);

  // None: nothing is new. IsSnapshotTooOld: changes were lost before they were read.
  absl::StatusOr<std::optional<Batch>> Take();
  // Calls back once, maybe before it returns, when Take has something. One callback at a time.
  void WhenReady(absl::AnyInvocable<void() &&> callback);
  // Returns when Take has something, or after `timeout`.
  void Await(env::Duration timeout);
  // It resolves this timestamp from PD as soon as it can, also where nothing is written.
  void CatchUpWith(Timestamp timestamp);
  // The cluster whose positions it resolves. It is known once a batch has one.
  ClusterId cluster() const;
  // It sends no more requests. Those under way keep it alive.
  void Cancel();

 private:
  // Sends what is due, and tells the reader what is ready. `change` runs first, under the mutex.
  void Advance(absl::FunctionRef<void()> change);
  void ScheduleRounds(env::Instant at);
  void AskPd(bool about_name);
  // These six run under the mutex.
  void OnPiece(const Progress::Ticket& ticket, absl::StatusOr<Piece> piece);
  void OnPresent(const absl::StatusOr<Timestamp>& present);
  void OnSuccession(const absl::StatusOr<Succession>& succession, Timestamp present);
  void OnWaited(const Progress::Ticket& ticket, v1::WaitResponse response);
  void NoteFailure(const absl::Status& status);
  bool HasNews() const;

  const client::RangeSource source_;
  const Timestamp first_after_;
  // The reader may have got its keys as of `first_after_` from another cluster.
  const bool may_be_foreign_;
  const bool had_history_;
  const bool resolves_positions_;
  // It guards all that follows.
  Mutex mutex_;
  CondVar has_news_;
  Progress progress_;
  absl::Status end_;
  absl::Status delay_;
  bool is_delay_new_ = false;
  // The reader hears nothing before a store has accepted the feed.
  bool has_piece_ = false;
  Timestamp taken_resolved_ = 0;
  size_t reads_ = 0;
  // The time of the earliest timer, and whether PD is being asked.
  env::Instant timer_ = env::Instant::max();
  bool asks_pd_ = false;
  // No round begins before PD has said since when the keyspace has its name. In a standby, each
  // round asks again, so that a reader from its source does not pass the promotion.
  bool must_check_name_;
  // Rounds begin no sooner, so that each has many changes of a busy range.
  env::Instant pause_until_;
  absl::AnyInvocable<void() &&> on_ready_;
};

}  // namespace flotilla::feed

#endif  // FLOTILLA_CLIENT_FEED_FEED_H_
