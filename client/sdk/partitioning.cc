#include "client/sdk/partitioning.h"

#include <spdlog/fmt/fmt.h>

#include <charconv>
#include <string>

#include "common/base/history_keyspace.h"
#include "common/base/key_group.h"

namespace flotilla::client {
namespace {

// 0: no number within the limits.
uint32_t ParseArcs(const std::string& text) {
  uint32_t arcs = 0;
  const char* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, arcs);
  const bool is_number = error == std::errc() && rest == end;
  return is_number && arcs >= kFewestArcs && arcs <= kMaxArcs ? arcs : 0;
}

}  // namespace

absl::StatusOr<KeyCodec> CodecOf(const keyspacepb::KeyspaceMeta& keyspace) {
  const KeyspaceId id(keyspace.id());
  const auto& config = keyspace.config();
  const std::string separator = GroupSeparatorIn(config);
  const auto partitioning = config.find("partitioning");
  if (partitioning == config.end() || partitioning->second == "range") {
    return KeyCodec::V2(id, 1, separator);
  }
  if (partitioning->second != "hash" &&
      (partitioning->second != kHashByGroup || separator.empty())) {
    return absl::FailedPreconditionError(
        fmt::format("the keyspace {} is partitioned by '{}', which this client does not support; "
                    "it supports range and hash, and hash-group with a group-separator",
                    keyspace.name(), partitioning->second));
  }
  const auto arcs = config.find("arcs");
  if (arcs == config.end()) return KeyCodec::V2(id, kDefaultArcs, separator);
  const uint32_t number = ParseArcs(arcs->second);
  if (number == 0) {
    return absl::FailedPreconditionError(
        fmt::format("the keyspace {} has arcs={}; this client supports {} to {}", keyspace.name(),
                    arcs->second, kFewestArcs, kMaxArcs));
  }
  return KeyCodec::V2(id, number, separator);
}

absl::StatusOr<std::map<std::string, std::string>> ConfigOf(const KeyspaceWish& wish) {
  std::map<std::string, std::string> config;
  if (wish.arcs != 0) {
    config["partitioning"] = wish.group_separator.empty() ? "hash" : kHashByGroup;
    if (ParseArcs(config["arcs"] = std::to_string(wish.arcs)) == 0) {
      return absl::InvalidArgumentError(
          fmt::format("arcs is {}; a ring has {} to {}", wish.arcs, kFewestArcs, kMaxArcs));
    }
  }
  if (!wish.group_separator.empty()) {
    if (!IsGroupSeparator(config[kGroupSeparatorEntry] = wish.group_separator)) {
      return absl::InvalidArgumentError(
          fmt::format("a group separator has 1 to {} ASCII characters", kMaxGroupSeparatorBytes));
    }
  }
  if (wish.has_history) config[kHistoryEntry] = "true";
  if (wish.replicas != 0) config["replicas"] = std::to_string(wish.replicas);
  return config;
}

}  // namespace flotilla::client
