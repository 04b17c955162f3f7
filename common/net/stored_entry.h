// An entry as frames and the Raft log both hold it: checksum (8 bytes) | payload. The checksum
// covers the payload, region, term and index.
//
// A leader encodes a small entry so when it proposes it. These bytes then go unchanged into its
// log, into its frames, and from there into the logs of its followers.
#ifndef FLOTILLA_COMMON_NET_STORED_ENTRY_H_
#define FLOTILLA_COMMON_NET_STORED_ENTRY_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "common/base/bytes.h"
#include "common/raft/types.h"

namespace flotilla::net {

inline constexpr size_t kChecksumBytes = 8;

uint64_t EntryChecksum(RegionId region_id, raft::EntryId id, std::string_view payload);
// Overwrites the start of `stored` with the checksum of its rest.
void FillChecksum(RegionId region_id, raft::EntryId id, std::span<char> stored);

// The entry shares the memory of `holder`. REQUIRES: `stored` lies within that.
inline raft::Entry EntryIn(const Bytes& holder, raft::EntryId id, std::string_view stored) {
  const std::string_view payload = stored.substr(kChecksumBytes);
  return {id.term, id.index, raft::EntryType::kNormal, holder.Part(payload), !payload.empty()};
}

// REQUIRES: entry.follows_checksum.
inline std::string_view StoredOf(const raft::Entry& entry) {
  return {entry.data.view().data() - kChecksumBytes, kChecksumBytes + entry.data.size()};
}

void AppendStored(std::string& out, RegionId region_id, const raft::Entry& entry);

}  // namespace flotilla::net

#endif  // FLOTILLA_COMMON_NET_STORED_ENTRY_H_
