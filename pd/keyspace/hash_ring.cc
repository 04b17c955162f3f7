#include "pd/keyspace/hash_ring.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/key_group.h"
#include "common/base/status_macros.h"
#include "pd/keyspace/keyspace_rules.h"

namespace flotilla::pd {
namespace {

constexpr size_t kKeyspacePrefixBytes = 4;
constexpr size_t kArcPrefixBytes = 6;

// Nothing changes when the configuration has no such key.
absl::Status ReadNumber(const std::map<std::string, std::string>& config, const std::string& key,
                        uint32_t min, uint32_t max, uint32_t& value) {
  const auto it = config.find(key);
  if (it == config.end()) return absl::OkStatus();
  if (absl::SimpleAtoi(it->second, &value) && value >= min && value <= max) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat("keyspace configuration: ", key, " is \"",
                                                 it->second, "\", should be ", min, " to ", max));
}

}  // namespace

absl::StatusOr<KeyspaceLayout> LayoutOf(const std::map<std::string, std::string>& config) {
  KeyspaceLayout layout;
  RETURN_IF_ERROR(ReadNumber(config, "replicas", 1, kMaxReplicas, layout.replicas));
  const auto partitioning = config.find("partitioning");
  const std::string by = partitioning == config.end() ? "range" : partitioning->second;
  if (by != "range" && by != "hash" && by != kHashByGroup) {
    return absl::InvalidArgumentError(
        absl::StrCat("keyspace configuration: partitioning is \"", by,
                     "\", should be range or hash, or hash-group with a group-separator"));
  }
  if (by != "range") {
    layout.arcs = kDefaultArcs;
    RETURN_IF_ERROR(ReadNumber(config, "arcs", kMinArcs, kMaxArcs, layout.arcs));
  } else if (config.contains("arcs")) {
    return absl::InvalidArgumentError(
        "keyspace configuration: arcs are for partitioning by hash only");
  }
  return layout;
}

std::optional<KeyspaceId> KeyspaceAt(std::string_view start) {
  std::string key;
  if (!GetMemcomparable(start, key) || key.size() < kKeyspacePrefixBytes || key[0] != 'r') {
    return std::nullopt;
  }
  uint32_t id = 0;
  for (size_t i = 1; i < kKeyspacePrefixBytes; ++i) id = id << 8 | static_cast<uint8_t>(key[i]);
  return KeyspaceId(id);
}

KeyRange HashRing::range() const {
  const std::vector<std::string> borders = KeyspaceBoundaries(keyspace);
  return {borders[0], borders[1]};
}

std::vector<std::string> HashRing::Borders() const {
  std::string prefix;
  const std::string start = range().start;
  std::string_view encoded = start;
  CHECK(GetMemcomparable(encoded, prefix));
  CHECK_EQ(prefix.size(), kKeyspacePrefixBytes);
  std::vector<std::string> borders;
  for (uint32_t arc = 1; arc < arcs; ++arc) {
    std::string key = prefix;
    key.push_back(static_cast<char>(arc >> 8));
    key.push_back(static_cast<char>(arc));
    borders.push_back(EncodeMemcomparable(key));
  }
  return borders;
}

uint32_t HashRing::ArcAt(std::string_view start) const {
  std::string key;
  if (!GetMemcomparable(start, key) || key.size() < kArcPrefixBytes) return 0;
  const auto high = static_cast<uint8_t>(key[kKeyspacePrefixBytes]);
  const auto low = static_cast<uint8_t>(key[kKeyspacePrefixBytes + 1]);
  return std::min(static_cast<uint32_t>(high) << 8 | low, arcs - 1);
}

}  // namespace flotilla::pd
