// A safe point of garbage collection, behind which some keyspaces may be held back
// (docs/operating/gc.md#keyspaces).
#ifndef FLOTILLA_COMMON_BASE_GC_POINT_H_
#define FLOTILLA_COMMON_BASE_GC_POINT_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

namespace flotilla {

// Request keys and engine keys begin alike. Only clusters of API V2 hold keyspaces back.
inline std::optional<uint32_t> GcKeyspaceOf(std::string_view key) {
  if (key.size() < 4 || (key[0] != 'r' && key[0] != 'x')) return std::nullopt;
  uint32_t id = 0;
  for (const char byte : key.substr(1, 3)) id = id << 8 | static_cast<uint8_t>(byte);
  return id;
}

class GcPoint {
 public:
  GcPoint(uint64_t timestamp = 0) : highest_(timestamp) {}  // NOLINT(google-explicit-constructor)
  // Here and in Save, `holds` is a repeated field of gc.v1.Hold.
  template <typename Holds>
  GcPoint(uint64_t timestamp, const Holds& holds) : highest_(timestamp) {
    for (const auto& hold : holds) Hold(hold.keyspace_id(), hold.timestamp());
  }
  template <typename Holds>
  void Save(Holds* holds) const {
    holds->Clear();
    for (const auto& [keyspace, timestamp] : held_) {
      auto* const hold = holds->Add();
      hold->set_keyspace_id(keyspace);
      hold->set_timestamp(timestamp);
    }
  }

  // The point of all keys that are not held back.
  uint64_t highest() const { return highest_; }
  // By keyspace; all are below highest().
  const std::map<uint32_t, uint64_t>& held() const { return held_; }
  uint64_t Lowest() const {
    uint64_t lowest = highest_;
    for (const auto& [keyspace, timestamp] : held_) lowest = std::min(lowest, timestamp);
    return lowest;
  }
  uint64_t Of(std::optional<uint32_t> keyspace) const {
    const auto found = keyspace.has_value() ? held_.find(*keyspace) : held_.end();
    return found == held_.end() ? highest_ : found->second;
  }

  // Lowers the keyspace's point to `timestamp`, unless it is lower already.
  void Hold(uint32_t keyspace, uint64_t timestamp) {
    if (timestamp < Of(keyspace)) held_[keyspace] = timestamp;
  }
  // Each key gets the higher of its two points, so the order of such calls does not matter.
  void Raise(const GcPoint& other) {
    GcPoint both(std::max(highest_, other.highest_));
    for (const auto& [keyspace, timestamp] : highest_ < other.highest_ ? other.held_ : held_) {
      both.Hold(keyspace, std::max(Of(keyspace), other.Of(keyspace)));
    }
    *this = both;
  }

  bool operator==(const GcPoint&) const = default;

 private:
  uint64_t highest_;
  std::map<uint32_t, uint64_t> held_;
};

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_GC_POINT_H_
