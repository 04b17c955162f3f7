// What passes the right to write between the two clusters of a mirror. `name` is always the one by
// which the cluster at hand knows the other (NameOfMirror).
#ifndef FLOTILLA_CLIENT_BACKUP_PROMOTION_H_
#define FLOTILLA_CLIENT_BACKUP_PROMOTION_H_

#include <optional>
#include <string>
#include <vector>

#include "client/backup/cluster.h"

namespace flotilla::backup {

// Its name is empty if the target has no such mirror.
TaskOr<v1::Mirror> LoadMirror(Cluster& target, const std::string& name);

// A fence without a phase, whose writer is later than all others.
TaskOr<v1::Fence> NewWriter(Cluster& target, const std::string& name);
// Gives the ranges regions of their own, and these the fence.
StatusTask FenceAlone(Cluster& cluster, const ClusterKeys& keys,
                      const std::vector<KeyRange>& ranges, const std::optional<v1::Fence>& fence);
// Returns the number of regions that stay fenced because they are not completely copied. None: no
// region was fenced.
TaskOr<std::optional<size_t>> LiftStandby(Cluster& target, const std::string& name, bool lifts_all);

// Makes the keys that the `promoted` mirror has covered refuse writes in its source, and deletes
// its barrier. It can be repeated. It spares the keys that the source has taken over again since,
// and returns false if there are only such. NotFound: `source` is another cluster.
TaskOr<bool> CloseSource(Cluster& source, uint64_t target_id, const v1::Mirror& promoted);
// CloseSource has closed keys of the cluster, and no mirror has claimed any of them since.
TaskOr<bool> IsClosedSource(Cluster& cluster, const std::string& name);
// From now on, CloseSource spares these keys. Their fences stay.
StatusTask TakeBack(Cluster& source, const std::string& name);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_PROMOTION_H_
