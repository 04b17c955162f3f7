#include "common/raftlog/segment_reads.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "absl/strings/str_format.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"

namespace flotilla::raftlog {
namespace {

// Reading this much in vain costs less than another read.
constexpr uint64_t kMaxGapBytes = 16 * kKiB;
constexpr uint64_t kMaxReadBytes = kMiB;

uint64_t EndOf(const EntryPlace& place) { return place.offset + place.StoredBytes(); }

// `data` was read at `offset`.
absl::Status Decode(std::string_view data, uint64_t offset, const crypt::DataKey* key,
                    RegionId region_id, Index index, std::span<const EntryPlace> places,
                    raft::EntryList& entries) {
  for (const EntryPlace& place : places) {
    const std::string_view stored =
        data.substr(std::min(place.offset - offset, data.size()), place.StoredBytes());
    if (!EntryMatches(region_id, place.term, index, stored)) {
      return absl::DataLossError(
          absl::StrFormat("raft log of region %d: entry %d does not match its checksum",
                          region_id.value(), index.value()));
    }
    const std::string_view payload = stored.substr(kChecksumBytes);
    entries.push_back({place.term, index, place.type,
                       key == nullptr ? Bytes(payload) : Bytes(DecryptStored(*key, payload))});
    ++index;
  }
  return absl::OkStatus();
}

// How many of the first places one read covers.
size_t CountClose(std::span<const EntryPlace> places) {
  size_t count = 1;
  for (; count < places.size(); ++count) {
    const uint64_t end = EndOf(places[count - 1]);
    const EntryPlace& next = places[count];
    if (next.offset < end || next.offset - end > kMaxGapBytes) break;
    if (EndOf(next) - places.front().offset > kMaxReadBytes) break;
  }
  return count;
}

}  // namespace

absl::Status ReadEntries(const ReadableSegment& segment, RegionId region_id, Index low,
                         std::span<const EntryPlace> places, raft::EntryList& entries) {
  std::string data;
  while (!places.empty()) {
    const std::span<const EntryPlace> close = places.first(CountClose(places));
    const uint64_t offset = close.front().offset;
    RETURN_IF_ERROR(segment.file->ReadAt(offset, EndOf(close.back()) - offset, data));
    RETURN_IF_ERROR(Decode(data, offset, segment.key.get(), region_id, low, close, entries));
    low += close.size();
    places = places.subspan(close.size());
  }
  return absl::OkStatus();
}

absl::Status ReadRemainders(const ReadableSegment& segment, uint64_t file_bytes,
                            std::vector<SegmentIndex::Remainder>& remainders) {
  uint64_t count = 0;
  for (const SegmentIndex::Remainder& remainder : remainders) count += remainder.places.size();
  // Log writes wait for this, and the oldest segment of a large log is not in the page cache.
  const bool reads_all = count * kMaxGapBytes > file_bytes;
  std::string all;
  if (reads_all) RETURN_IF_ERROR(segment.file->ReadAt(0, file_bytes, all));
  for (auto& [change, places] : remainders) {
    if (places.empty()) continue;
    const Index low = change.entries.front().index;
    change.entries.clear();
    RETURN_IF_ERROR(
        reads_all ? Decode(all, 0, segment.key.get(), change.region_id, low, places, change.entries)
                  : ReadEntries(segment, change.region_id, low, places, change.entries));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::raftlog
