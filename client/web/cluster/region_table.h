// All regions in the compact form that pages get, and the differences between two reports of PD.
//
// A row is [id, id of the region before it, space, arc, first key, bytes, keys, leader's store,
// [voters' stores], [learners' stores], [stores whose replica is down or behind]]. Because a row
// names its predecessor instead of its position, a split or a merge changes three rows at most.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_REGION_TABLE_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_REGION_TABLE_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/key_codec.h"
#include "client/toolkit/cluster_health.h"
#include "client/toolkit/json.h"
#include "tikv/keyspacepb.pb.h"

namespace flotilla::web {

// The spaces of keys: of each keyspace the raw keys and the transactional ones.
class KeySpaces {
 public:
  static constexpr int64_t kNone = -1;

  struct Place {
    int64_t space = kNone;
    uint32_t arc = 0;
    // In the escaped form of the command line. Outside of all spaces: the whole boundary.
    std::string key;
  };

  KeySpaces() = default;
  explicit KeySpaces(const std::vector<keyspacepb::KeyspaceMeta>& keyspaces);
  // One space without a name. The boundaries show whether its keys are transactional.
  static KeySpaces OfApiV1(const std::vector<pdpb::Region>& regions);

  Place PlaceOf(std::string_view boundary) const;
  // Of a region's first key. PD does not cut the default keyspace out, so a region that begins
  // outside of all spaces counts as the start of the first one that it reaches into.
  Place StartOf(const metapb::Region& region) const;
  // [{"id", "keyspace", "transactional", "arcs"}]
  cli::Json ToJson() const;

 private:
  struct Space {
    std::string keyspace;
    bool is_transactional;
    client::KeyCodec codec;
  };

  // By twice the keyspace's id, plus one for transactional keys.
  std::map<int64_t, Space> spaces_;
  // Their ids, by the region key at which they begin.
  std::map<std::string, int64_t> starts_;
};

// JSON by region id.
using RegionRows = absl::flat_hash_map<uint64_t, std::string>;

RegionRows MakeRegionRows(const cli::ClusterState& state, const KeySpaces& spaces);
// {"changed": [rows], "removed": [ids]}; empty: they are equal.
std::string DiffRegionRows(const RegionRows& before, const RegionRows& after);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_REGION_TABLE_H_
