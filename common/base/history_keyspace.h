// Keyspaces with history keep the changes of their raw keys for feeds. PD gives them the ids with
// the highest bit, so a store sees from a key alone whether its write must be recorded.
#ifndef FLOTILLA_COMMON_BASE_HISTORY_KEYSPACE_H_
#define FLOTILLA_COMMON_BASE_HISTORY_KEYSPACE_H_

#include <cstdint>
#include <string_view>

namespace flotilla {

// In a keyspace's config. Its only value is "true".
inline constexpr char kHistoryEntry[] = "history";
inline constexpr uint32_t kHistoryBit = 0x800000;

inline bool HasHistory(uint32_t keyspace_id) { return (keyspace_id & kHistoryBit) != 0; }
// The place of a keyspace in the order of creation.
inline uint32_t KeyspaceNumber(uint32_t keyspace_id) { return keyspace_id & ~kHistoryBit; }
// For a request key or an engine key of API V2, which begin alike.
inline bool IsRawKeyWithHistory(std::string_view key) {
  return key.size() > 1 && key[0] == 'r' && static_cast<uint8_t>(key[1]) >= kHistoryBit >> 16;
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_HISTORY_KEYSPACE_H_
