// A region's metadata, and all checks of requests against it: the one place that knows when a
// request is stale or misdirected.
//
// Thread-safe: constant.
#ifndef FLOTILLA_STORE_REGION_REGION_H_
#define FLOTILLA_STORE_REGION_REGION_H_

#include <string_view>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "common/backup/history_state.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/net/envelope.h"
#include "common/raft/types.h"
#include "tikv/metapb.pb.h"

namespace flotilla::store {

// A peer's region and store.
struct PeerIdentity {
  RegionId region_id;
  PeerId peer_id;
  StoreId store_id;
};

// A region's state in a merge: a part of its replicated state. See store/operation/merge.h.
struct MergeState {
  enum class Phase : uint8_t {
    kNone = 0,
    // The source serves no requests any more. The merge can still be rolled back.
    kPrepared = 1,
    // The source has irrevocably yielded: its range is the target's to take.
    kYielded = 2,
    // The target keeps its range and its members until the source has decided.
    kAccepted = 3,
  };
  Phase phase = Phase::kNone;
  // The region on the other side, as it was when it was chosen (the target) or accepted (the
  // source).
  metapb::Region other;

  bool any() const { return phase != Phase::kNone; }
  bool IsSource() const { return phase == Phase::kPrepared || phase == Phase::kYielded; }
  RegionId other_id() const { return RegionId(other.id()); }
};

inline net::Epoch EpochOf(const metapb::Region& region) {
  return {region.region_epoch().conf_ver(), region.region_epoch().version()};
}

// What each Raft message needs of its region.
struct RegionAddresses {
  // 0: the peer is no member.
  StoreId StoreOf(PeerId peer) const {
    for (const auto& [member, store] : stores) {
      if (member == peer) return store;
    }
    return StoreId();
  }

  net::Epoch epoch;
  absl::InlinedVector<std::pair<PeerId, StoreId>, 3> stores;
};

class Region {
 public:
  // No request is served at this version.
  static constexpr uint64_t kNoVersion = 0;

  explicit Region(metapb::Region meta, MergeState merge = {});

  RegionId id() const { return id_; }
  const metapb::Region& meta() const { return meta_; }
  // The range of the data in every column family, as engine keys (format/key_codec.h).
  const KeyRange& range() const { return range_; }
  net::Epoch epoch() const { return epoch_; }
  uint64_t version() const { return epoch_.version; }
  const MergeState& merge() const { return merge_; }
  bool is_merge_source() const { return is_merge_source_; }
  // It is being restored, or is a standby (store/operation/fence.h).
  bool is_fenced() const { return is_fenced_; }
  // Some replica is known to differ (store/operation/quarantine.h).
  bool has_quarantined() const { return has_quarantined_; }
  const backup::HistoryState& history() const { return history_; }
  bool MergesInto(RegionId target) const {
    return merge_.IsSource() && merge_.other_id() == target;
  }
  // True if this region merges into `present`, which is this store's replica of the target, and
  // that replica has not applied the merge yet. Only such a replica can take over this region's
  // range.
  bool MayBeTakenInBy(const Region& present) const {
    return MergesInto(present.id()) && present.version() <= merge_.other.region_epoch().version();
  }
  // Returns the version at which clients may be served. It is kNoVersion while the region merges
  // into another one, which may start to serve its keys at any moment.
  uint64_t served_version() const;

  // Null when there is none.
  const metapb::Peer* FindPeer(PeerId peer) const;
  RegionAddresses addresses() const;
  const metapb::Peer* FindPeerOn(StoreId store) const;
  // True if the region is in a joint configuration, because several members are changing.
  bool InJointState() const;
  // The Raft configuration that the peers' roles describe. Joint states are always left by
  // themselves.
  raft::ConfState conf_state() const;

  // Returns EpochNotMatch unless `version`, which a data request saw, is the region's version. Data
  // requests ignore conf_ver, because a change of members does not change a key's value.
  absl::Status CheckVersion(uint64_t version) const;
  // Returns EpochNotMatch if the version or conf_ver differs. Changes of the region itself call it.
  absl::Status CheckEpoch(net::Epoch epoch) const;
  // Returns ProposalInMergingMode while the region takes part in a merge. Commands that change the
  // region's range or members call it. In the source of a merge, all commands do.
  absl::Status CheckNotMerging() const;
  // KeyNotInRegion. `engine_key` is in the engine's form.
  absl::Status CheckKey(std::string_view engine_key) const {
    if (range_.Contains(engine_key)) [[likely]]
      return absl::OkStatus();
    return KeyOutside(engine_key);
  }
  // KeyNotInRegion unless `range` lies within the region.
  absl::Status CheckRange(const KeyRange& range) const;
  // The part of `range` that lies in the region; it may be empty.
  KeyRange Clip(const KeyRange& range) const;

 private:
  absl::Status KeyOutside(std::string_view engine_key) const;

  // Every request needs these fields. They are copied from meta_, which is scattered in memory.
  RegionId id_;
  net::Epoch epoch_;
  bool is_fenced_;
  bool has_quarantined_;
  bool is_merge_source_;
  backup::HistoryState history_;
  KeyRange range_;
  metapb::Region meta_;
  MergeState merge_;
};

bool IsVoter(const metapb::Peer& peer);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_REGION_H_
