// ServerProbe over the network.
#include "client/sdk/server_probe.h"

#include <spdlog/fmt/fmt.h>

#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/bytes.h"
#include "common/pdclient/waiter.h"
#include "common/rpc/channel.h"
#include "common/rpc/detours.h"
#include "common/rpc/event_loop.h"
#include "grpc/health.pb.h"

namespace flotilla::client {
namespace {

constexpr env::Duration kHealthTimeout = std::chrono::seconds(1);
constexpr env::Duration kListWaitersTimeout = std::chrono::seconds(2);
constexpr env::Duration kVitalsTimeout = std::chrono::seconds(2);
constexpr env::Duration kPageTimeout = std::chrono::seconds(10);
constexpr env::Duration kPdRecoveryTimeout = std::chrono::seconds(5);

using grpc::health::v1::HealthCheckResponse;
// Longer than a server waits for its key service.
constexpr env::Duration kEncryptionTimeout = std::chrono::seconds(30);

absl::Status HealthIn(const absl::StatusOr<HealthCheckResponse>& response) {
  if (absl::IsDeadlineExceeded(response.status())) {
    return absl::UnavailableError("no answer within a second");
  }
  if (!response.ok()) {
    // gRPC's message lists what it tried before the final error.
    const std::string_view text = FromAbsl(response.status().message());
    const size_t last = text.rfind(": ");
    return absl::UnavailableError(
        fmt::format("not reachable ({})", last == text.npos ? text : text.substr(last + 2)));
  }
  if (response->status() == HealthCheckResponse::SERVING) return absl::OkStatus();
  return absl::UnavailableError("not serving");
}

class GrpcServerProbe final : public ServerProbe {
 public:
  GrpcServerProbe(rpc::EventLoop* loop, rpc::ChannelPool* pool,
                  std::shared_ptr<rpc::Detours> detours)
      : loop_(loop), pool_(pool), detours_(std::move(detours)) {}

  absl::Status CheckHealth(const std::string& address) override {
    pdclient::StatusWaiter waiter;
    CheckHealthAsync(address, waiter.callback());
    return waiter.Wait();
  }

  void CheckHealthAsync(const std::string& address, pdclient::StatusCallback done) override {
    Start<HealthCheckResponse>(
        address, "grpc.health.v1.Health/Check", grpc::health::v1::HealthCheckRequest(),
        kHealthTimeout,
        [done = std::move(done)](const absl::StatusOr<HealthCheckResponse>& response) mutable {
          std::move(done)(HealthIn(response));
        });
  }

  void GetLoad(const std::string& address, const inspection::v1::GetLoadRequest& request,
               pdclient::Callback<inspection::v1::GetLoadResponse> done) override {
    Start(address, "flotilla.inspection.v1.Inspection/GetLoad", request, kHealthTimeout,
          std::move(done));
  }

  void GetReplica(const std::string& address, RegionId region,
                  pdclient::Callback<inspection::v1::GetReplicaResponse> done) override {
    inspection::v1::GetReplicaRequest request;
    request.set_region_id(region.value());
    Start(address, "flotilla.inspection.v1.Inspection/GetReplica", request, kHealthTimeout,
          std::move(done));
  }

  void GetEncryption(const std::string& address, bool measures,
                     pdclient::Callback<encryption::v1::Status> done) override {
    encryption::v1::GetStatusRequest request;
    request.set_measures(measures);
    Start(address, "flotilla.encryption.v1.Encryption/GetStatus", request,
          measures ? kEncryptionTimeout : kHealthTimeout, std::move(done));
  }

  void ChangeEncryption(const std::string& address, encryption::v1::ChangeRequest::Action action,
                        pdclient::Callback<encryption::v1::Status> done) override {
    encryption::v1::ChangeRequest request;
    request.set_action(action);
    Start(address, "flotilla.encryption.v1.Encryption/Change", request, kEncryptionTimeout,
          std::move(done));
  }

  void GetVitals(const std::string& address, pdclient::Callback<debug::v1::Vitals> done) override {
    Start(address, "flotilla.debug.v1.Debug/GetVitals", debug::v1::GetVitalsRequest(),
          kVitalsTimeout, std::move(done));
  }

  void GetPage(const std::string& address, const debug::v1::GetPageRequest& request,
               pdclient::Callback<debug::v1::Page> done) override {
    Start(address, "flotilla.debug.v1.Debug/GetPage", request,
          kPageTimeout + std::chrono::seconds(request.seconds()), std::move(done));
  }

  absl::StatusOr<repair::v1::CheckRegionResponse> CompareReplicas(
      const std::string& address, const repair::v1::CheckRegionRequest& request,
      env::Duration timeout) override {
    return Ask<repair::v1::CheckRegionResponse>(
        address, "flotilla.repair.v1.Consistency/CheckRegion", request, timeout);
  }

  absl::StatusOr<::flotilla::txn::v1::ListWaitersResponse> ListWaiters(
      const std::string& address, const ::flotilla::txn::v1::ListWaitersRequest& request) override {
    return Ask<::flotilla::txn::v1::ListWaitersResponse>(
        address, "flotilla.txn.v1.Locks/ListWaiters", request, kListWaitersTimeout);
  }

  absl::StatusOr<recovery::v1::SurveyResponse> Survey(const std::string& address,
                                                      const recovery::v1::SurveyRequest& request,
                                                      env::Duration timeout) override {
    return Ask<recovery::v1::SurveyResponse>(address, "flotilla.recovery.v1.Survivors/Survey",
                                             request, timeout);
  }

  absl::StatusOr<recovery::v1::ReviveResponse> Revive(const std::string& address,
                                                      const recovery::v1::ReviveRequest& request,
                                                      env::Duration timeout) override {
    return Ask<recovery::v1::ReviveResponse>(address, "flotilla.recovery.v1.Survivors/Revive",
                                             request, timeout);
  }

  absl::Status CreateEmpty(const std::string& address,
                           const recovery::v1::CreateEmptyRequest& request,
                           env::Duration timeout) override {
    return Ask<recovery::v1::CreateEmptyResponse>(
               address, "flotilla.recovery.v1.Survivors/CreateEmpty", request, timeout)
        .status();
  }

  absl::StatusOr<pdrecovery::v1::PlanResponse> PlanPdRecovery(
      const std::string& address, const pdrecovery::v1::PlanRequest& request) override {
    return Ask<pdrecovery::v1::PlanResponse>(address, "flotilla.pdrecovery.v1.PdRecovery/Plan",
                                             request, kPdRecoveryTimeout);
  }

  absl::Status ApplyPdRecovery(const std::string& address,
                               const pdrecovery::v1::ApplyRequest& request) override {
    return Ask<pdrecovery::v1::ApplyResponse>(address, "flotilla.pdrecovery.v1.PdRecovery/Apply",
                                              request, kPdRecoveryTimeout)
        .status();
  }

 private:
  template <typename Response, typename Request>
  void Start(const std::string& address, const char* method, const Request& request,
             env::Duration timeout, pdclient::Callback<Response> done) {
    if (detours_ == nullptr)
      return rpc::CallUnary<Response>(loop_, pool_->Get(address), method, request, {timeout},
                                      std::move(done));
    auto on_answer = [this, address,
                      done = std::move(done)](absl::StatusOr<Response> answer) mutable {
      if (absl::IsDeadlineExceeded(answer.status())) detours_->OnSilent(address);
      if (absl::IsUnavailable(answer.status())) detours_->OnRefused(address);
      std::move(done)(std::move(answer));
    };
    detours_->AwaitWay(
        address, timeout,
        [this, address, method, request, timeout, on_answer = std::move(on_answer)]() mutable {
          rpc::CallUnary<Response>(loop_, detours_->Get(pool_, address), method, request, {timeout},
                                   std::move(on_answer));
        });
  }

  template <typename Response, typename Request>
  absl::StatusOr<Response> Ask(const std::string& address, const char* method,
                               const Request& request, env::Duration timeout) {
    pdclient::Waiter<Response> waiter;
    Start<Response>(address, method, request, timeout, waiter.callback());
    return waiter.Wait();
  }

  rpc::EventLoop* const loop_;
  rpc::ChannelPool* const pool_;
  const std::shared_ptr<rpc::Detours> detours_;
};

}  // namespace

std::unique_ptr<ServerProbe> MakeGrpcServerProbe(rpc::EventLoop* loop, rpc::ChannelPool* pool,
                                                 std::shared_ptr<rpc::Detours> detours) {
  return std::make_unique<GrpcServerProbe>(loop, pool, std::move(detours));
}

}  // namespace flotilla::client
