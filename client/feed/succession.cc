#include "client/feed/succession.h"

#include "client/feed/position.h"
#include "common/errors/errors.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::feed {

absl::Status CheckSameCluster(const Succession& succession, ClusterId cluster, uint64_t after) {
  if (after < succession.taken_over_at()) {
    return errors::kHistoryLost.Status(
        "a promotion or a restore has taken the keys over from another cluster at timestamp ",
        succession.taken_over_at(), ", so commits up to ", after, " may be missing");
  }
  const Origin origin = OriginOf(cluster, after);
  if (origin != Origin::kTime && client::UnixTimeOf(after).count() < succession.founded_ms()) {
    return errors::kHistoryLost.Status("revision ", after, " is older than this cluster");
  }
  if (origin != Origin::kOtherCluster) return absl::OkStatus();
  return errors::kHistoryLost.Status("revision ", after,
                                     " is from another cluster, whose commits may be missing here");
}

}  // namespace flotilla::feed
