// Asks a single server, by its address: what needs neither PD nor a leader.
#ifndef FLOTILLA_CLIENT_SDK_SERVER_PROBE_H_
#define FLOTILLA_CLIENT_SDK_SERVER_PROBE_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/env/clock.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "flotilla/debug.pb.h"
#include "flotilla/encryption.pb.h"
#include "flotilla/inspection.pb.h"
#include "flotilla/pd_recovery.pb.h"
#include "flotilla/recovery.pb.h"
#include "flotilla/repair.pb.h"
#include "flotilla/txn.pb.h"

namespace flotilla::client {

// Calls without a callback wait for their answer. Unavailable and DeadlineExceeded: the server does
// not answer. FailedPrecondition: it refuses, and says why.
class ServerProbe {
 public:
  virtual ~ServerProbe() = default;

  // OK: it serves. Unavailable: it does not, or does not answer; the message says which. Waits at
  // most about a second.
  virtual absl::Status CheckHealth(const std::string& address) = 0;

  // For monitors, which ask many servers at once. Each calls back within about a second, on any
  // thread; the callback must not block.
  virtual void CheckHealthAsync(const std::string& address, pdclient::StatusCallback done) = 0;
  virtual void GetLoad(const std::string& address, const inspection::v1::GetLoadRequest& request,
                       pdclient::Callback<inspection::v1::GetLoadResponse> done) = 0;
  virtual void GetReplica(const std::string& address, RegionId region,
                          pdclient::Callback<inspection::v1::GetReplicaResponse> done) = 0;
  // Of a store or a PD member. A measurement, and a change, may take half a minute.
  virtual void GetEncryption(const std::string& address, bool measures,
                             pdclient::Callback<encryption::v1::Status> done) = 0;
  virtual void ChangeEncryption(const std::string& address,
                                encryption::v1::ChangeRequest::Action action,
                                pdclient::Callback<encryption::v1::Status> done) = 0;
  // Of a store or a PD member. A page may take ten seconds more than its profile.
  virtual void GetVitals(const std::string& address,
                         pdclient::Callback<debug::v1::Vitals> done) = 0;
  virtual void GetPage(const std::string& address, const debug::v1::GetPageRequest& request,
                       pdclient::Callback<debug::v1::Page> done) = 0;

  // Has a store compare the replicas of a region that it leads. A region error is in the response.
  virtual absl::StatusOr<repair::v1::CheckRegionResponse> CompareReplicas(
      const std::string& address, const repair::v1::CheckRegionRequest& request,
      env::Duration timeout) = 0;

  // The requests that wait for locks on a store.
  virtual absl::StatusOr<::flotilla::txn::v1::ListWaitersResponse> ListWaiters(
      const std::string& address, const ::flotilla::txn::v1::ListWaitersRequest& request) = 0;

  // Regions that have lost the majority of their replicas (proto/flotilla/recovery.proto): what a
  // store holds of them, and recovering them.
  virtual absl::StatusOr<recovery::v1::SurveyResponse> Survey(
      const std::string& address, const recovery::v1::SurveyRequest& request,
      env::Duration timeout) = 0;
  virtual absl::StatusOr<recovery::v1::ReviveResponse> Revive(
      const std::string& address, const recovery::v1::ReviveRequest& request,
      env::Duration timeout) = 0;
  virtual absl::Status CreateEmpty(const std::string& address,
                                   const recovery::v1::CreateEmptyRequest& request,
                                   env::Duration timeout) = 0;

  // Recovery of PD from one of its members (proto/flotilla/pd_recovery.proto).
  virtual absl::StatusOr<pdrecovery::v1::PlanResponse> PlanPdRecovery(
      const std::string& address, const pdrecovery::v1::PlanRequest& request) = 0;
  virtual absl::Status ApplyPdRecovery(const std::string& address,
                                       const pdrecovery::v1::ApplyRequest& request) = 0;
};

// Over the network. `loop` and `pool` must outlive it, and `detours` may be null. It is not called
// on the loop thread.
std::unique_ptr<ServerProbe> MakeGrpcServerProbe(rpc::EventLoop* loop, rpc::ChannelPool* pool,
                                                 std::shared_ptr<rpc::Detours> detours);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_SERVER_PROBE_H_
