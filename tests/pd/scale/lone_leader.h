// One PD member that leads, with all of PD but Raft, gRPC and threads: metadata are applied to an
// engine in memory, handlers are called directly, and the stage of the leadership runs when it is
// told to. Time is virtual.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_PD_SCALE_LONE_LEADER_H_
#define FLOTILLA_TESTS_PD_SCALE_LONE_LEADER_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "pd/api/cluster_api.h"
#include "pd/api/heartbeat_api.h"
#include "pd/api/keyspace_api.h"
#include "pd/api/request_guard.h"
#include "pd/leader/leadership.h"
#include "pd/meta/meta_keys.h"
#include "tests/pd/local_meta_store.h"

namespace flotilla::pd {

class LoneLeader {
 public:
  static constexpr uint64_t kClusterId = 7;

  LoneLeader(const ScheduleConfig& schedule, uint64_t seed)
      : leadership_(&clock_, env::Random(seed).Fork("pd"), {.schedule = schedule}, &store_,
                    lease_) {}

  env::ManualClock& clock() { return clock_; }
  env::Instant now() const { return clock_.Now(); }

  // Applies a command that members before this one have agreed on. REQUIRES: it is not refused.
  meta::v1::Result Store(const meta::v1::Command& command) {
    absl::StatusOr<meta::v1::Result> result = store_.Apply(command);
    CHECK_OK(result.status());
    return *std::move(result);
  }

  // As PutStore leaves it. That compares a new store with all others, which takes a while for
  // thousands of them.
  void SaveStore(metapb::Store store) {
    store.set_node_state(metapb::Serving);
    const std::unique_ptr<engine::WriteBatch> batch = store_.engine().NewBatch();
    batch->Put(engine::ColumnFamily::kMeta, StoreKey(store.id()), store.SerializeAsString());
    CHECK_OK(store_.engine().Write(*batch));
  }

  // Reads what is stored, as every new leader does, and answers from then on.
  void Lead() {
    constexpr Term kTerm(5);
    store_.Lead(kTerm);
    lease_->Extend(kTerm, clock_.Now() + std::chrono::hours(24 * 365));
    leadership_.OnLeaderReady(kTerm);
    while (leadership_.Current() == nullptr) {
      leadership_.RunOnce();
      clock_.Advance(std::chrono::milliseconds(100));
    }
  }
  // What the leader does by itself.
  void RunOnce() { leadership_.RunOnce(); }
  // REQUIRES: it leads.
  LeaderState& state() const { return *leadership_.Current(); }

  // A region heartbeat as it comes from the wire.
  void OnRegionReport(const std::string& bytes, const std::shared_ptr<HeartbeatSink>& sink) {
    CHECK(region_report_.ParseFromString(bytes));
    CHECK_OK(heartbeat_api_.OnHeartbeat(region_report_, sink));
  }
  void OnStoreReport(pdpb::StoreStats stats) {
    pdpb::StoreHeartbeatRequest request;
    *request.mutable_stats() = std::move(stats);
    Call(cluster_api_, &ClusterApi::StoreHeartbeat, std::move(request),
         pdpb::StoreHeartbeatResponse());
  }
  void PutStore(const metapb::Store& store) {
    pdpb::PutStoreRequest request;
    *request.mutable_store() = store;
    Call(cluster_api_, &ClusterApi::PutStore, std::move(request), pdpb::PutStoreResponse());
  }
  void CreateKeyspace(keyspace::v1::CreateKeyspaceRequest request) {
    Call(keyspace_api_, &KeyspaceApi::CreateKeyspace, std::move(request),
         keyspace::v1::CreateKeyspaceResponse());
  }
  // The first of `count` ids.
  uint64_t AllocateIds(uint32_t count) {
    pdpb::AllocIDRequest request;
    request.set_count(count);
    return Call(cluster_api_, &ClusterApi::AllocID, std::move(request), pdpb::AllocIDResponse())
               .id() -
           count + 1;
  }
  // What a member that comes late is sent.
  raft::Snapshot MakeSnapshot() {
    absl::StatusOr<raft::Snapshot> snapshot = MakeMetaSnapshot(store_.engine());
    CHECK_OK(snapshot.status());
    return *std::move(snapshot);
  }

 private:
  // Without Raft and threads handlers answer at once.
  template <typename Api, typename Request, typename Response, typename Reply>
  Response Call(Api& api, void (Api::*method)(const Request&, Response*, Reply), Request request,
                Response response) {
    request.mutable_header()->set_cluster_id(kClusterId);
    absl::Status outcome = absl::UnknownError("not answered");
    (api.*method)(request, &response,
                  Reply{[&outcome](absl::Status status) { outcome = std::move(status); }});
    CHECK_OK(outcome);
    CHECK(!response.header().has_error()) << response.header().error().message();
    return response;
  }

  env::ManualClock clock_;
  LocalMetaStore store_{&clock_};
  const std::shared_ptr<multiraft::LeaderLease> lease_ = std::make_shared<multiraft::LeaderLease>();
  Leadership leadership_;
  const RequestGuard guard_{&leadership_};
  metrics::Registry metrics_;
  ClusterApi cluster_api_{&guard_, &store_};
  KeyspaceApi keyspace_api_{&guard_, &store_};
  HeartbeatApi heartbeat_api_{&guard_, &store_, &metrics_};
  pdpb::RegionHeartbeatRequest region_report_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SCALE_LONE_LEADER_H_
