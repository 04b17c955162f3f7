// What a change of a region would do, in words, or why it is refused. Pure functions.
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
  // By id. The state of a store that fails its health check is "unreachable".
  std::map<uint64_t, steering::v1::StoreDetail> stores;
};

struct Preview {
  // What happens, in order.
  std::vector<std::string> effects;
  std::vector<std::string> warnings;
};

absl::StatusOr<Preview> PreviewMove(const RegionToChange& facts, uint64_t from, uint64_t to);
absl::StatusOr<Preview> PreviewTransfer(const RegionToChange& facts, uint64_t to);
// `holder` is the region that has the key now, and `boundary` the key as a region key.
absl::StatusOr<Preview> PreviewSplit(const RegionToChange& facts, std::string_view user_key,
                                     std::string_view boundary, uint64_t holder);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_PREVIEW_H_
