// Key groups: in a keyspace that declares a separator, the raw keys with the same first component.
// No split divides a group, so one log entry can change several of its keys. PD, stores and clients
// share this definition.
//
// Pure.
#ifndef FLOTILLA_COMMON_BASE_KEY_GROUP_H_
#define FLOTILLA_COMMON_BASE_KEY_GROUP_H_

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace flotilla {

// The entry of a keyspace's config that holds the separator.
inline constexpr char kGroupSeparatorEntry[] = "group-separator";
// The partitioning that hashes a key's group. It is not called "hash", so that clients which would
// hash the whole key refuse the keyspace.
inline constexpr char kHashByGroup[] = "hash-group";
inline constexpr size_t kMaxGroupSeparatorBytes = 8;
// One operation reads at most this many keys, or has this many conditions and mutations together.
inline constexpr size_t kMaxGroupOperationKeys = 4096;

// ASCII, because a config holds text.
inline bool IsGroupSeparator(std::string_view text) {
  return !text.empty() && text.size() <= kMaxGroupSeparatorBytes &&
         std::all_of(text.begin(), text.end(), [](char c) { return (c & 0x80) == 0; });
}

// The separator in a keyspace's config, a map of strings; empty: the keyspace has no groups.
template <typename Config>
std::string GroupSeparatorIn(const Config& config) {
  const auto separator = config.find(kGroupSeparatorEntry);
  const auto partitioning = config.find("partitioning");
  // A stored keyspace may have any entry here.
  if (separator == config.end() || !IsGroupSeparator(separator->second) ||
      (partitioning != config.end() && partitioning->second == "hash")) {
    return "";
  }
  return separator->second;
}

// The user's key up to and including its first separator, which is also the least key of the group.
// A key without the separator is a group of its own.
inline std::string_view GroupOf(std::string_view user_key, std::string_view separator) {
  const size_t at = separator.empty() ? std::string_view::npos : user_key.find(separator);
  return at == std::string_view::npos ? user_key : user_key.substr(0, at + separator.size());
}

// The groups of one keyspace, in request keys: these begin with the mode, the keyspace's id and, if
// the keyspace is hashed, the number of the arc.
struct KeyGrouping {
  static constexpr size_t kModeAndKeyspaceBytes = 4;
  static constexpr size_t kArcNumberBytes = 2;

  template <typename Config>
  static KeyGrouping In(const Config& config) {
    const auto partitioning = config.find("partitioning");
    return {.separator = GroupSeparatorIn(config),
            .has_arcs = partitioning != config.end() && partitioning->second != "range"};
  }

  size_t prefix_bytes() const { return kModeAndKeyspaceBytes + (has_arcs ? kArcNumberBytes : 0); }
  // The least request key of the group of `request_key`; a prefix of it.
  std::string_view StartOf(std::string_view request_key) const {
    const size_t prefix = std::min(prefix_bytes(), request_key.size());
    return request_key.substr(0, prefix + GroupOf(request_key.substr(prefix), separator).size());
  }

  std::string separator;  // Empty: it has none.
  bool has_arcs = false;
};

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_KEY_GROUP_H_
