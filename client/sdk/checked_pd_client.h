// The PD client of applications and tools. It refuses a cluster whose version is below
// kOldestClusterVersion. Requests to stores need routes from PD, so this guards them too.
//
// Until PD's leader has reported a version that is high enough, each call asks for it first. A
// cluster version never falls, so later calls ask nothing. A refusal is not remembered, because the
// operator may upgrade the cluster while this client runs.
#ifndef FLOTILLA_CLIENT_SDK_CHECKED_PD_CLIENT_H_
#define FLOTILLA_CLIENT_SDK_CHECKED_PD_CLIENT_H_

#include <atomic>
#include <memory>
#include <string_view>

#include "common/pdclient/grpc_pd_client.h"
#include "flotilla/membership.pb.h"

namespace flotilla::client {

// Thread-safe. The refusal is FailedPrecondition, with the name errors::kClusterVersionTooOld.
class CheckedPdClient final : public pdclient::GrpcPdClient {
 public:
  // `loop` must stop before this is destroyed.
  CheckedPdClient(pdclient::GrpcPdClientOptions options, rpc::EventLoop* loop,
                  rpc::ChannelPool* pool, env::Random random);

  // Checks now, and returns the refusal or OK. It blocks. If the leader does not respond within a
  // second, it returns OK, and leaves the check to the first call.
  absl::Status AwaitCheck();

  void Call(std::string_view method, std::unique_ptr<Message> request,
            std::unique_ptr<Message> response,
            absl::AnyInvocable<void(absl::Status, std::unique_ptr<Message>) &&> done) override;

 private:
  void Check(int attempt, pdclient::StatusCallback done);
  void OnMembers(const membership::v1::GetMembersResponse& members, int attempt,
                 pdclient::StatusCallback done);
  void OnDenied(absl::Status denial, pdclient::StatusCallback done);

  rpc::EventLoop* const loop_;
  std::atomic<bool> has_answer_{false};
  std::atomic<bool> is_accepted_{false};
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_CHECKED_PD_CLIENT_H_
