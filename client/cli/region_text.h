// Regions, and what PD changes in them, as JSON and as text.
#ifndef FLOTILLA_CLIENT_CLI_REGION_TEXT_H_
#define FLOTILLA_CLIENT_CLI_REGION_TEXT_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "client/admin.h"
#include "client/cli/console.h"
#include "client/cli/json.h"
#include "client/cli/table.h"
#include "client/key_codec.h"
#include "flotilla/repair.pb.h"
#include "flotilla/steering.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::cli {

// A region's boundary as people read it: the user key where it is one of this keyspace, on a ring
// with "arc N" before; with "txn:" before for its transactional keys if the codec is for raw ones;
// "" at the ends of the key space; else the bytes with the word "raw:" before.
std::string BoundaryText(const client::KeyCodec& codec, std::string_view region_key,
                         const Console& console);

// PD's results, by the id that `id_of` reads. Empty if PD is too old for the request.
template <typename T, typename IdOf>
absl::StatusOr<std::map<uint64_t, T>> ById(absl::StatusOr<std::vector<T>> list, IdOf id_of) {
  std::map<uint64_t, T> by_id;
  if (absl::IsUnimplemented(list.status())) return by_id;
  if (!list.ok()) return list.status();
  for (const T& one : *list) by_id[id_of(one)] = one;
  return by_id;
}

// What is known of comparisons of replicas, by region.
using RegionChecks = std::map<uint64_t, repair::v1::RegionCheck>;
absl::StatusOr<RegionChecks> LoadChecks(client::Admin& admin);

// Size, keys and traffic, by region. Omits regions that have not reported to PD's leader.
using RegionFigures = std::map<uint64_t, steering::v1::RegionSize>;
// `range`: of region keys.
absl::StatusOr<RegionFigures> LoadFigures(client::Admin& admin, const KeyRange& range);

// What is known of regions besides their metadata.
struct RegionFacts {
  RegionChecks checks;
  RegionFigures figures;
};

Json RegionToJson(const client::KeyCodec& codec, const pdpb::Region& region, const Console& console,
                  const RegionFacts& facts = {});

// The stores that hold the region; a star behind the leader's: "1 2* 3(learner)".
std::string PeersText(const pdpb::Region& region, const RegionChecks& checks = {});

Table MakeRegionTable();
void AddRegionRow(Table& table, const client::KeyCodec& codec, const pdpb::Region& region,
                  const Console& console, const RegionFacts& facts = {});

// "running", "done", "timed out" ...
std::string_view StatusText(pdpb::OperatorStatus status);
// "step 2 of 3: promote the learner on store 4"; "all 3 steps done".
std::string ProgressText(const steering::v1::Operator& op);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_REGION_TEXT_H_
