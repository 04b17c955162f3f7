// What a change of a region would do, in words. Pure functions.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_PREVIEW_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_PREVIEW_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "flotilla/steering.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::web {

// As PD reports it.
struct RegionToChange {
  pdpb::Region region;
  steering::v1::RegionSize size;
  // By id.
  std::map<uint64_t, steering::v1::StoreDetail> stores;
};

struct Preview {
  // What happens, in order.
  std::vector<std::string> effects;
  std::vector<std::string> warnings;
};

// `target` is the store that gets the replica or the leadership. `dry_run` is PD's answer, whose
// refusal is passed on.
absl::StatusOr<Preview> PreviewOperator(const RegionToChange& facts, uint64_t target,
                                        const absl::StatusOr<steering::v1::Operator>& dry_run);
// `holder` is the region that has the key now, and `boundary` the key as a region key.
absl::StatusOr<Preview> PreviewSplit(const RegionToChange& facts, std::string_view user_key,
                                     std::string_view boundary, uint64_t holder);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_PREVIEW_H_
