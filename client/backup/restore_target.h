// Where a restore puts one set of keys, and which rows go there. Pure functions.
#ifndef FLOTILLA_CLIENT_BACKUP_RESTORE_TARGET_H_
#define FLOTILLA_CLIENT_BACKUP_RESTORE_TARGET_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/backup/cluster_keys.h"
#include "flotilla/backup_manifest.pb.h"

namespace flotilla::backup {

// A set of the backup, and where it goes.
struct Target {
  const v1::KeySet* source;
  // Without parts, and with the name in the cluster.
  v1::KeySet set;
  std::optional<ClusterKeys> keys = {};
  // Its keyspace does not exist yet, so `keys` only know their order.
  bool is_absent = false;
  std::vector<KeyRange> ranges = {};
  // The parts of `ranges` in each region, by the phase that the region had last.
  std::map<v1::Fence::Phase, std::vector<KeyRange>> phases = {};
};

// The rows of a part that go into one range.
struct Load {
  KeyRange range;
  std::vector<Row> rows = {};
  // The sums of those that last beyond `soon_ms`.
  v1::Sums lasting = {};
  uint64_t soon_ms = 0;
  uint64_t expired = 0;
};

// The target's ranges within the part, or none if that has no rows.
std::vector<KeyRange> RangesIn(const Target& target, const v1::Part& part);
// `all` are in key order.
Load LoadOf(const std::vector<Row>& all, const KeyRange& range, size_t arc_bytes, uint64_t now_ms);
// A lower bound of the bytes that each replica of its rows takes on a disk.
uint64_t LeastBytesOf(const Target& target);
// The request keys at which regions are cut beforehand.
std::vector<std::string> CutsFor(const Target& target);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_RESTORE_TARGET_H_
