// Raw keys with history keep their changes for feeds and backups. A keyspace that is created with
// it gets an id with the highest bit, so a store sees from a key alone that its write must be
// recorded. A region's metadata can override that (common/backup/history_state.h).
#ifndef FLOTILLA_COMMON_BASE_HISTORY_KEYSPACE_H_
#define FLOTILLA_COMMON_BASE_HISTORY_KEYSPACE_H_

#include <cstdint>
#include <string_view>

namespace flotilla {

// In a keyspace's config. Its only value is "true".
inline constexpr char kHistoryEntry[] = "history";
inline constexpr uint32_t kHistoryBit = 0x800000;

inline bool HasHistoryBit(uint32_t keyspace_id) { return (keyspace_id & kHistoryBit) != 0; }
// The place of a keyspace in the order of creation.
inline uint32_t KeyspaceNumber(uint32_t keyspace_id) { return keyspace_id & ~kHistoryBit; }
// For a request key or an engine key of API V2, which begin alike.
inline bool IsRawKeyWithHistoryBit(std::string_view key) {
  return key.size() > 1 && key[0] == 'r' && static_cast<uint8_t>(key[1]) >= kHistoryBit >> 16;
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_HISTORY_KEYSPACE_H_
