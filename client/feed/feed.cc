#include "client/feed/feed.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/sdk/txn/failure.h"
#include "common/base/bytes.h"
#include "common/errors/errors.h"

namespace flotilla::feed {
namespace {

constexpr size_t kMaxReads = 16;
constexpr env::Duration kRetryPause = std::chrono::milliseconds(500);
// A round begins so long after its cause, so that the position which it reaches covers that commit.
constexpr env::Duration kPositionStep = std::chrono::milliseconds(1);

bool IsTemporary(const absl::Status& status) {
  // The last one is a restore.
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsResourceExhausted(status) || absl::IsAborted(status) ||
         errors::Is(status, errors::kFlashbackInProgress);
}

absl::Status NoHistory() {
  return absl::FailedPreconditionError(
      "raw keys have feeds only in a keyspace with history; create it with --history, or run "
      "`flotilla keyspace history NAME on`. Transactional keys always have");
}

absl::Status Explained(const absl::Status& status, bool had_history) {
  const bool has_none = errors::Is(status, errors::kNoHistory);
  if (has_none && !had_history) return NoHistory();
  if (!has_none && !errors::Is(status, errors::kHistoryLost) &&
      !errors::Is(status, errors::kSnapshotTooOld)) {
    return status;
  }
  absl::Status lost = absl::OutOfRangeError(
      fmt::format("the feed has lost changes, so begin a new one with the contents: {}",
                  FromAbsl(status.message())));
  return client::txn::WithTxnError(std::move(lost),
                                   {.kind = client::TxnError::Kind::kSnapshotTooOld});
}

}  // namespace

absl::StatusOr<std::shared_ptr<Feed>> Feed::Open(const client::RangeSource& source,
                                                 const Options& options) {
  if (source.core == nullptr) return absl::FailedPreconditionError("this client has no feeds");
  const client::KeyCodec& codec = source.core->codec();
  if (source.transactions == nullptr && !codec.is_v2()) return NoHistory();
  if (options.after == UINT64_MAX)
    return absl::InvalidArgumentError("the timestamp is in the future");
  std::vector<KeyRange> ranges;
  for (const KeyRange& range : options.ranges) {
    if (range.IsEmpty()) return absl::InvalidArgumentError("the range has no keys to watch");
    std::ranges::move(codec.ToRequestRanges(range), std::back_inserter(ranges));
  }
  auto feed = std::make_shared<Feed>(source, options, ranges);
  feed->Advance([] {});
  return feed;
}

Feed::Feed(const client::RangeSource& source, const Options& options,
           const std::vector<KeyRange>& ranges)
    : source_(source),
      first_after_(options.after),
      may_be_foreign_(!options.is_own_revision && !options.with_contents),
      had_history_(options.had_history),
      resolves_positions_(options.follows_name),
      progress_(options, ranges),
      must_check_name_(options.follows_name && options.after != 0) {}

bool Feed::HasNews() const {
  return !end_.ok() || is_delay_new_ ||
         (has_piece_ && (progress_.has_events() || progress_.resolved() > taken_resolved_));
}

absl::StatusOr<std::optional<Batch>> Feed::Take() {
  absl::StatusOr<std::optional<Batch>> taken = std::nullopt;
  Advance([&] {
    if (!HasNews()) return;
    if (!end_.ok() && !progress_.has_events()) {
      taken = end_;
      return;
    }
    is_delay_new_ = false;
    const bool advances = has_piece_ && progress_.resolved() > taken_resolved_;
    if (advances) taken_resolved_ = progress_.resolved();
    // A reader that resumes at the new position must not have got any event above it.
    const Timestamp up_to = advances && resolves_positions_ ? taken_resolved_ : UINT64_MAX;
    taken = Batch{progress_.TakeEvents(up_to), taken_resolved_, delay_};
  });
  if (!taken.ok() || !taken->has_value()) return taken;
  const client::KeyCodec& codec = source_.core->codec();
  const KeyRange whole = codec.WholeRange();
  const size_t prefix_bytes = codec.ToRequestKey("").size();
  for (v1::Event& event : (*taken)->events) {
    event.mutable_key()->erase(0, prefix_bytes);
    if (event.end_key().empty()) continue;
    event.mutable_end_key()->erase(0, event.end_key() == whole.end ? SIZE_MAX : whole.start.size());
  }
  return taken;
}

void Feed::WhenReady(absl::AnyInvocable<void() &&> callback) {
  Advance([&] { on_ready_ = std::move(callback); });
}

void Feed::Await(env::Duration timeout) {
  MutexLock lock(mutex_);
  if (!HasNews()) has_news_.WaitFor(mutex_, timeout);
}

void Feed::CatchUpWith(Timestamp timestamp) {
  Advance([&] { progress_.CatchUpWith(timestamp); });
}

ClusterId Feed::cluster() const { return source_.core->locator().pd().cluster_id(); }

void Feed::Cancel() {
  Advance([this] { end_.Update(absl::CancelledError("the feed was cancelled")); });
}

void Feed::Advance(absl::FunctionRef<void()> change) {
  const std::shared_ptr<Feed> self = shared_from_this();
  std::vector<Progress::Order<v1::ReadRequest>> reads;
  std::vector<Progress::Order<v1::WaitRequest>> waits;
  std::optional<env::Instant> timer;
  absl::AnyInvocable<void() &&> on_ready;
  {
    MutexLock lock(mutex_);
    change();
    if (end_.ok() && source_.core->closing()) end_ = absl::CancelledError("the client is closed");
    if (end_.ok()) {
      const env::Instant now = source_.core->clock().Now();
      reads = progress_.TakeReads(kMaxReads - reads_, now);
      reads_ += reads.size();
      waits = progress_.TakeWaits();
      const env::Instant next =
          std::max({progress_.NextRound(), pause_until_, now + kPositionStep});
      if (!asks_pd_ && next < timer_) timer = timer_ = next;
    }
    if (HasNews()) {
      on_ready = std::exchange(on_ready_, nullptr);
      has_news_.NotifyAll();
    }
  }
  for (auto& read : reads) {
    ReadPiece(source_, std::move(read.request),
              [self, ticket = read.ticket](absl::StatusOr<Piece> piece) {
                self->Advance([&] { self->OnPiece(ticket, std::move(piece)); });
              });
  }
  for (auto& wait : waits) {
    AwaitChange(source_.core, std::move(wait.request),
                [self, ticket = wait.ticket](const v1::WaitResponse& response) {
                  self->Advance([&] { self->OnWaited(ticket, response); });
                });
  }
  if (timer.has_value()) ScheduleRounds(*timer);
  if (on_ready != nullptr) std::move(on_ready)();
}

// The timer and the call to PD count as an operation, so that the client outlives them.
void Feed::ScheduleRounds(env::Instant at) {
  client::Core* const core = source_.core;
  if (const absl::Status status = core->BeginOperation(/*is_limited=*/false); !status.ok()) {
    return Advance([&] { end_.Update(status); });
  }
  const env::Instant now = core->clock().Now();
  core->executor().PostAfter(std::max(at, now) - now, [self = shared_from_this(), at, core] {
    bool is_due = false, must_check_name = false;
    self->Advance([&] {
      if (self->timer_ != at) return;
      self->timer_ = env::Instant::max();
      is_due = self->asks_pd_ = self->end_.ok() && !core->closing();
      must_check_name = self->must_check_name_;
    });
    is_due ? self->AskPd(must_check_name) : core->EndOperation();
  });
}

void Feed::AskPd(bool about_name) {
  client::Core* const core = source_.core;
  core->locator().pd().GetTimestamps(
      1, [self = shared_from_this(), core, about_name](const absl::StatusOr<Timestamp>& present) {
        if (!about_name || !present.ok()) {
          self->Advance([&] { self->OnPresent(present); });
          return core->EndOperation();
        }
        // This follows the timestamp, so that it reveals a promotion within the round.
        keyspace::v1::GetSuccessionRequest request;
        request.set_id(core->codec().keyspace().value());
        if (!core->codec().is_v2()) request.set_keys(request.PLAIN);
        client::AskSuccession(
            core->locator().pd(), std::move(request),
            [self, core, now = *present](const absl::StatusOr<Succession>& succession) {
              self->Advance([&] { self->OnSuccession(succession, now); });
              core->EndOperation();
            });
      });
}

void Feed::OnSuccession(const absl::StatusOr<Succession>& succession, Timestamp present) {
  if (!succession.ok()) return OnPresent(succession.status());
  absl::Status status = client::CheckSameKeyspace(succession->since_ms(), first_after_);
  if (may_be_foreign_) status.Update(CheckSameCluster(*succession, cluster(), first_after_));
  if (!status.ok()) return OnPresent(status);
  must_check_name_ = may_be_foreign_ && succession->is_standby();
  OnPresent(present);
}

void Feed::OnWaited(const Progress::Ticket& ticket, v1::WaitResponse response) {
  // Without it only a round advances the feed.
  if (must_check_name_) response.clear_safe_ts();
  progress_.OnWaited(ticket, response);
}

void Feed::OnPresent(const absl::StatusOr<Timestamp>& present) {
  const env::Instant now = source_.core->clock().Now();
  asks_pd_ = false;
  pause_until_ = now + kRetryPause;
  if (!present.ok()) return NoteFailure(present.status());
  if (client::UnixTimeOf(first_after_) > client::UnixTimeOf(*present) + std::chrono::seconds(1)) {
    return NoteFailure(absl::InvalidArgumentError(
        fmt::format("timestamp {} is in the future; the present is {}", first_after_, *present)));
  }
  if (first_after_ > *present) return;
  if (resolves_positions_) progress_.ResolvePositionsOf(cluster());
  pause_until_ = now + progress_.BeginRounds(*present, now);
}

void Feed::OnPiece(const Progress::Ticket& ticket, absl::StatusOr<Piece> piece) {
  const env::Instant now = source_.core->clock().Now();
  --reads_;
  if (!piece.ok()) {
    progress_.OnFailure(ticket, now + kRetryPause);
    return NoteFailure(piece.status());
  }
  // Each arc deletes its part of a range at another time, which no event of user keys can express.
  const auto is_of_range = [](const v1::Event& event) {
    return event.kind() == v1::Event::DELETE_RANGE || event.kind() == v1::Event::GAP;
  };
  if (source_.core->codec().is_hashed() &&
      std::ranges::any_of(piece->response.events(), is_of_range)) {
    return NoteFailure(errors::kHistoryLost.Status("a range of a hashed keyspace was deleted"));
  }
  has_piece_ = true;
  const Timestamp before = progress_.resolved();
  progress_.OnPiece(ticket, *std::move(piece), now);
  if (progress_.resolved() > before) delay_ = absl::OkStatus();
}

void Feed::NoteFailure(const absl::Status& status) {
  if (!IsTemporary(status)) return end_.Update(Explained(status, had_history_ || has_piece_));
  is_delay_new_ |= delay_.ok();
  delay_ = status;
}

}  // namespace flotilla::feed
