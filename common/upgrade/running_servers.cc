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
namespace {

// Whether each server runs at least this release. Those that do not answer are left out.
std::map<std::string, bool> AskReleases(const std::vector<std::string>& addresses,
                                        rpc::EventLoop& loop, rpc::ChannelPool& pool) {
  using debug::v1::GetReleaseResponse;
  rpc::CallOptions options;
  options.timeout = std::chrono::seconds(3);
  std::map<std::string, pdclient::Waiter<GetReleaseResponse>> waiters;
  for (const std::string& address : addresses) {
    if (waiters.contains(address)) continue;
    rpc::CallUnary<GetReleaseResponse>(
        &loop, pool.Get(address), "flotilla.debug.v1.Debug/GetRelease",
        debug::v1::GetReleaseRequest(), options, waiters[address].callback());
  }
  std::map<std::string, bool> answers;
  for (auto& [address, waiter] : waiters) {
    const absl::StatusOr<GetReleaseResponse> answer = waiter.Wait();
    if (!answer.ok() && !absl::IsUnimplemented(answer.status())) continue;
    answers[address] = answer.ok() && Release::Parse(answer->release()) >= kNewestClusterVersion;
  }
  return answers;
}

}  // namespace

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

absl::Status CheckPdIsUpgraded(pdclient::PdClient& pd, const std::vector<std::string>& members,
                               rpc::EventLoop& loop, rpc::ChannelPool& pool) {
  absl::Status status = AskClusterVersion(pd).status();
  if (status.ok() || absl::IsFailedPrecondition(status)) return status;
  for (const auto& [address, is_new] : AskReleases(members, loop, pool)) {
    if (is_new) return absl::OkStatus();
  }
  return status;
}

absl::Status CheckAllStopped(const std::map<std::string, std::string>& names, rpc::EventLoop& loop,
                             rpc::ChannelPool& pool) {
  std::vector<std::string> addresses;
  addresses.reserve(names.size());
  for (const auto& [address, name] : names) addresses.push_back(address);
  std::vector<std::string> older;
  for (const auto& [address, is_new] : AskReleases(addresses, loop, pool)) {
    if (!is_new) older.push_back(absl::StrCat(names.at(address), " at ", address));
  }
  if (older.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the cluster's version is below ", kOldestClusterVersion.ToString(),
                   ", which a rolling upgrade needs, and an earlier release still runs (",
                   absl::StrJoin(older, ", "), "): ", FullStopRemedy()));
}

}  // namespace flotilla::upgrade
