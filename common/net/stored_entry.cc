#include "common/net/stored_entry.h"

#include <array>

#include "common/base/checksum.h"

namespace flotilla::net {

uint64_t EntryChecksum(RegionId region_id, raft::EntryId id, std::string_view payload) {
  const std::array<uint64_t, 3> identity = {region_id.value(), id.term.value(), id.index.value()};
  return Xxh3(payload, Xxh3({reinterpret_cast<const char*>(identity.data()), sizeof(identity)}));
}

void FillChecksum(RegionId region_id, raft::EntryId id, std::span<char> stored) {
  const std::span<char> payload = stored.subspan(kChecksumBytes);
  const uint64_t checksum = EntryChecksum(region_id, id, {payload.data(), payload.size()});
  for (size_t i = 0; i < kChecksumBytes; ++i)
    stored[i] = static_cast<char>(checksum >> (56 - 8 * i));
}

void AppendStored(std::string& out, RegionId region_id, const raft::Entry& entry) {
  if (entry.follows_checksum) {
    out.append(StoredOf(entry));
    return;
  }
  const size_t start = out.size();
  out.append(kChecksumBytes, '\0').append(entry.data.view());
  FillChecksum(region_id, {entry.term, entry.index}, std::span(out).subspan(start));
}

}  // namespace flotilla::net
