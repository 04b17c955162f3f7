// Whether a reader's revision belongs to the history of the keys that it is about to watch. A
// position shows its cluster, but not its keyspace. Any other timestamp is judged by its time.
#ifndef FLOTILLA_CLIENT_FEED_SUCCESSION_H_
#define FLOTILLA_CLIENT_FEED_SUCCESSION_H_

#include <cstdint>

#include "absl/status/status.h"
#include "client/sdk/keyspace_succession.h"

namespace flotilla::feed {

using client::Succession;

// HistoryLost: `after` is a position of another cluster, or may be a revision of one that this
// cluster has replaced.
absl::Status CheckSameCluster(const Succession& succession, ClusterId cluster, uint64_t after);

}  // namespace flotilla::feed

#endif  // FLOTILLA_CLIENT_FEED_SUCCESSION_H_
