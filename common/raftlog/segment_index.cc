#include "common/raftlog/segment_index.h"

#include <algorithm>

#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/base/prefetch.h"
#include "common/base/status_macros.h"

namespace flotilla::raftlog {
namespace {

// The approximate sizes of an entry's overhead in a frame, and of a group's state.
constexpr uint64_t kEntryBytes = 24;
constexpr uint64_t kGroupBytes = 64;

absl::Status EntriesNotStored(RegionId region_id, Index low, Index high) {
  return absl::OutOfRangeError(
      absl::StrFormat("raft log of region %d: entries [%d, %d) are not all stored",
                      region_id.value(), low.value(), high.value()));
}

absl::Status CheckPlace(RegionId region_id, Index index, const EntryPlace& place) {
  if (place.segment != 0 && !place.damaged) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrFormat("raft log of region %d: entry %d %s", region_id.value(), index.value(),
                      place.damaged ? "does not match its checksum" : "is missing"));
}

}  // namespace

raft::EntryId SegmentIndex::Group::last() const {
  if (places.empty()) return start();
  return {places.back().term, first + (places.size() - 1)};
}

void SegmentIndex::Count(std::span<const EntryPlace> places) {
  for (const EntryPlace& place : places) {
    entry_bytes_ += place.bytes + kEntryBytes;
    if (place.bytes > 0) payload_bytes_[place.segment] += place.bytes;
  }
}

uint64_t SegmentIndex::Forget(std::span<const EntryPlace> places) {
  uint64_t bytes = 0;
  for (const EntryPlace& place : places) {
    if (place.segment == 0) continue;
    bytes += place.bytes + kEntryBytes;
    if (place.bytes == 0) continue;
    const auto it = payload_bytes_.find(place.segment);
    it->second -= place.bytes;
    if (it->second == 0) payload_bytes_.erase(it);
  }
  entry_bytes_ -= bytes;
  return bytes;
}

void SegmentIndex::Apply(const StoredChange& change, bool moved, uint32_t segment) {
  Group& group = groups_[change.region_id];
  if (change.clear || change.reset_to) dropped_bytes_ += Forget(group.places);
  if (change.clear) group = Group();
  if (change.reset_to) {
    group.truncated = *change.reset_to;
    group.places = std::vector<EntryPlace>();
  }
  if (!change.entries.empty()) moved ? Place(change, group) : Append(change, group);
  if (change.hard_state) group.hard_state = change.hard_state;
  if (change.truncate_to) dropped_bytes_ += Truncate(*change.truncate_to, group);
  for (const auto& [name, value] : change.records) {
    if (value.empty()) {
      group.records.erase(name);
    } else {
      group.records[name] = value;
    }
  }
  if (moved) {
    // All of the state is in this segment now.
    group.oldest_segment = segment;
    for (const EntryPlace& place : group.places) {
      if (place.segment != 0) group.oldest_segment = std::min(group.oldest_segment, place.segment);
    }
  }
  group.oldest_segment = std::min(group.oldest_segment, segment);
  if (group.empty()) groups_.erase(change.region_id);
}

void SegmentIndex::CheckAppends(const LogBatch& batch) const {
  struct Log {
    Index start;
    Index last;
  };
  // Track each log through the batch, which may have several changes for one group.
  absl::flat_hash_map<RegionId, Log> logs(batch.changes.size());
  for (const LogChange& change : batch.changes) groups_.prefetch(change.region_id);
  for (const LogChange& change : batch.changes) {
    const auto group = groups_.find(change.region_id);
    if (group == groups_.end()) continue;
    // Apply will need all of it, and the place after the last.
    Prefetch(&group->second);
    const std::vector<EntryPlace>& places = group->second.places;
    if (!places.empty()) Prefetch(&places.back(), 2 * sizeof(EntryPlace) + 63);
  }
  for (const LogChange& change : batch.changes) {
    const auto [it, added] = logs.try_emplace(change.region_id);
    Log& log = it->second;
    if (const auto group = groups_.find(change.region_id); added && group != groups_.end()) {
      log = {group->second.start().index, group->second.last().index};
    }
    if (change.clear) log = {};
    if (change.reset_to) log = {change.reset_to->index, change.reset_to->index};
    Index next = change.entries.empty() ? Index(0) : change.entries.front().index;
    CHECK(change.entries.empty() || (next > log.start && next <= log.last + 1))
        << "region " << change.region_id << ": entries from " << next << " do not follow ("
        << log.start << ", " << log.last << "]";
    for (const raft::Entry& entry : change.entries) {
      CHECK_EQ(entry.index, next) << "region " << change.region_id << ": an append with a gap";
      log.last = next;
      ++next;
    }
    if (change.truncate_to) log.start = std::max(log.start, change.truncate_to->index);
    log.last = std::max(log.last, log.start);
  }
}

void SegmentIndex::Append(const StoredChange& change, Group& group) {
  if (group.places.empty() || change.first < group.first) {
    group.first = change.first;
  }
  const uint64_t kept = change.first - group.first;
  if (kept < group.places.size()) Forget(std::span(group.places).subspan(kept));
  group.places.resize(kept);
  // With many regions most logs are short, and would grow with nearly every entry.
  group.places.reserve(4);
  Count(change.entries);
  for (const EntryPlace& place : change.entries) group.places.push_back(place);
}

void SegmentIndex::Place(const StoredChange& change, Group& group) {
  std::vector<EntryPlace>& places = group.places;
  if (places.empty()) group.first = change.first;
  if (change.first < group.first) {
    places.insert(places.begin(), group.first - change.first, EntryPlace());
    group.first = change.first;
  }
  const uint64_t offset = change.first - group.first;
  places.resize(std::max<uint64_t>(places.size(), offset + change.entries.size()));
  Forget(std::span(places).subspan(offset, change.entries.size()));
  Count(change.entries);
  std::copy(change.entries.begin(), change.entries.end(),
            places.begin() + static_cast<ptrdiff_t>(offset));
}

uint64_t SegmentIndex::Truncate(const raft::EntryId& position, Group& group) {
  if (group.truncated && position.index <= group.truncated->index) return 0;
  group.truncated = position;
  std::vector<EntryPlace>& places = group.places;
  if (places.empty() || position.index < group.first) return 0;
  const uint64_t dropped = std::min<uint64_t>(position.index - group.first + 1, places.size());
  const uint64_t bytes = Forget(std::span(places).first(dropped));
  places.erase(places.begin(), places.begin() + static_cast<ptrdiff_t>(dropped));
  group.first += dropped;
  if (places.capacity() > 4 * places.size() + 16) places.shrink_to_fit();
  return bytes;
}

absl::StatusOr<GroupState> SegmentIndex::StateOf(RegionId region_id, const Group& group) {
  GroupState state;
  state.hard_state = group.hard_state.value_or(raft::HardState{});
  state.truncated = group.start();
  state.last = group.last();
  state.records = {group.records.begin(), group.records.end()};
  if (!group.places.empty() && group.first != state.truncated.index + 1) {
    return CheckPlace(region_id, state.truncated.index + 1, EntryPlace());
  }
  Index index = group.first;
  for (const EntryPlace& place : group.places) {
    RETURN_IF_ERROR(CheckPlace(region_id, index, place));
    state.bytes += place.bytes;
    ++index;
  }
  return state;
}

absl::StatusOr<std::map<RegionId, GroupState>> SegmentIndex::LoadAll() const {
  std::map<RegionId, GroupState> states;
  for (const auto& [region_id, group] : groups_) {
    ASSIGN_OR_RETURN(states[region_id], StateOf(region_id, group));
  }
  return states;
}

absl::StatusOr<GroupState> SegmentIndex::Load(RegionId region_id) const {
  const auto it = groups_.find(region_id);
  if (it != groups_.end()) return StateOf(region_id, it->second);
  return absl::NotFoundError(
      absl::StrFormat("raft log: nothing is stored of region %d", region_id.value()));
}

absl::StatusOr<std::vector<EntryPlace>> SegmentIndex::Places(RegionId region_id, Index low,
                                                             Index high, uint64_t max_bytes) const {
  const auto it = groups_.find(region_id);
  if (it == groups_.end()) return EntriesNotStored(region_id, low, high);
  const Group& group = it->second;
  if (low <= group.start().index || high > group.last().index + 1) {
    return EntriesNotStored(region_id, low, high);
  }
  std::vector<EntryPlace> found;
  uint64_t bytes = 0;
  for (Index index = low; index < high; ++index) {
    const EntryPlace place = index < group.first ? EntryPlace() : group.places[index - group.first];
    RETURN_IF_ERROR(CheckPlace(region_id, index, place));
    bytes += place.bytes;
    if (!found.empty() && bytes > max_bytes) break;
    found.push_back(place);
  }
  return found;
}

absl::StatusOr<Term> SegmentIndex::TermAt(RegionId region_id, Index index) const {
  const auto it = groups_.find(region_id);
  if (it == groups_.end()) return EntriesNotStored(region_id, index, index + 1);
  if (index == it->second.start().index) return it->second.start().term;
  ASSIGN_OR_RETURN(const std::vector<EntryPlace> places, Places(region_id, index, index + 1, 0));
  return places.front().term;
}

absl::StatusOr<bool> SegmentIndex::HasConfChange(RegionId region_id, Index low, Index high) const {
  if (low >= high) return false;
  const auto it = groups_.find(region_id);
  if (it == groups_.end()) return EntriesNotStored(region_id, low, high);
  const Group& group = it->second;
  if (low < group.first || high > group.first + group.places.size()) {
    return EntriesNotStored(region_id, low, high);
  }
  for (Index index = low; index < high; ++index) {
    if (group.places[index - group.first].type == raft::EntryType::kConfChange) return true;
  }
  return false;
}

std::vector<SegmentIndex::Remainder> SegmentIndex::RemaindersOf(uint32_t segment) const {
  std::vector<Remainder> remainders;
  for (const auto& [region_id, group] : groups_) {
    if (group.oldest_segment > segment) continue;
    Remainder state;
    state.change.region_id = region_id;
    state.change.hard_state = group.hard_state;
    state.change.truncate_to = group.truncated;
    state.change.records.assign(group.records.begin(), group.records.end());
    remainders.push_back(std::move(state));
    // Copies of a log's beginning may lie in later segments than what follows it.
    Index next(0);
    for (size_t i = 0; i < group.places.size(); ++i) {
      const EntryPlace& place = group.places[i];
      const Index index = group.first + i;
      if (place.segment != segment) continue;
      if (index != next) remainders.emplace_back().change.region_id = region_id;
      Remainder& run = remainders.back();
      run.change.entries.push_back({place.term, index, place.type, {}});
      run.places.push_back(place);
      next = index + 1;
    }
  }
  return remainders;
}

uint64_t SegmentIndex::PayloadBytesIn(uint32_t segment) const {
  const auto it = payload_bytes_.find(segment);
  return it == payload_bytes_.end() ? 0 : it->second;
}

uint64_t SegmentIndex::LiveBytes() const {
  uint64_t bytes = entry_bytes_;
  for (const auto& [region_id, group] : groups_) {
    bytes += kGroupBytes;
    for (const auto& [name, value] : group.records) bytes += value.size();
  }
  return bytes;
}

}  // namespace flotilla::raftlog
