// What an operator asks of a store when most replicas of some regions are permanently lost: which
// replicas it has, and that some of them become the beginning of their regions again. See
// revival.h.
//
// No replica is touched while the voters on stores not declared lost are a majority, nor for
// stores that PD has not recorded as lost.
//
// Thread-safe; never blocks.
#ifndef FLOTILLA_STORE_QUORUM_LOSS_SURVIVORS_API_H_
#define FLOTILLA_STORE_QUORUM_LOSS_SURVIVORS_API_H_

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "common/engine/kv_engine.h"
#include "common/env/fail_stop.h"
#include "common/multiraft/host.h"
#include "common/pdclient/pd_client.h"
#include "common/raftlog/log_engine.h"
#include "common/rpc/method_binder.h"
#include "flotilla/recovery.pb.h"
#include "store/format/safe_points.h"
#include "store/peer/region_manager.h"
#include "store/quorum_loss/revival.h"
#include "store/request/read_executor.h"

namespace flotilla::store {

class SurvivorsApi {
 public:
  // In one answer; the caller asks for the rest.
  static constexpr size_t kMaxReplicas = 2000;

  // All must outlive the API.
  struct Parts {
    StoreId store_id;
    ClusterId cluster_id;
    engine::KvEngine* engine = nullptr;
    raftlog::LogEngine* log_engine = nullptr;
    multiraft::Host* host = nullptr;
    RegionManager* manager = nullptr;
    pdclient::PdClient* pd = nullptr;
    // For what may take long.
    ReadExecutor* executor = nullptr;
    env::FailStop* fail_stop = nullptr;
    SafePoints* safe_points = nullptr;
  };
  explicit SurvivorsApi(const Parts& parts) : parts_(parts) {}

  void Bind(rpc::MethodBinder& binder);

  void Survey(const recovery::v1::SurveyRequest& request, recovery::v1::SurveyResponse* response,
              rpc::Done done);
  void Revive(const recovery::v1::ReviveRequest& request, recovery::v1::ReviveResponse* response,
              rpc::Done done);
  void CreateEmpty(const recovery::v1::CreateEmptyRequest& request,
                   recovery::v1::CreateEmptyResponse* response, rpc::Done done);

 private:
  using StatusDone = absl::AnyInvocable<void(absl::Status) &&>;

  absl::Status CheckCluster(uint64_t cluster_id) const;
  recovery::v1::Replica Describe(const RegionView& view, const raft::RawNode& node) const;
  void ReviveAll(const recovery::v1::ReviveRequest& request, const std::set<StoreId>& lost,
                 recovery::v1::ReviveResponse* response, rpc::Done done);
  // May the replica be revived, as far as can be seen without looking at its log?
  absl::Status CheckOrder(const RevivalOrder& order, const RegionView& view) const;
  // `done` gets the reason if nothing is done. It is called with OK, or not at all, when the next
  // step was made or another one is under way.
  void ReviveOne(RevivalOrder order, StatusDone done);
  void ChangeLog(const RevivalOrder& order);
  absl::Status StartEmpty(const metapb::Region& region, uint64_t lost_at);

  const Parts parts_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_QUORUM_LOSS_SURVIVORS_API_H_
