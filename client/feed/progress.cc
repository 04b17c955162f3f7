#include "client/feed/progress.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace flotilla::feed {
namespace {

constexpr env::Instant kNotDue = env::Instant::max();
// The pieces that a feed reads ahead of its reader.
constexpr size_t kReadyPieces = 4;

size_t BytesOf(const v1::Event& event) {
  return 2 * sizeof(event) + event.key().size() + event.end_key().size() + event.value().size() +
         event.old_value().size();
}

bool AreOfOneRegion(const std::optional<v1::Bookmark>& a, const std::optional<v1::Bookmark>& b) {
  return a && b && a->region_id() == b->region_id() && a->version() == b->version() &&
         a->conf_ver() == b->conf_ver();
}

// A bookmark for the keys of both.
std::optional<v1::Bookmark> Joined(std::optional<v1::Bookmark> a,
                                   const std::optional<v1::Bookmark>& b) {
  constexpr size_t kMaxBookmarkBytes = 1 << 20;
  if (!a || !b || !AreOfOneRegion(a, b)) return std::nullopt;
  a->set_index(std::min(a->index(), b->index()));
  a->mutable_pending()->MergeFrom(b->pending());
  return a->ByteSizeLong() > kMaxBookmarkBytes ? std::nullopt : a;
}

void SetRange(kvrpcpb::KeyRange& range, const std::string& start, const std::string& end) {
  range.set_start_key(start);
  range.set_end_key(end);
}

}  // namespace

Progress::Progress(Options options, const std::vector<KeyRange>& ranges)
    : options_(std::move(options)) {
  for (const KeyRange& range : ranges) {
    spans_[range.start] = {range.end, options_.after, ++generations_, options_.with_contents};
  }
  spans_without_contents_ = options_.with_contents ? spans_.size() : 0;
  resolved_ = options_.with_contents ? 0 : options_.after;
  ListAll();
}

void Progress::List(Spans::iterator found) {
  const std::string_view start = found->first;
  const Span& span = found->second;
  index_.all.emplace(span.after, start);
  if (span.round && !span.round->is_asked) {
    if (span.due == env::Instant()) {
      index_.unasked.emplace(span.round->version, start);
    } else {
      index_.failed.emplace(span.due, start);
    }
  }
  if (!MayBeginRound(span)) return;
  if (span.due == kNotDue) {
    index_.quiet.emplace(span.after, start);
  } else {
    index_.due.emplace(span.due, start);
  }
  if (!span.is_waiting && span.bookmark && span.due != env::Instant())
    index_.unwatched.insert(start);
}

void Progress::Unlist(Spans::iterator found) {
  const std::string_view start = found->first;
  const Span& span = found->second;
  index_.all.erase({span.after, start});
  if (span.round) index_.unasked.erase({span.round->version, start});
  index_.failed.erase({span.due, start});
  index_.due.erase({span.due, start});
  index_.quiet.erase({span.after, start});
  index_.unwatched.erase(start);
}

void Progress::ListAll() {
  index_ = {};
  for (auto span = spans_.begin(); span != spans_.end(); ++span) List(span);
}

Progress::~Progress() { SetHeldBytes(0); }

Timestamp Progress::resolved() const {
  if (!cluster_) return resolved_;
  const Timestamp position = PositionUpTo(*cluster_, resolved_);
  if (position >= start_) return position;
  return options_.with_contents ? 0 : options_.after;
}

std::vector<v1::Event> Progress::TakeEvents(Timestamp up_to) {
  std::vector<v1::Event> events = std::exchange(ready_, {});
  ready_bytes_ = 0;
  if (options_.by_commit) {
    const auto is_due = [up_to](const v1::Event& event) { return event.timestamp() <= up_to; };
    const auto later = std::find_if(events.rbegin(), events.rend(), is_due).base();
    ready_.assign(std::make_move_iterator(later), std::make_move_iterator(events.end()));
    events.erase(later, events.end());
    for (const v1::Event& event : ready_) ready_bytes_ += BytesOf(event);
  }
  // The next position must soon cover the events that only the rounding has left above this one.
  for (const v1::Event& event : events) {
    if (cluster_ && event.timestamp() <= resolved_ + 1) CatchUpWith(event.timestamp());
  }
  return events;
}

Timestamp Progress::Awaited() const {
  const Timestamp wanted = cluster_ && wanted_ != 0 ? PositionFrom(*cluster_, wanted_) : wanted_;
  // An event that is held waits for them.
  return std::max(wanted, held_.empty() ? 0 : held_.rbegin()->first);
}

bool Progress::MayBeginRound(const Span& span) const {
  return !span.round && span.after < ceiling_ &&
         (span.needs_contents || spans_without_contents_ == 0);
}

// Regions are found one after the other, and in the order of commits no event passes before the
// last. Waits would meanwhile end and begin again for all that were found, which is quadratic.
bool Progress::IsFindingRegions() const {
  const Span& slowest = spans_.find(index_.all.begin()->second)->second;
  return options_.by_commit && slowest.round && !slowest.bookmark;
}

env::Instant Progress::NextRound() const {
  // New rounds must not overtake one that waits for its turn.
  if (ready_bytes_ >= kReadyPieces * options_.piece_bytes || !index_.unasked.empty())
    return kNotDue;
  if (!index_.quiet.empty() &&
      (index_.quiet.begin()->first < Awaited() || ceiling_ != UINT64_MAX)) {
    return {};
  }
  return std::min(index_.failed.empty() ? kNotDue : index_.failed.begin()->first,
                  index_.due.empty() ? kNotDue : index_.due.begin()->first);
}

env::Duration Progress::BeginRounds(Timestamp present, env::Instant now) {
  // The pause grows with the requests, so that a feed of many busy regions costs their writers
  // little, and each of its rounds has many changes.
  constexpr env::Duration kPausePerRound = std::chrono::microseconds(500);
  constexpr env::Duration kPausePerBusyRound = std::chrono::milliseconds(6);
  constexpr env::Duration kShortestPause = std::chrono::milliseconds(25);
  constexpr env::Duration kLongestPause = std::chrono::milliseconds(500);
  env::Duration pause{};
  if (ceiling_ > present && ceiling_ != UINT64_MAX) {
    ceiling_ = UINT64_MAX;
    ListAll();
  }
  if (start_ == 0) {
    start_ = options_.after == 0 ? present : options_.after;
    // The reader may wait for any timestamp that it got before it opened the feed.
    if (cluster_) CatchUpWith(present);
  }
  if (index_.all.begin()->first == 0) {
    for (auto& [start, span] : spans_) {
      if (span.after == 0) span.after = present;
    }
    ListAll();
  }
  Timestamp awaited = Awaited();
  // A span that was written to is about to have an event that waits for all others.
  const auto was_written = [](const auto& one) {
    return one.second.is_outdated && !one.second.round;
  };
  if (options_.by_commit && std::ranges::any_of(spans_, was_written)) awaited = present;
  for (auto found = spans_.begin(); found != spans_.end(); ++found) {
    Span& span = found->second;
    const bool is_awaited = span.due == kNotDue && (span.after < awaited || ceiling_ != UINT64_MAX);
    if (!MayBeginRound(span) || (span.due > now && !is_awaited)) continue;
    Unlist(found);
    span.round = {span.needs_contents ? span.after : std::clamp(present, span.after, ceiling_)};
    span.due = {};
    span.is_outdated = false;
    List(found);
    pause += span.is_busy && ceiling_ == UINT64_MAX ? kPausePerBusyRound : kPausePerRound;
  }
  return std::clamp(pause, kShortestPause, kLongestPause);
}

std::vector<Progress::Order<v1::ReadRequest>> Progress::TakeReads(size_t most, env::Instant now) {
  std::vector<Order<v1::ReadRequest>> reads;
  if (ready_bytes_ >= kReadyPieces * options_.piece_bytes) return reads;
  while (!index_.failed.empty() && index_.failed.begin()->first <= now) {
    const auto found = spans_.find(index_.failed.begin()->second);
    Unlist(found);
    found->second.due = {};
    List(found);
  }
  while (reads.size() < most && !index_.unasked.empty()) {
    const auto found = spans_.find(index_.unasked.begin()->second);
    auto& [start, span] = *found;
    Round& round = span.round.value();
    round.is_asked = true;
    index_.unasked.erase(index_.unasked.begin());
    v1::ReadRequest& request =
        reads.emplace_back(Order<v1::ReadRequest>{{start, span.generation}, {}}).request;
    const bool is_first = round.resume_key.empty();
    SetRange(*request.mutable_range(), is_first ? start : round.resume_key, span.end);
    request.set_after(span.after);
    request.set_version(round.version);
    request.set_resume_timestamp(round.resume_timestamp);
    request.set_contents(span.needs_contents);
    request.set_old_values(options_.with_old_values);
    // The first piece decides how far the round goes.
    request.set_may_resolve_less(is_first && !span.needs_contents);
    *request.mutable_bookmark() = span.bookmark.value_or(v1::Bookmark());
    request.set_max_bytes(options_.piece_bytes);
  }
  return reads;
}

std::vector<Progress::Order<v1::WaitRequest>> Progress::TakeWaits() {
  std::vector<Order<v1::WaitRequest>> waits;
  if (index_.unwatched.empty() || IsFindingRegions()) return waits;
  for (const std::string_view key : std::exchange(index_.unwatched, {})) {
    auto& [start, span] = *spans_.find(key);
    span.is_waiting = true;
    span.wait_covers_all = span.bookmark->pending().empty();
    v1::WaitRequest& request =
        waits.emplace_back(Order<v1::WaitRequest>{{start, span.generation}, {}}).request;
    SetRange(*request.mutable_range(), start, span.end);
    *request.mutable_bookmark() = *span.bookmark;
    request.mutable_bookmark()->clear_pending();
    request.set_after(span.after);
    request.set_wait_ms(static_cast<uint64_t>(env::Millis(options_.progress_interval)));
  }
  return waits;
}

Progress::Spans::iterator Progress::Find(const Ticket& ticket) {
  const auto span = spans_.find(ticket.start);
  return span != spans_.end() && span->second.generation == ticket.generation ? span : spans_.end();
}

void Progress::OnFailure(const Ticket& ticket, env::Instant retry_at) {
  const auto found = Find(ticket);
  if (found == spans_.end() || !found->second.round) return;
  Span& span = found->second;
  Unlist(found);
  span.due = retry_at;
  span.round->is_asked = false;
  // A round that has no events yet begins anew, so that it reaches the present.
  if (span.round->resume_key.empty()) span.round.reset();
  List(found);
}

void Progress::OnPiece(const Ticket& ticket, Piece piece, env::Instant now) {
  const auto found = Find(ticket);
  if (found == spans_.end() || !found->second.round) return;
  Span& span = found->second;
  Round& round = *span.round;
  Unlist(found);
  if (piece.range.end != span.end) {
    const auto rest = spans_.try_emplace(piece.range.end).first;
    rest->second = {.end = std::exchange(span.end, piece.range.end),
                    .after = span.after,
                    .generation = ++generations_,
                    .needs_contents = span.needs_contents,
                    .round = Round{round.version}};
    spans_without_contents_ += span.needs_contents;
    List(rest);
    span.generation = ++generations_;
    span.is_waiting = false;
  }
  v1::ReadResponse& response = piece.response;
  std::optional<v1::Bookmark> bookmark;
  if (response.has_bookmark()) bookmark = std::move(*response.mutable_bookmark());
  round.bookmark = round.resume_key.empty() ? bookmark : Joined(round.bookmark, bookmark);
  round.version = std::clamp(response.resolved(), span.after, round.version);
  round.resume_key = response.resume_key();
  round.resume_timestamp = response.resume_timestamp();
  round.has_events |= !response.events().empty();
  round.is_asked = false;
  for (v1::Event& event : *response.mutable_events()) Accept(std::move(event));
  if (round.resume_key.empty()) {
    EndRound(found, now);
  } else {
    List(found);
  }
  Release();
}

void Progress::EndRound(Spans::iterator found, env::Instant now) {
  constexpr env::Duration kFirstPause = std::chrono::milliseconds(5);
  constexpr int kMaxDoublings = 8;
  Span& span = found->second;
  Round round = std::exchange(span.round, std::nullopt).value();
  span.after = round.version;
  if (!AreOfOneRegion(span.bookmark, round.bookmark)) {
    // A wait under way is at the previous region.
    span.generation = ++generations_;
    span.is_waiting = false;
  }
  span.bookmark = std::move(round.bookmark);
  const bool ends_contents =
      std::exchange(span.needs_contents, false) && --spans_without_contents_ == 0;
  span.is_busy = round.has_events;
  span.stalls = round.has_events ? 0 : std::min(span.stalls + 1, kMaxDoublings);
  if (round.has_events || span.is_outdated) {
    span.due = {};
  } else if (span.bookmark && span.bookmark->pending().empty()) {
    span.due = kNotDue;
    span.stalls = 0;
  } else {
    // A rollback ends no wait.
    span.due = now + kFirstPause * (1 << span.stalls);
  }
  List(found);
  if (ends_contents) ListAll();
  const auto before = found == spans_.begin() ? spans_.end() : std::prev(found);
  MaybeJoinNext(found);
  if (before != spans_.end()) MaybeJoinNext(before);
}

void Progress::MaybeJoinNext(Spans::iterator found) {
  const auto next = std::next(found);
  if (next == spans_.end()) return;
  Span& left = found->second;
  const Span& right = next->second;
  if (left.end != next->first || left.round || right.round || left.after != right.after ||
      !AreOfOneRegion(left.bookmark, right.bookmark)) {
    return;
  }
  Unlist(found);
  Unlist(next);
  left = {.end = right.end,
          .after = left.after,
          .generation = ++generations_,
          .bookmark = Joined(left.bookmark, right.bookmark)};
  spans_.erase(next);
  List(found);
}

void Progress::OnWaited(const Ticket& ticket, const v1::WaitResponse& response) {
  const auto found = Find(ticket);
  if (found == spans_.end()) return;
  Span& span = found->second;
  Unlist(found);
  span.is_waiting = false;
  // A safe timestamp that stands still may be that of a store which has lost its region.
  const bool has_advanced = response.is_quiet() && span.wait_covers_all && !span.round &&
                            response.safe_ts() > span.after && ceiling_ == UINT64_MAX;
  if (!has_advanced || !span.bookmark) {
    span.is_outdated = true;
    if (!span.round) span.due = {};
    return List(found);
  }
  span.after = response.safe_ts();
  span.bookmark->set_index(std::max(span.bookmark->index(), response.index()));
  List(found);
  Release();
}

void Progress::Accept(v1::Event event) {
  if (options_.by_commit && spans_without_contents_ == 0) {
    SetHeldBytes(held_bytes_ + BytesOf(event));
    const Timestamp timestamp = event.timestamp();
    held_.emplace_hint(held_.end(), timestamp, std::move(event));
  } else {
    ready_bytes_ += BytesOf(event);
    ready_.push_back(std::move(event));
  }
}

void Progress::Release() {
  if (spans_without_contents_ != 0) return;
  resolved_ = index_.all.begin()->first;
  // Nothing can precede the next timestamp, so a commit of any size passes.
  while (!held_.empty() && held_.begin()->first <= resolved_ + 1) {
    v1::Event& event = held_.begin()->second;
    SetHeldBytes(held_bytes_ - BytesOf(event));
    ready_bytes_ += BytesOf(event);
    ready_.push_back(std::move(event));
    held_.erase(held_.begin());
  }
  if (resolved_ >= ceiling_) RaiseCeiling();
  const bool is_scarce = options_.shared_bytes && *options_.shared_bytes > kMaxSharedBytes;
  while (held_bytes_ > (is_scarce ? options_.piece_bytes : options_.max_held_bytes)) {
    DropLaterHalf();
  }
}

// A backlog is read in passes, each about as long in time as fits into memory.
void Progress::RaiseCeiling() {
  constexpr double kMaxGrowth = 16;
  constexpr double kLongestPass = 1e18;
  const double room = 0.8 * static_cast<double>(options_.max_held_bytes) /
                      static_cast<double>(std::exchange(most_held_bytes_, 0) + 1);
  const double pass = static_cast<double>(resolved_ - floor_) * std::clamp(room, 1.0, kMaxGrowth);
  floor_ = resolved_;
  ceiling_ = resolved_ + 1 + static_cast<Timestamp>(std::min(pass, kLongestPass));
  for (auto& [start, span] : spans_) span.due = {};
  ListAll();
}

void Progress::DropLaterHalf() {
  if (ceiling_ == UINT64_MAX) floor_ = resolved_;
  ceiling_ = std::next(held_.begin(), std::ssize(held_) / 2)->first - 1;
  for (auto event = held_.upper_bound(ceiling_); event != held_.end(); event = held_.erase(event)) {
    SetHeldBytes(held_bytes_ - BytesOf(event->second));
  }
  most_held_bytes_ = held_bytes_;
  for (auto& [start, span] : spans_) {
    if (std::max(span.after, span.round ? span.round->version : 0) <= ceiling_) continue;
    // Neither bookmarks nor responses under way know of the dropped events.
    span.generation = ++generations_;
    span.is_waiting = false;
    if (span.after >= ceiling_) {
      span = {.end = span.end, .after = ceiling_, .generation = span.generation};
    } else if (span.round) {
      span.round->version = ceiling_;
      span.round->bookmark.reset();
      span.round->is_asked = false;
    }
  }
  ListAll();
}

void Progress::SetHeldBytes(size_t bytes) {
  if (options_.shared_bytes) *options_.shared_bytes += bytes - held_bytes_;
  held_bytes_ = bytes;
  most_held_bytes_ = std::max(most_held_bytes_, bytes);
}

}  // namespace flotilla::feed
