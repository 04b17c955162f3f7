#include "common/raftlog/segment_log_engine.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "common/env/thread_scheduler.h"
#include "common/raftlog/segment_reads.h"

namespace flotilla::raftlog {
namespace {

constexpr std::string_view kFormat = "flotilla raft log segments 1\n";
// A new file grows in steps of this size, so that the next writes find allocated blocks.
constexpr uint64_t kGrowthBytes = kMiB;
constexpr uint64_t kPageBytes = 4 * kKiB;
// So many unused files are kept for reuse as segments, besides those of a usual truncation.
constexpr size_t kMaxFree = 4;
constexpr uint64_t kMaxFrameBytesKept = kMiB;
// A segment is reclaimed at once if at most one in this many of its bytes is still needed.
constexpr uint64_t kCheapShare = 8;

uint64_t RoundUp(uint64_t bytes, uint64_t unit) { return (bytes + unit - 1) / unit * unit; }

absl::Status Damaged(const std::string& path, uint64_t offset) {
  return absl::DataLossError(absl::StrFormat("%s is damaged at offset %d", path, offset));
}

// `data` begins with the frame.
bool IsIntact(FrameReader frame, std::string_view data) {
  StoredChange change;
  while (frame.Next(change)) {
    Index index = change.first;
    for (const EntryPlace& place : change.entries) {
      const std::string_view stored = data.substr(place.offset, place.StoredBytes());
      if (!EntryMatches(change.region_id, place.term, index, stored)) return false;
      ++index;
    }
  }
  return true;
}

// Whether a crash cut short the write of the frame, with which `data` begins, in the newest
// segment. Each frame is synced before the next one is written: only the last one can be torn.
bool IsTorn(const FrameReader& frame, std::string_view data, uint64_t salt) {
  return !IsIntact(frame, data) && !FrameReader::FindLater(data, frame.head().sequence, salt);
}

}  // namespace

// Runs the preparation whenever a segment is full.
class SegmentLogEngine::Preparer final : public env::Stage {
 public:
  Preparer(FlushPreparation preparation, bool has_thread) : preparation_(std::move(preparation)) {
    if (!has_thread) return;
    waker_ = scheduler_.Add(this);
    scheduler_.Start();
  }
  ~Preparer() override { scheduler_.Stop(); }

  void Ask() {
    if (waker_ == nullptr) return preparation_();
    asked_ = true;
    waker_->Wake();
  }
  std::string_view name() const override { return "log-segments"; }
  bool RunOnce() override {
    if (asked_.exchange(false)) preparation_();
    return false;
  }

 private:
  const env::SystemClock clock_;
  FlushPreparation preparation_;
  std::atomic<bool> asked_{false};
  env::ThreadScheduler scheduler_{&clock_};
  env::Waker* waker_ = nullptr;
};

absl::StatusOr<std::unique_ptr<SegmentLogEngine>> SegmentLogEngine::Open(
    env::FileSystem* files, const std::string& path, const SegmentLogOptions& options) {
  RETURN_IF_ERROR(files->CreateDir(path));
  auto engine = std::unique_ptr<SegmentLogEngine>(new SegmentLogEngine(files, path, options));
  ASSIGN_OR_RETURN(engine->lock_, files->Lock(path + "/LOCK"));
  RETURN_IF_ERROR(engine->Recover());
  return engine;
}

SegmentLogEngine::SegmentLogEngine(env::FileSystem* files, std::string path,
                                   const SegmentLogOptions& options)
    : files_(files),
      path_(std::move(path)),
      options_(options),
      size_metric_(options.metrics, [this](metrics::Samples& samples) {
        samples.AddGauge("flotilla_engine_table_bytes", "Size of the table files (SST) in bytes",
                         static_cast<double>(bytes_), {{"engine", "log"}});
      }) {}

SegmentLogEngine::~SegmentLogEngine() = default;

std::string SegmentLogEngine::PathOf(uint32_t number) const {
  return absl::StrFormat("%s/%010d.log", path_, number);
}

absl::Status SegmentLogEngine::ReadSalt(bool is_new) {
  const std::string path = path_ + "/FORMAT";
  if (is_new && !files_->Exists(path)) {
    std::string salt;
    PutBigEndian64(salt, options_.salt);
    RETURN_IF_ERROR(env::WriteFileAtomically(*files_, path, Seal(kFormat, salt)));
  }
  ASSIGN_OR_RETURN(const std::string format, env::ReadFile(*files_, path, kMiB));
  std::string_view salt = Unseal(kFormat, format).value_or("");
  if (!GetBigEndian64(salt, salt_)) return Damaged(path, 0);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<SegmentLogEngine::Segment>> SegmentLogEngine::OpenSegments() const {
  std::vector<Segment> segments;
  ASSIGN_OR_RETURN(const std::vector<std::string> names, files_->List(path_));
  for (const std::string& name : names) {
    uint32_t number = 0;
    if (!absl::EndsWith(name, ".log") ||
        !absl::SimpleAtoi(absl::StripSuffix(name, ".log"), &number)) {
      continue;
    }
    ASSIGN_OR_RETURN(const uint64_t bytes, files_->FileSize(PathOf(number)));
    ASSIGN_OR_RETURN(auto file, options_.open(PathOf(number)));
    segments.push_back({number, bytes, std::move(file)});
  }
  return segments;
}

absl::StatusOr<uint32_t> SegmentLogEngine::OldestNeeded(
    const std::vector<Segment>& segments) const {
  // After a crash the newest segment may have no new frame yet, but only frames from before it was
  // recycled.
  FrameHead last;
  for (size_t i = segments.size(); i > 0 && i + 2 > segments.size(); --i) {
    std::string data;
    RETURN_IF_ERROR(segments[i - 1].file->ReadAt(0, segments[i - 1].bytes, data));
    FrameHead head;
    std::string_view rest = data;
    while (const auto frame = FrameReader::At(rest, salt_)) {
      if (head.sequence != 0 && frame->head().sequence != head.sequence + 1) break;
      // The copies in a torn frame are lost: the segment that they come from is still needed.
      if (i == segments.size() && IsTorn(*frame, rest, salt_)) break;
      head = frame->head();
      rest.remove_prefix(std::min(frame->size(), rest.size()));
    }
    if (head.sequence > last.sequence) last = head;
  }
  return static_cast<uint32_t>(std::max<uint64_t>(last.oldest_segment, 1));
}

absl::Status SegmentLogEngine::Recover() {
  MutexLock writing(writing_);
  // The last process may have died after it created or renamed a file and before it synced that.
  RETURN_IF_ERROR(files_->SyncDir(path_));
  {
    MutexLock lock(mutex_);
    RETURN_IF_ERROR(ReplayAll());
    if (!segments_.empty()) return absl::OkStatus();
  }
  return BeginSegment();
}

absl::Status SegmentLogEngine::ReplayAll() {
  ASSIGN_OR_RETURN(std::vector<Segment> segments, OpenSegments());
  if (segments.empty()) {
    if (!options_.create) return absl::DataLossError(path_ + " has lost its segments");
    position_ = options_.first_position;
  }
  RETURN_IF_ERROR(ReadSalt(/*is_new=*/segments.empty()));
  ASSIGN_OR_RETURN(const uint32_t oldest, OldestNeeded(segments));
  std::string data;
  for (Segment& segment : segments) {
    bytes_ += segment.bytes;
    if (segment.number < oldest) {
      RETURN_IF_ERROR(ReadKeyId(segment));
      free_.push_back(segment);
      continue;
    }
    const uint32_t expected = segments_.empty() ? oldest : segments_.rbegin()->first + 1;
    if (segment.number != expected) return absl::DataLossError(PathOf(expected) + " is missing");
    RETURN_IF_ERROR(segment.file->ReadAt(0, segment.bytes, data));
    RETURN_IF_ERROR(Replay(segment, data, segment.number == segments.back().number));
    segments_[segment.number] = segment;
  }
  return absl::OkStatus();
}

absl::Status SegmentLogEngine::Replay(Segment& segment, std::string_view data, bool is_newest) {
  uint64_t last = 0;
  offset_ = 0;
  while (offset_ < data.size()) {
    const std::string_view rest = data.substr(offset_);
    const auto frame = FrameReader::At(rest, salt_);
    if (!frame) break;
    if (offset_ == 0) segment.key_id = frame->head().key_id;
    const uint64_t sequence = frame->head().sequence;
    if (position_ != 0 && sequence != position_ + 1) break;
    if (is_newest && IsTorn(*frame, rest, salt_)) break;
    if (offset_ == 0 && segment.key_id != crypt::kNoKey) {
      const std::string path = PathOf(segment.number);
      if (options_.keys == nullptr) return crypt::MissingKey(path, segment.key_id);
      ASSIGN_OR_RETURN(segment.key, options_.keys->Find(segment.key_id, path));
    }
    Apply(*frame, segment, offset_, rest);
    position_ = sequence;
    last = offset_;
    offset_ += frame->size();
  }
  const bool has_frames = offset_ > 0;
  if ((!has_frames && !is_newest) ||
      FrameReader::FindLater(data.substr(std::min(offset_, data.size())), position_ + 1, salt_)) {
    return Damaged(PathOf(segment.number), offset_);
  }
  if (!is_newest || !has_frames) return absl::OkStatus();
  // Write the end again: it may be only in the page cache, which can even count it as written after
  // a failed sync.
  std::string end(data.substr(last, offset_ - last));
  // If the next frame goes to another segment, the remains of a torn frame must not look like a
  // damaged one.
  if (offset_ + kFrameHeaderBytes <= data.size()) end.append(kFrameHeaderBytes, '\0');
  RETURN_IF_ERROR(segment.file->WriteAt(last, end));
  return segment.file->Sync();
}

void SegmentLogEngine::Apply(FrameReader frame, const Segment& segment, uint64_t offset,
                             std::string_view read) {
  StoredChange change;
  while (frame.Next(change)) {
    Index index = change.first;
    for (EntryPlace& place : change.entries) {
      place.damaged =
          !read.empty() && !EntryMatches(change.region_id, place.term, index,
                                         read.substr(place.offset, place.StoredBytes()));
      place.segment = segment.number;
      place.offset += static_cast<uint32_t>(offset);
      ++index;
    }
    for (auto& [name, value] : change.records) {
      if (segment.key != nullptr && !value.empty()) value = DecryptStored(*segment.key, value);
    }
    index_.Apply(change, frame.head().moved, segment.number);
  }
}

absl::Status SegmentLogEngine::Write(const LogBatch& batch) {
  MutexLock writing(writing_);
  {
    MutexLock lock(mutex_);
    index_.CheckAppends(batch);
  }
  RETURN_IF_ERROR(FollowKey());
  if (offset_ > 0 && offset_ + batch.ByteSize() > options_.segment_bytes) {
    RETURN_IF_ERROR(BeginSegment());
    RETURN_IF_ERROR(GiveUpOld(/*at_any_cost=*/false));
  }
  RETURN_IF_ERROR(WriteFrame(batch, /*moved=*/false));
  {
    MutexLock lock(mutex_);
    if (!index_.TakeDropped(options_.segment_bytes) && !is_reclaiming_) return absl::OkStatus();
  }
  // The next segment may begin much later, and a full disk needs the space now.
  return GiveUpOld(/*at_any_cost=*/false);
}

// A sync without a write need not reach the disk. The last frame is followed by zeros already.
absl::Status SegmentLogEngine::Probe() {
  MutexLock writing(writing_);
  Segment newest;
  {
    MutexLock lock(mutex_);
    newest = segments_.rbegin()->second;
  }
  const uint64_t end = std::min(RoundUp(offset_ + 1, kPageBytes), newest.bytes);
  if (end > offset_) RETURN_IF_ERROR(newest.file->WriteAt(offset_, std::string(end - offset_, 0)));
  return newest.file->Sync();
}

bool SegmentLogEngine::IsFarTooLarge() const {
  MutexLock lock(mutex_);
  return segments_.size() > 2 * index_.LiveBytes() / options_.segment_bytes + 4;
}

absl::Status SegmentLogEngine::GiveUpOld(bool at_any_cost) {
  bool given_up = true;
  for (uint64_t bytes = 0; given_up && (at_any_cost || bytes < options_.max_reclaimed_bytes);
       bytes += options_.segment_bytes) {
    ASSIGN_OR_RETURN(given_up, GiveUpOldest(at_any_cost));
    if (given_up || offset_ == 0 || !IsFarTooLarge()) continue;
    // The copies do not fit, and an idle store would not begin the next segment for a long time.
    RETURN_IF_ERROR(BeginSegment());
    ASSIGN_OR_RETURN(given_up, GiveUpOldest(at_any_cost));
  }
  is_reclaiming_ = given_up;
  return absl::OkStatus();
}

absl::Status SegmentLogEngine::BeginSegment() {
  Segment next;
  {
    MutexLock lock(mutex_);
    next.number = segments_.empty() ? 1 : segments_.rbegin()->first + 1;
  }
  next.key = CurrentKey();
  next.key_id = crypt::IdOf(next.key);
  RETURN_IF_ERROR(RemoveFreeSegmentsWithout(next.key_id));
  if (!free_.empty()) {
    RETURN_IF_ERROR(files_->Rename(PathOf(free_.back().number), PathOf(next.number)));
    next.bytes = free_.back().bytes;
    free_.pop_back();
  }
  ASSIGN_OR_RETURN(next.file, options_.open(PathOf(next.number)));
  RETURN_IF_ERROR(files_->SyncDir(path_));
  offset_ = 0;
  if (preparer_ != nullptr) preparer_->Ask();
  MutexLock lock(mutex_);
  segments_[next.number] = std::move(next);
  return absl::OkStatus();
}

absl::Status SegmentLogEngine::WriteFrame(const LogBatch& batch, bool moved) {
  FrameHead head = {.sequence = position_ + 1, .oldest_segment = 0, .moved = moved};
  Segment newest;
  {
    MutexLock lock(mutex_);
    newest = segments_.rbegin()->second;
    // Moved entries come from the oldest segment, which is no longer needed after this frame.
    head.oldest_segment = segments_.begin()->first + (moved ? 1 : 0);
  }
  EncodeFrame(head, batch, salt_, frame_, newest.key.get());
  const uint64_t size = frame_.size();
  CHECK_LE(offset_ + size, UINT32_MAX) << "raft log: a segment has 4 GiB at most";
  // Whole pages: the kernel would first read the rest of one that is not cached.
  frame_.resize(RoundUp(offset_ + size, kPageBytes) - offset_);
  if (const uint64_t end = offset_ + frame_.size(); end > newest.bytes) {
    const uint64_t grown = RoundUp(end, std::min(kGrowthBytes, options_.segment_bytes));
    // Page by page: Linux caches a large write as one folio, and counts all of it as written
    // whenever a frame changes a part.
    static constexpr char kZeros[kPageBytes] = {};
    for (uint64_t at = end; at < grown; at += kPageBytes) {
      RETURN_IF_ERROR(newest.file->WriteAt(at, {kZeros, std::min(kPageBytes, grown - at)}));
    }
    bytes_ += grown - std::exchange(newest.bytes, grown);
  }
  RETURN_IF_ERROR(newest.file->WriteAt(offset_, frame_));
  RETURN_IF_ERROR(newest.file->Sync());
  const auto frame = FrameReader::At(frame_, salt_);
  CHECK(frame) << "raft log: the frame just written cannot be read";
  MutexLock lock(mutex_);
  Apply(*frame, newest, offset_, {});
  segments_.rbegin()->second.bytes = newest.bytes;
  ++position_;
  offset_ += size;
  if (frame_.capacity() > kMaxFrameBytesKept) frame_ = std::string();
  return absl::OkStatus();
}

bool SegmentLogEngine::IsWorthCopying(uint64_t bytes) const {
  // What does not fit in the newest segment is moved when the next one begins.
  if (offset_ > 0 && offset_ + bytes > options_.segment_bytes) return false;
  if (bytes <= options_.segment_bytes / kCheapShare) return true;
  const uint64_t limit = 2 * index_.LiveBytes() + 2 * options_.segment_bytes;
  return segments_.size() * options_.segment_bytes > limit;
}

absl::StatusOr<bool> SegmentLogEngine::GiveUpOldest(bool at_any_cost) {
  Segment oldest;
  std::vector<SegmentIndex::Remainder> remainders;
  {
    MutexLock lock(mutex_);
    if (segments_.size() == 1) return false;
    oldest = segments_.begin()->second;
    uint64_t bytes = index_.PayloadBytesIn(oldest.number);
    // Also before the remainders are collected, which takes long in a large log.
    if (!at_any_cost && !IsWorthCopying(bytes)) return false;
    remainders = index_.RemaindersOf(oldest.number);
    for (const SegmentIndex::Remainder& remainder : remainders) {
      for (const auto& [name, value] : remainder.change.records) bytes += value.size();
    }
    if (!at_any_cost && !IsWorthCopying(bytes)) return false;
  }
  RETURN_IF_ERROR(ReadRemainders({oldest.file, oldest.key}, oldest.bytes, remainders));
  LogBatch batch;
  for (SegmentIndex::Remainder& remainder : remainders) {
    batch.changes.push_back(std::move(remainder.change));
  }
  RETURN_IF_ERROR(WriteFrame(batch, /*moved=*/true));
  {
    MutexLock lock(mutex_);
    segments_.erase(oldest.number);
  }
  const size_t max_free = kMaxFree + truncation_bytes_ / options_.segment_bytes;
  // A file that is being read is not written over.
  if (oldest.file.use_count() == 1 && free_.size() < max_free &&
      oldest.bytes <= 2 * options_.segment_bytes && oldest.key_id == crypt::IdOf(CurrentKey())) {
    free_.push_back(std::move(oldest));
    return true;
  }
  bytes_ -= oldest.bytes;
  RETURN_IF_ERROR(files_->Remove(PathOf(oldest.number)));
  return true;
}

absl::Status SegmentLogEngine::Compact() {
  MutexLock writing(writing_);
  RETURN_IF_ERROR(FollowKey());
  // Only the newest segment may be empty.
  if (offset_ > 0) RETURN_IF_ERROR(BeginSegment());
  return GiveUpOld(/*at_any_cost=*/true);
}

absl::StatusOr<std::map<RegionId, GroupState>> SegmentLogEngine::LoadAll() const {
  MutexLock lock(mutex_);
  return index_.LoadAll();
}

absl::StatusOr<GroupState> SegmentLogEngine::Load(RegionId region_id) const {
  MutexLock lock(mutex_);
  return index_.Load(region_id);
}

absl::StatusOr<raft::EntryList> SegmentLogEngine::Entries(RegionId region_id, Index low, Index high,
                                                          uint64_t max_bytes) const {
  absl::StatusOr<std::vector<EntryPlace>> places;
  std::vector<ReadableSegment> files;
  {
    MutexLock lock(mutex_);
    places = index_.Places(region_id, low, high, max_bytes);
    if (places.ok()) {
      for (const EntryPlace& place : *places) {
        const Segment& segment = segments_.at(place.segment);
        files.push_back({segment.file, segment.key});
      }
    }
  }
  if (!places.ok()) return StopIfDamaged(places.status());
  raft::EntryList entries;
  entries.reserve(places->size());
  for (size_t first = 0, end = 0; first < files.size(); first = end) {
    while (end < files.size() && files[end].file == files[first].file) ++end;
    const absl::Status status =
        ReadEntries(files[first], region_id, low + first,
                    std::span(*places).subspan(first, end - first), entries);
    if (!status.ok()) return StopIfDamaged(status);
  }
  return entries;
}

absl::StatusOr<Term> SegmentLogEngine::TermAt(RegionId region_id, Index index) const {
  absl::StatusOr<Term> term;
  {
    MutexLock lock(mutex_);
    term = index_.TermAt(region_id, index);
  }
  if (!term.ok()) return StopIfDamaged(term.status());
  return term;
}

absl::StatusOr<bool> SegmentLogEngine::HasConfChange(RegionId region_id, Index low,
                                                     Index high) const {
  MutexLock lock(mutex_);
  return index_.HasConfChange(region_id, low, high);
}

absl::Status SegmentLogEngine::StopIfDamaged(const absl::Status& status) const {
  if (absl::IsDataLoss(status) && options_.fail_stop != nullptr) {
    options_.fail_stop->OnDiskFailure(status);
  }
  return status;
}

void SegmentLogEngine::SetFlushPreparation(FlushPreparation preparation) {
  std::unique_ptr<Preparer> next;
  if (preparation) {
    next = std::make_unique<Preparer>(std::move(preparation), !options_.prepares_in_write);
  }
  {
    MutexLock writing(writing_);
    std::swap(preparer_, next);
  }
  // The old preparer is destroyed here, without the lock, because it may be waiting for writes.
}

}  // namespace flotilla::raftlog
