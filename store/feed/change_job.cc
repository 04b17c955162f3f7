#include "store/feed/change_job.h"

#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/errors/errors.h"

namespace flotilla::store {
namespace {

using feed::v1::Event;

constexpr uint64_t kMaxFeedPieceBytes = 2 * kMiB;
constexpr uint64_t kEventOverheadBytes = 64;
// So that a scan which finds nothing still ends well before its deadline.
constexpr uint64_t kMaxFeedPieceKeys = 1 << 17;
// With more the next read scans.
constexpr size_t kMaxPendingBytes = 256 * kKiB;

}  // namespace

bool IsBookmarkOf(const feed::v1::Bookmark& bookmark, const Region& region) {
  return bookmark.region_id() == region.id().value() && bookmark.version() == region.version() &&
         bookmark.conf_ver() == region.epoch().conf_ver;
}

absl::StatusOr<std::unique_ptr<RangeJob>> ChangeJob::Open(const Parts& parts) {
  std::unique_ptr<ChangeJob> job =
      parts.request->transactional() ? NewTxnChangeJob(parts) : NewRawChangeJob(parts);
  RETURN_IF_ERROR(job->Begin());
  return std::unique_ptr<RangeJob>(std::move(job));
}

absl::Status ChangeJob::Begin() {
  response().Clear();
  response().set_resolved(request().version());
  first_key_ = parts_.codec->EncodeRange(request().range().start_key(), "").start;
  if (!request().has_bookmark() || parts_.ranges->empty()) return absl::OkStatus();
  const RegionView& view = snapshot().view();
  ASSIGN_OR_RETURN(const uint64_t applied, snapshot().AppliedIndex());
  view.peer->recent.Keep(snapshot().generation(), applied, parts_.recent_bytes);
  feed::v1::Bookmark& next = *response().mutable_bookmark();
  next.set_region_id(view.region.id().value());
  next.set_conf_ver(view.region.epoch().conf_ver);
  next.set_version(view.region.version());
  next.set_index(applied);
  const feed::v1::Bookmark& last = request().bookmark();
  if (request().contents() || !IsBookmarkOf(last, view.region)) return absl::OkStatus();
  // This follows the snapshot, so it has the keys of all entries in that.
  written_ = view.peer->recent.KeysAfter(snapshot().generation(), last.index(),
                                         {parts_.ranges->front().start, parts_.ranges->back().end});
  if (!written_.has_value()) return absl::OkStatus();
  std::vector<std::string>& keys = *written_;
  keys.insert(keys.end(), last.pending().begin(), last.pending().end());
  // The records of raw changes have a suffix.
  for (std::string& key : keys) key.resize(parts_.codec->KeyOfRecord(key).size());
  std::erase_if(keys, [this](const std::string& key) {
    return std::ranges::none_of(*parts_.ranges, [&](const auto& one) { return one.Contains(key); });
  });
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  return absl::OkStatus();
}

bool ChangeJob::SeekNext() {
  if (next_ == (written_.has_value() ? written_->size() : parts_.ranges->size())) return false;
  if (written_.has_value()) {
    const std::string& key = (*written_)[next_++];
    Seek({key, key + '\xff'}, /*is_one_key=*/true);
  } else {
    Seek((*parts_.ranges)[next_++], /*is_one_key=*/false);
  }
  return true;
}

absl::Status ChangeJob::Step(engine::Budget& budget) {
  while (!is_full() && (is_reading_ || SeekNext())) {
    is_reading_ = true;
    RETURN_IF_ERROR(budget.Check());
    RETURN_IF_ERROR(Read(budget));
    is_reading_ = false;
  }
  return Finish();
}

uint64_t ChangeJob::AfterFor(std::string_view engine_key) const {
  return std::max(request().after(), engine_key == first_key_ ? request().resume_timestamp() : 0);
}

absl::StatusOr<Event*> ChangeJob::BeginEvent(std::string_view engine_key, uint64_t timestamp) {
  Event* const event = response().add_events();
  event->set_timestamp(timestamp);
  RETURN_IF_ERROR(parts_.codec->Decode(engine_key, *event->mutable_key()));
  return event;
}

void ChangeJob::EndEvent() {
  const Event& event = *response().events().rbegin();
  bytes_ += event.key().size() + event.value().size() + event.old_value().size();
  bytes_ += kEventOverheadBytes;
  if (bytes_ < std::min(request().max_bytes(), kMaxFeedPieceBytes)) return;
  response().set_resume_key(event.key());
  response().set_resume_timestamp(request().contents() ? UINT64_MAX : event.timestamp());
}

absl::Status ChangeJob::EndKey(std::string_view engine_key) {
  constexpr int kMaxLocks = 256;
  if (is_full() || (++keys_ < kMaxFeedPieceKeys && response().locks_size() < kMaxLocks)) {
    return absl::OkStatus();
  }
  response().set_resume_timestamp(UINT64_MAX);
  return parts_.codec->Decode(engine_key, *response().mutable_resume_key());
}

void ChangeJob::KeepPending(std::string_view engine_key) {
  if (!pending_.empty() && pending_.back() == engine_key) return;
  pending_bytes_ += engine_key.size();
  if (pending_bytes_ <= kMaxPendingBytes) pending_.emplace_back(engine_key);
}

absl::Status ChangeJob::Finish() {
  auto& events = *response().mutable_events();
  if (!response().locks().empty()) {
    events.Clear();
    response().clear_resume_key();
    return absl::OkStatus();
  }
  // A lock may have lowered it after these events were read.
  const auto late = std::stable_partition(
      events.pointer_begin(), events.pointer_end(),
      [this](const Event* event) { return event->timestamp() <= response().resolved(); });
  const int kept = static_cast<int>(late - events.pointer_begin());
  for (int i = kept; i < events.size(); ++i) KeepPending(parts_.codec->Encode(events[i].key()));
  events.DeleteSubrange(kept, events.size() - kept);
  for (const KeyRange& range : *parts_.ranges) {
    ASSIGN_OR_RETURN(const Erasures erasures, snapshot().ErasuresAfter(range, request().after()));
    for (const Erasure& erasure : erasures) RETURN_IF_ERROR(AddErasure(erasure));
  }
  if (!request().contents()) {
    std::stable_sort(
        events.pointer_begin(), events.pointer_end(),
        [](const Event* a, const Event* b) { return a->timestamp() < b->timestamp(); });
  }
  if (pending_bytes_ > kMaxPendingBytes) response().clear_bookmark();
  if (!response().has_bookmark()) return absl::OkStatus();
  for (std::string& key : pending_) response().mutable_bookmark()->add_pending(std::move(key));
  return absl::OkStatus();
}

bool ChangeJob::MayHaveLostChanges(const Erasure& erasure) const {
  // The contents of raw keys are derived from their present values.
  if (erasure.kind == Erasure::Kind::kValues) return request().contents();
  if (erasure.keeps_history()) return false;
  if (!written_.has_value()) return true;
  const auto key = std::ranges::lower_bound(*written_, erasure.range.start);
  return key != written_->end() && erasure.range.Contains(*key);
}

absl::Status ChangeJob::AddErasure(const Erasure& erasure) {
  if (erasure.kind == Erasure::Kind::kUnknown) {
    return errors::kHistoryLost.Status(
        "the changes up to timestamp ", erasure.timestamp,
        " are not known, because `flotilla recover` may have lost writes, a mirror has copied the "
        "keys, or their region has moved without its many deletions of ranges");
  }
  KeyRange keys;
  if (!erasure.range.start.empty()) {
    RETURN_IF_ERROR(parts_.codec->Decode(erasure.range.start, keys.start));
  }
  if (!erasure.range.end.empty())
    RETURN_IF_ERROR(parts_.codec->Decode(erasure.range.end, keys.end));
  // An event covers those keys whose changes at its timestamp belong to this piece.
  const auto add = [&](Event::Kind kind, uint64_t timestamp) {
    KeyRange piece{request().range().start_key(), response().resume_key()};
    if (timestamp <= request().resume_timestamp()) piece.start += '\0';
    if (is_full() && timestamp <= response().resume_timestamp()) piece.end += '\0';
    piece = Intersection(std::move(piece), keys);
    if (piece.IsEmpty()) return;
    Event& event = *response().add_events();
    event.set_kind(kind);
    event.set_key(piece.start);
    event.set_end_key(piece.end);
    event.set_timestamp(timestamp);
    if (kind == Event::GAP) event.set_until(erasure.timestamp);
  };
  // Also a deletion above the piece's timestamps has erased versions within them.
  if (MayHaveLostChanges(erasure)) add(Event::GAP, request().after() + 1);
  if (erasure.timestamp <= response().resolved()) add(Event::DELETE_RANGE, erasure.timestamp);
  return absl::OkStatus();
}

}  // namespace flotilla::store
