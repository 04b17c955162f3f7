#include "pd/meta/cluster_version.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

std::string NameOf(const metapb::Store& store) {
  return absl::StrCat("store ", store.id(), " at ", store.address());
}

std::string NameOf(const membership::v1::Member& member) {
  return absl::StrCat("PD member ", member.name(), " at ", member.address());
}

// Nothing: it is no release of Flotilla, and so no server that takes part in its groups.
std::optional<Release> ReleaseOf(const metapb::Store& store) {
  return store.git_hash().empty() ? replayed::kUnrecorded : Release::Parse(store.git_hash());
}

Release ReleaseOf(const membership::v1::Member& member) {
  return Release::Parse(member.version()).value_or(replayed::kUnrecorded);
}

template <typename Server>
void KeepOlder(const Server& server, Release release, RunningServer& oldest) {
  if (release < oldest.release) oldest = {release, NameOf(server)};
}

}  // namespace

Release VersionOf(const meta::v1::ClusterMeta& cluster) {
  return Release::Parse(cluster.cluster_version()).value_or(replayed::kUnrecorded);
}

RunningServer FindOldest(const MetaReader& reader, RunningServer self) {
  RunningServer oldest = std::move(self);
  for (const membership::v1::Member& member : MustRead(reader.Members())) {
    KeepOlder(member, ReleaseOf(member), oldest);
  }
  for (const metapb::Store& store : MustRead(reader.Stores())) {
    if (store.state() == metapb::Tombstone || store.physically_destroyed()) continue;
    const std::optional<Release> release = ReleaseOf(store);
    if (release.has_value()) KeepOlder(store, *release, oldest);
  }
  return oldest;
}

absl::Status CheckRelease(const RunningServer& server, Release version) {
  if (server.release >= version) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat(
      server.name, " runs release ", server.release.ToString(), ", but the cluster's version is ",
      version.ToString(), ", whose log entries and formats it does not support: start release ",
      version.ToString(), " or later there"));
}

absl::Status CheckStoreRelease(const metapb::Store& store, bool is_ours, Release version) {
  const std::optional<Release> release = ReleaseOf(store);
  if (!release.has_value() || (store.git_hash().empty() && !is_ours)) return absl::OkStatus();
  return CheckRelease({*release, NameOf(store)}, version);
}

absl::Status CheckMemberRelease(const membership::v1::Member& member, Release version) {
  return CheckRelease({ReleaseOf(member), NameOf(member)}, version);
}

}  // namespace flotilla::pd
