// Regions as JSON and as text.
#ifndef FLOTILLA_CLIENT_CLI_ADMIN_REGION_TEXT_H_
#define FLOTILLA_CLIENT_CLI_ADMIN_REGION_TEXT_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/console.h"
#include "client/sdk/admin.h"
#include "client/sdk/key_codec.h"
#include "client/toolkit/json.h"
#include "client/toolkit/region_facts.h"
#include "client/toolkit/table.h"
#include "flotilla/repair.pb.h"
#include "flotilla/steering.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::cli {

using toolkit::Json;

// A region's boundary as people read it: the user key where it is one of this keyspace, on a ring
// with "arc N" before; with "txn:" before for its transactional keys if the codec is for raw ones;
// "" at the ends of the key space; else the bytes with the word "raw:" before.
std::string BoundaryText(const client::KeyCodec& codec, std::string_view region_key,
                         const Console& console);
// The same for tables, which show TiDB's keys as its tables, indexes and rows.
std::string BoundaryLabel(const client::KeyCodec& codec, std::string_view region_key,
                          const Console& console);

// What is known of regions besides their metadata.
struct RegionFacts {
  toolkit::RegionChecks checks;
  toolkit::RegionFigures figures;
};

Json RegionToJson(const client::KeyCodec& codec, const pdpb::Region& region, const Console& console,
                  const RegionFacts& facts = {});

// The stores that hold the region; a star behind the leader's: "1 2* 3(learner)".
std::string PeersText(const pdpb::Region& region, const toolkit::RegionChecks& checks = {});

toolkit::Table MakeRegionTable();
void AddRegionRow(toolkit::Table& table, const client::KeyCodec& codec, const pdpb::Region& region,
                  const Console& console, const RegionFacts& facts = {});

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_ADMIN_REGION_TEXT_H_
