#include "common/raftlog/group_log.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"

namespace flotilla::raftlog {
namespace {

// One for apply and for each lagging follower. Beyond that they wait until one has ended.
constexpr size_t kMaxReads = 8;
// Tiny entries take more memory than their payloads.
constexpr uint64_t kMaxEntriesOfRead = 4096;

}  // namespace

GroupLog::GroupLog(RegionId region_id, const GroupState& state, const SharedLogParts* shared,
                   SnapshotSource snapshots)
    : region_id_(region_id),
      shared_(*shared),
      truncated_(state.truncated),
      last_(state.last),
      last_term_from_(state.last.index),
      bytes_(state.bytes),
      cached_(shared->cache),
      snapshots_(std::move(snapshots)) {
  CHECK_GE(last_.index, truncated_.index) << "region " << region_id_;
  shared_.usage->AddGroup();
  Account();
}

GroupLog::~GroupLog() {
  ForgetReads();
  if (catch_up_ != CatchUp::kNone) shared_.usage->EndCatchUp();
  shared_.usage->RemoveGroup(accounted_);
  shared_.usage->MoveEntries(accounted_entries_, 0);
}

void GroupLog::Account() {
  const uint64_t now = footprint();
  shared_.usage->Move(accounted_, now);
  accounted_ = now;
  shared_.usage->MoveEntries(std::exchange(accounted_entries_, entry_count()), entry_count());
}

LogChange GroupLog::Submit(raft::LogAppend& append) {
  LogChange change;
  change.region_id = region_id_;
  Pending pending{.token = append.token, .reset_to = {}, .first = {}, .last = {}, .bytes = 0};
  if (append.snapshot) {
    pending.reset_to = raft::EntryId{append.snapshot->meta.term, append.snapshot->meta.index};
    change.reset_to = pending.reset_to;
    append.snapshot.reset();
    cached_.Drop();
  }
  if (!append.entries.empty()) {
    pending.first = {append.entries.front().term, append.entries.front().index};
    pending.last = {append.entries.back().term, append.entries.back().index};
    CHECK_EQ(pending.last.index - pending.first.index + 1, append.entries.size())
        << "region " << region_id_ << ": an append with a gap";
    for (const raft::Entry& entry : append.entries) pending.bytes += entry.data.size();
    cached_.Append(append.entries);
    change.entries = std::move(append.entries);
    append.entries.clear();
  }
  change.hard_state = std::exchange(append.hard_state, std::nullopt);
  pending_.push_back(pending);
  return change;
}

void GroupLog::OnPersisted(const raft::PersistToken& token) {
  CHECK(!pending_.empty()) << "region " << region_id_ << ": nothing was submitted";
  const Pending done = pending_.front();
  pending_.pop_front();
  CHECK(done.token.term == token.term && done.token.last == token.last &&
        done.token.snapshot == token.snapshot)
      << "region " << region_id_ << ": appends become durable in the order of their submission";

  const bool overwrites = done.first.index != Index(0) && done.first.index <= last_.index;
  if (done.reset_to || overwrites) ForgetReads();
  if (done.reset_to) {
    truncated_ = *done.reset_to;
    last_ = *done.reset_to;
    last_term_from_ = last_.index;
    bytes_ = 0;
  }
  if (done.first.index != Index(0)) {
    CHECK(done.first.index > truncated_.index && done.first.index <= last_.index + 1)
        << "region " << region_id_ << ": entries from " << done.first.index << " do not follow ("
        << truncated_.index << ", " << last_.index << "]";
    if (done.first.index <= last_.index) bytes_ -= BytesOf(last_.index - done.first.index + 1);
    bytes_ += done.bytes;
    if (overwrites || done.last.term != last_.term)
      last_term_from_ = done.first.term == done.last.term ? done.first.index : done.last.index;
    last_ = done.last;
  }
  Account();
}

void GroupLog::SkipTo(Index last, uint64_t bytes) {
  CHECK(pending_.empty() && last >= last_.index) << "region " << region_id_;
  cached_.Drop();
  last_.index = last;
  bytes_ += bytes;
  accounted_ = footprint();
  accounted_entries_ = entry_count();
}

absl::StatusOr<LogChange> GroupLog::Truncate(Index index) {
  CHECK(index > truncated_.index && index <= last_.index)
      << "region " << region_id_ << ": truncation to " << index << " of (" << truncated_.index
      << ", " << last_.index << "]";
  const absl::StatusOr<Term> term = TermAt(index);
  if (!term.ok()) return term.status();
  bytes_ -= BytesOf(index - truncated_.index);
  truncated_ = {*term, index};
  Account();
  cached_.TruncateTo(index);

  LogChange change;
  change.region_id = region_id_;
  change.truncate_to = truncated_;
  return change;
}

absl::StatusOr<Term> GroupLog::TermAt(Index index) const {
  if (index == truncated_.index) return truncated_.term;
  if (index < truncated_.index || index > last_.index) {
    return absl::OutOfRangeError(absl::StrFormat(
        "region %d: no term of index %d: the log holds (%d, %d]", region_id_.value(), index.value(),
        truncated_.index.value(), last_.index.value()));
  }
  if (index >= last_term_from_) return last_.term;
  if (const std::optional<Term> term = cached_.TermAt(index)) return *term;
  return shared_.engine->TermAt(region_id_, index);
}

absl::StatusOr<raft::EntryList> GroupLog::Entries(Index low, Index high, uint64_t max_bytes) const {
  CHECK(truncated_.index < low && low < high && high <= last_.index + 1)
      << "region " << region_id_ << ": entries [" << low << ", " << high << ") of ("
      << truncated_.index << ", " << last_.index << "]";
  raft::EntryList entries = cached_.Entries(low, high, max_bytes);
  if (!entries.empty()) return entries;

  uint64_t bytes = 0;
  for (const raft::Entry& entry : FetchedFrom(low)) {
    bytes += entry.data.size();
    if (entry.index >= high || (!entries.empty() && bytes > max_bytes)) break;
    entries.push_back(entry);
  }
  if (!entries.empty()) return entries;
  return absl::UnavailableError(
      absl::StrFormat("region %d: entry %d is not in memory", region_id_.value(), low.value()));
}

uint64_t GroupLog::BytesForFollower(Index low, uint64_t inflight_bytes) {
  if (std::exchange(catch_up_, CatchUp::kActive) == CatchUp::kNone) shared_.usage->BeginCatchUp();
  const uint64_t share = std::max<uint64_t>(1, shared_.catch_up_bytes / shared_.usage->catch_ups());
  if (inflight_bytes >= share) return 0;
  return HasOrFetches(low, std::min(share, shared_.follower_read_bytes)) ? share : 0;
}

void GroupLog::MaybeEndCatchUp() {
  if (catch_up_ == CatchUp::kIdle) shared_.usage->EndCatchUp();
  catch_up_ = catch_up_ == CatchUp::kActive ? CatchUp::kIdle : CatchUp::kNone;
}

bool GroupLog::HasOrFetches(Index low, uint64_t max_bytes) {
  const Index cached = cached_.FirstIndex().value_or(last_.index + 1);
  if (cached <= low || !FetchedFrom(low).empty()) return true;
  const auto is_same = [low](const Read& read) { return read.low == low; };
  if (reads_.size() < kMaxReads && std::none_of(reads_.begin(), reads_.end(), is_same)) {
    const Index high = std::min({cached, last_.index + 1, low + kMaxEntriesOfRead});
    reads_.push_back({low, shared_.fetcher->Submit({region_id_, low, high, max_bytes})});
  }
  return false;
}

std::span<const raft::Entry> GroupLog::FetchedFrom(Index low) const {
  for (const raft::EntryList& entries : fetched_) {
    if (entries.front().index <= low && low <= entries.back().index) {
      return std::span(entries).subspan(low - entries.front().index);
    }
  }
  return {};
}

absl::Status GroupLog::OnFetched(FetchedEntries fetched) {
  const auto is_it = [&fetched](const Read& read) { return read.ticket == fetched.ticket; };
  if (std::erase_if(reads_, is_it) == 0) return absl::OkStatus();
  // The log was truncated or replaced before the read began.
  if (absl::IsOutOfRange(fetched.entries.status())) return absl::OkStatus();
  RETURN_IF_ERROR(fetched.entries.status());
  fetched_.push_back(*std::move(fetched.entries));
  return absl::OkStatus();
}

// A read that began before an overwrite was durable may hold the replaced entries. Until then it
// does no harm, because the core does not ask for the indexes that it is still writing.
void GroupLog::ForgetReads() {
  if (!reads_.empty()) shared_.fetcher->Cancel(region_id_);
  reads_.clear();
  fetched_.clear();
}

absl::StatusOr<raft::Snapshot> GroupLog::SnapshotFor(PeerId to, Index min_index) {
  return snapshots_(to, min_index);
}

// A share of bytes_ in proportion to the number of entries.
uint64_t GroupLog::BytesOf(uint64_t entries) const {
  const uint64_t count = entry_count();
  CHECK_LE(entries, count) << "region " << region_id_;
  if (entries == count) return bytes_;
  return static_cast<uint64_t>(static_cast<double>(bytes_) * static_cast<double>(entries) /
                               static_cast<double>(count));
}

}  // namespace flotilla::raftlog
