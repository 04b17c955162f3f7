#include "client/sdk/partitioning.h"

#include <spdlog/fmt/fmt.h>

#include <charconv>
#include <string>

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

}  // namespace flotilla::client
