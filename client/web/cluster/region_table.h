// All regions in the compact form that pages get, and the differences between two reports of PD.
//
// A row is [id, id of the region before it, space, arc, first key, bytes, keys, leader's store,
// [voters' stores], [learners' stores], [stores whose replica is down or behind]]. Because a row
// names its predecessor instead of its position, a split or a merge changes three rows at most.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_REGION_TABLE_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_REGION_TABLE_H_

#include <cstdint>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "client/toolkit/cluster_health.h"
#include "client/toolkit/json.h"
#include "client/toolkit/key_spaces.h"

namespace flotilla::web {

using toolkit::KeySpaces;

// JSON by region id.
using RegionRows = absl::flat_hash_map<uint64_t, std::string>;

RegionRows MakeRegionRows(const toolkit::ClusterState& state, const KeySpaces& spaces);
// {"changed": [rows], "removed": [ids]}; empty: they are equal.
std::string DiffRegionRows(const RegionRows& before, const RegionRows& after);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_REGION_TABLE_H_
