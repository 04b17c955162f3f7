// The cluster's version: the release whose log entries and formats are in use. Servers of an older
// release stop at such entries or skip them, so the version is raised only once every store and
// every member of PD runs that release, or after a full stop. It is never lowered.
//
// Pure: depends only on the stored state, so that every member gets the same result.
#ifndef FLOTILLA_PD_META_CLUSTER_VERSION_H_
#define FLOTILLA_PD_META_CLUSTER_VERSION_H_

#include <string>

#include "absl/status/status.h"
#include "common/base/release.h"
#include "flotilla/pd_meta.pb.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

// A log that is replayed may have commands from below the floor. Members may have applied different
// parts of it under their old release, so they would diverge if a command did not have the effect
// that it had at its version.
namespace replayed {
// Servers and clusters of this release recorded none.
inline constexpr Release kUnrecorded{0, 1, 0};
// The keys with TiDB's oldest transactions hold back GC.
inline constexpr Release kMinStartBarriers{0, 2, 0};
// PD applies etcd's commands, and counts its keys by groups.
inline constexpr Release kEtcdCommands{0, 3, 0};
// A store becomes a tombstone without a scan of all regions.
inline constexpr Release kQuickTombstones{0, 5, 0};
}  // namespace replayed

Release VersionOf(const meta::v1::ClusterMeta& cluster);

struct RunningServer {
  Release release;
  // Such as "store 4 at 10.0.0.4:20160".
  std::string name;
};

// The one with the oldest release among all that may still take part; `self` where no other is
// known. Those are the members of PD, and all stores but tombstones and those that were declared
// lost, which may not register again. A store that is down counts, because it may be cut off from
// PD alone; so does one that is being removed, which has replicas until it is a tombstone.
RunningServer FindOldest(const MetaReader& reader, RunningServer self);

// OutOfRange, with both releases and the remedy, when the server's is older than `version`.
absl::Status CheckRelease(const RunningServer& server, Release version);
// Checks the release of a registering store. `is_ours`: through StoreRegistry, which only
// Flotilla's stores call, and where no release means kUnrecorded. PutStore is called by programs
// for the public protocol with any `git_hash` or none: there only one that is a release counts.
absl::Status CheckStoreRelease(const metapb::Store& store, bool is_ours, Release version);
absl::Status CheckMemberRelease(const membership::v1::Member& member, Release version);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_CLUSTER_VERSION_H_
