// The stage that asks PD what holds for all stores: the cluster's version, options that were set
// for them, deleted keyspaces and safe points; and reports hot keys and garbage collection.
//
// After a keyspace is deleted:
//   1. requests for its keys are refused from then on (DeletedKeyspaces);
//   2. this stage looks for such keys in the store's replicas and proposes to delete them where it
//      finds some, and to lift their fences. Each replica's store does so; the leader's proposal is
//      the one that counts;
//   3. once none is left that is reported to PD, which so knows when a keyspace is gone from all
//      disks.
//
// Thread: its own.
#ifndef FLOTILLA_STORE_HEARTBEAT_PD_SYNC_H_
#define FLOTILLA_STORE_HEARTBEAT_PD_SYNC_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/multiraft/proposal.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/keyspace.pb.h"
#include "store/format/cluster_version.h"
#include "store/format/key_codec.h"
#include "store/heartbeat/catch_up.h"
#include "store/heartbeat/pd_poller.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class PdSync final : public PdPoller {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(5);

  // Options that were set for all stores, by name.
  using OnOptions = std::function<void(const std::map<std::string, std::string>&)>;

  // All must outlive the stage.
  struct Parts {
    StoreId store_id;
    const RegionIndex* index = nullptr;
    const engine::KvEngine* engine = nullptr;
    const KeyCodec* codec = nullptr;
    multiraft::Replicator* replicator = nullptr;
    pdclient::PdClient* pd = nullptr;
    const env::Clock* clock = nullptr;
    ClusterVersion* cluster_version = nullptr;
    // May be empty. Called on this stage's thread.
    OnOptions on_options = nullptr;
    // May be empty.
    std::function<std::vector<registry::v1::HotKey>()> hot_keys = nullptr;
    // Both or neither; see CpuWatch.
    std::function<bool()> lacks_cpu = nullptr;
    std::function<void(bool)> on_others_lack_cpu = nullptr;
    // Both or neither. If the second returns true, the next report is sent sooner.
    std::function<gc::v1::Report()> gc_report = nullptr;
    std::function<bool(const gc::v1::Orders&)> on_gc_orders = nullptr;
    // Returns the lowest safe timestamp of the replicas; 0 if one is not known. May be empty.
    std::function<uint64_t()> safe_ts = nullptr;
  };
  explicit PdSync(const Parts& parts)
      : PdPoller("pd-sync", parts.clock, kInterval),
        parts_(parts),
        catch_up_(parts.index, parts.clock->Now()) {}

  const CatchUp& catch_up() const { return catch_up_; }

  bool in_background() const override { return true; }

 private:
  void Poll() override;
  void Ask(uint64_t refused_version);
  void FollowVersion(const std::string& text);
  void Follow(const absl::StatusOr<registry::v1::SyncResponse>& answer);
  // False: this store holds keys of deleted keyspaces.
  bool Purge(const keyspace::v1::DeletedKeyspaces& deleted);
  bool PurgeRange(const KeyRange& keys);

  const Parts parts_;
  CatchUp catch_up_;
  uint64_t purged_version_ = 0;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_PD_SYNC_H_
