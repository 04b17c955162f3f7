#include "common/upgrade/running_servers.h"

#include <chrono>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/status_macros.h"
#include "common/pdclient/waiter.h"
#include "flotilla/debug.pb.h"
#include "flotilla/membership.pb.h"

namespace flotilla::upgrade {

absl::StatusOr<Release> AskClusterVersion(pdclient::PdClient& pd) {
  using membership::v1::GetMembersResponse;
  pdclient::Waiter<GetMembersResponse> waiter;
  pd.CallMethod<membership::v1::GetMembersRequest, GetMembersResponse>(
      "flotilla.membership.v1.Membership/GetMembers", {}, waiter.callback());
  if (!waiter.Await(std::chrono::seconds(2)))
    return absl::UnavailableError("no leader of PD has answered");
  ASSIGN_OR_RETURN(const GetMembersResponse answer, waiter.Wait());
  RETURN_IF_ERROR(CheckFloor("the running cluster has version", answer.cluster_version()));
  return Release::Parse(answer.cluster_version()).value_or(kOldestClusterVersion);
}

absl::Status CheckAllStopped(const std::map<std::string, std::string>& names, rpc::EventLoop& loop,
                             rpc::ChannelPool& pool) {
  using debug::v1::GetReleaseResponse;
  rpc::CallOptions options;
  options.timeout = std::chrono::seconds(3);
  std::map<std::string, pdclient::Waiter<GetReleaseResponse>> waiters;
  for (const auto& [address, name] : names) {
    rpc::CallUnary<GetReleaseResponse>(
        &loop, pool.Get(address), "flotilla.debug.v1.Debug/GetRelease",
        debug::v1::GetReleaseRequest(), options, waiters[address].callback());
  }
  std::vector<std::string> older;
  for (auto& [address, waiter] : waiters) {
    const absl::StatusOr<GetReleaseResponse> answer = waiter.Wait();
    if (answer.ok() ? Release::Parse(answer->release()) < kNewestClusterVersion
                    : absl::IsUnimplemented(answer.status())) {
      older.push_back(absl::StrCat(names.at(address), " at ", address));
    }
  }
  if (older.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the cluster's version is below ", kOldestClusterVersion.ToString(),
                   ", which a rolling upgrade needs, and an earlier release still runs (",
                   absl::StrJoin(older, ", "), "): ", FullStopRemedy()));
}

}  // namespace flotilla::upgrade
