// The stage that drops the tombstones of removed peers.
//
// A tombstone keeps an outdated replica from creating the peer again, and from getting its vote. So
// it stays until no store has such a replica, and until messages that are on their way have
// arrived. Stores that are removed or lost cannot be asked, so their messages create no peers.
//
// Thread: its own, which waits for flushes. The handler is thread-safe.
#ifndef FLOTILLA_STORE_HEARTBEAT_TOMBSTONE_SWEEPER_H_
#define FLOTILLA_STORE_HEARTBEAT_TOMBSTONE_SWEEPER_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "common/rpc/method_binder.h"
#include "flotilla/tombstone.pb.h"
#include "store/format/cluster_version.h"
#include "store/heartbeat/pd_poller.h"
#include "store/peer/region_manager.h"
#include "store/resolve/store_caller.h"

namespace flotilla::store {

class TombstoneSweeper final : public PdPoller {
 public:
  // A tombstone is dropped when it was found unneeded twice, so far apart.
  static constexpr env::Duration kInterval = std::chrono::minutes(5);

  // All must outlive the stage.
  struct Parts {
    StoreId store_id;
    RegionManager* manager = nullptr;
    engine::KvEngine* engine = nullptr;
    pdclient::PdClient* pd = nullptr;
    StoreCaller* caller = nullptr;
    const env::Clock* clock = nullptr;
    const ClusterVersion* cluster_version = nullptr;
    metrics::Registry* metrics = nullptr;
  };
  TombstoneSweeper(const Parts& parts, env::Duration interval);

  void Bind(rpc::MethodBinder& binder);

 private:
  struct Round;

  void FindNeeded(const tombstone::v1::FindNeededRequest& request,
                  tombstone::v1::FindNeededResponse* response, rpc::Done done);
  // A round is for one page of tombstones.
  void Poll() override;
  static void AskStores(const Parts& parts, const std::shared_ptr<Round>& round);
  void Finish(const std::shared_ptr<Round>& round);

  const Parts parts_;
  const env::Duration interval_;
  bool knows_stores_ = false;
  // The next page begins after it.
  RegionId last_asked_;
  // By the id of the peer.
  std::map<uint64_t, env::Instant> unneeded_since_;
  const metrics::Source figures_;
};

// The peers of `tombstones` that one of `replicas` knows, or may learn of from its log.
std::vector<uint64_t> FindNeededPeers(
    const google::protobuf::RepeatedPtrField<tombstone::v1::Tombstone>& tombstones,
    const RegionIndex& replicas);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_TOMBSTONE_SWEEPER_H_
