#include "client/sdk/checked_pd_client.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/release.h"
#include "common/errors/errors.h"
#include "common/pdclient/waiter.h"

namespace flotilla::client {
namespace {

constexpr env::Duration kLeaderPatience = std::chrono::seconds(1);
constexpr env::Duration kFoundingPause = std::chrono::milliseconds(100);
constexpr int kFoundingAttempts = 50;

absl::Status CheckClusterVersion(std::string_view version) {
  const absl::Status floor = CheckFloor("the cluster has version", version);
  if (floor.ok()) return absl::OkStatus();
  return errors::Named(errors::kClusterVersionTooOld.name,
                       absl::FailedPreconditionError(absl::StrCat(
                           floor.message(), "; or use the client of the cluster's release")));
}

// A PD of release 0.5.0 founds its cluster at this version, and raises it within seconds.
constexpr Release kFoundingVersion{0, 1, 0};
static_assert(kOldestClusterVersion == Release(0, 5, 0), "delete the wait for a new cluster");

bool MayBeJustFounded(const membership::v1::GetMembersResponse& members) {
  const auto is_too_old = [](const membership::v1::MemberDetail& detail) {
    const std::optional<Release> release = Release::Parse(detail.member().version());
    return release.has_value() && *release < kOldestClusterVersion;
  };
  return Release::Parse(members.cluster_version()) == kFoundingVersion &&
         std::ranges::none_of(members.members(), is_too_old);
}

}  // namespace

CheckedPdClient::CheckedPdClient(pdclient::GrpcPdClientOptions options, rpc::EventLoop* loop,
                                 rpc::ChannelPool* pool, env::Random random)
    : GrpcPdClient(std::move(options), loop, pool, random), loop_(loop) {}

absl::Status CheckedPdClient::AwaitCheck() {
  if (is_accepted_) return absl::OkStatus();
  pdclient::StatusWaiter waiter;
  const auto done = waiter.callback();
  Check(1, done);
  loop_->RunAfterListening(kLeaderPatience, [this, done] {
    if (!has_answer_) done(absl::OkStatus());
  });
  const absl::Status status = waiter.Wait();
  return errors::Is(status, errors::kClusterVersionTooOld) ? status : absl::OkStatus();
}

void CheckedPdClient::Call(
    std::string_view method, std::unique_ptr<Message> request, std::unique_ptr<Message> response,
    absl::AnyInvocable<void(absl::Status, std::unique_ptr<Message>) &&> done) {
  // Any member answers GetMembers, and the commands for repair need it while PD has no leader.
  if (is_accepted_ || method == "pdpb.PD/GetMembers") {
    return GrpcPdClient::Call(method, std::move(request), std::move(response), std::move(done));
  }
  Check(1, [this, method = std::string(method), request = std::move(request),
            response = std::move(response), done = std::move(done)](absl::Status status) mutable {
    if (!status.ok()) return std::move(done)(std::move(status), nullptr);
    GrpcPdClient::Call(method, std::move(request), std::move(response), std::move(done));
  });
}

void CheckedPdClient::Check(int attempt, pdclient::StatusCallback done) {
  using membership::v1::GetMembersResponse;
  GrpcPdClient::Call(
      "flotilla.membership.v1.Membership/GetMembers",
      std::make_unique<membership::v1::GetMembersRequest>(), std::make_unique<GetMembersResponse>(),
      [this, attempt, done = std::move(done)](absl::Status status,
                                              std::unique_ptr<Message> response) mutable {
        if (absl::IsPermissionDenied(status)) return OnDenied(std::move(status), std::move(done));
        if (!status.ok()) return std::move(done)(std::move(status));
        OnMembers(static_cast<const GetMembersResponse&>(*response), attempt, std::move(done));
      });
}

void CheckedPdClient::OnMembers(const membership::v1::GetMembersResponse& members, int attempt,
                                pdclient::StatusCallback done) {
  has_answer_ = true;
  if (attempt < kFoundingAttempts && MayBeJustFounded(members)) {
    return loop_->RunAfter(kFoundingPause, [this, attempt, done = std::move(done)]() mutable {
      Check(attempt + 1, std::move(done));
    });
  }
  absl::Status status = CheckClusterVersion(members.cluster_version());
  if (status.ok()) is_accepted_ = true;
  std::move(done)(std::move(status));
}

// A supported PD reports its version to every caller that it accepts at all. So if the leader
// serves another call, it is too old.
void CheckedPdClient::OnDenied(absl::Status denial, pdclient::StatusCallback done) {
  GrpcPdClient::Call("pdpb.PD/GetClusterInfo", std::make_unique<pdpb::GetClusterInfoRequest>(),
                     std::make_unique<pdpb::GetClusterInfoResponse>(),
                     [denial = std::move(denial), done = std::move(done)](
                         const absl::Status& status, std::unique_ptr<Message>) mutable {
                       std::move(done)(status.ok() ? CheckClusterVersion("") : denial);
                     });
}

}  // namespace flotilla::client
