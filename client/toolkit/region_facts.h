// What PD reports about regions and about what changes them: operators, schedulers, options and
// administrators. The command line and the console share these words and forms.
#ifndef FLOTILLA_CLIENT_TOOLKIT_REGION_FACTS_H_
#define FLOTILLA_CLIENT_TOOLKIT_REGION_FACTS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/sdk/admin.h"
#include "client/toolkit/json.h"
#include "flotilla/repair.pb.h"
#include "flotilla/steering.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::toolkit {

// PD's results, by the id that `id_of` reads.
template <typename T, typename IdOf>
absl::StatusOr<std::map<uint64_t, T>> ById(absl::StatusOr<std::vector<T>> list, IdOf id_of) {
  std::map<uint64_t, T> by_id;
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

// Of a large cluster, PD sends only one region of each kind (proto/flotilla/summary.proto).
struct RegionScope {
  // Up to so many replicas, all regions are loaded.
  uint64_t max_replicas = 30'000;
  // Ids or addresses of stores that may stop. If there are any, unavailable regions are summarized
  // too.
  std::vector<std::string> stopping = {};
  // These are loaded in any case.
  std::set<uint64_t> regions = {};
};

struct RegionSummary {
  uint64_t regions = 0;
  uint64_t bytes = 0;
  uint64_t keys = 0;
  // How many regions each example stands for.
  std::map<uint64_t, uint64_t> counts;
  // The regions that follow a gap, and 0 for one at the end.
  std::vector<uint64_t> after_gaps;
};

// Null: the region has no replica on that store.
const metapb::Peer* PeerOn(const pdpb::Region& region, uint64_t store);
bool HasPeer(const google::protobuf::RepeatedPtrField<metapb::Peer>& peers, uint64_t id);
// `id`: of a peer, which the region's leader reports as down.
bool IsDown(const pdpb::Region& region, uint64_t id);
// "voter", "learner" ...
std::string_view RoleName(metapb::PeerRole role);

// "step 2 of 3: promote the learner on store 4"; "all 3 steps done".
std::string ProgressText(const steering::v1::Operator& op);
Json OperatorToJson(const steering::v1::Operator& op);

// "on", "off" or "paused for 5 min".
std::string PauseText(const steering::v1::Scheduler& scheduler);
Json SchedulerToJson(const steering::v1::Scheduler& scheduler);
Json OptionToJson(const steering::v1::Option& option);
Json AuditEntryToJson(const audit::v1::Entry& entry);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_REGION_FACTS_H_
