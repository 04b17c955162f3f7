#include "pd/api/membership_api.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/raft/membership.h"
#include "pd/api/audit.h"
#include "pd/meta/member_commands.h"

namespace flotilla::pd {
namespace {

// The version that clients see; they gate features of the public protocol by it.
constexpr char kBinaryVersion[] = "8.5.0";

}  // namespace

// Clients parse the addresses as URLs.
std::string MemberApi::Url(const Member& member) const {
  return absl::StrCat(scheme_, "://", member.address);
}

pdpb::Member MemberApi::Describe(const Member& member) const {
  pdpb::Member described;
  described.set_name(member.name);
  described.set_member_id(member.id.value());
  described.add_peer_urls(Url(member));
  described.add_client_urls(Url(member));
  described.set_binary_version(kBinaryVersion);
  return described;
}

absl::StatusOr<uint64_t> MemberApi::ClusterIdOrError() const {
  ASSIGN_OR_RETURN(const meta::v1::ClusterMeta cluster, store_->reader().Cluster());
  if (cluster.cluster_id() == 0) {
    return absl::UnavailableError("the cluster has no id yet: no leader was elected");
  }
  return cluster.cluster_id();
}

void MemberApi::GetMembers(const pdpb::GetMembersRequest&, pdpb::GetMembersResponse* response,
                           rpc::Done done) {
  const absl::StatusOr<uint64_t> cluster_id = ClusterIdOrError();
  if (!cluster_id.ok()) return std::move(done)(cluster_id.status());
  response->mutable_header()->set_cluster_id(*cluster_id);
  for (const Member& member : members_->Voters()) *response->add_members() = Describe(member);
  if (const auto leader = members_->Find(leadership_->leader()); leader.has_value()) {
    *response->mutable_leader() = Describe(*leader);
    *response->mutable_etcd_leader() = Describe(*leader);
  }
  std::move(done)(absl::OkStatus());
}

void MemberApi::GetClusterInfo(const pdpb::GetClusterInfoRequest&,
                               pdpb::GetClusterInfoResponse* response, rpc::Done done) {
  const absl::StatusOr<uint64_t> cluster_id = ClusterIdOrError();
  if (!cluster_id.ok()) return std::move(done)(cluster_id.status());
  response->mutable_header()->set_cluster_id(*cluster_id);
  response->add_servicemodes(pdpb::PD_SVC_MODE);
  for (const Member& member : members_->Voters()) response->add_tso_urls(Url(member));
  std::move(done)(absl::OkStatus());
}

void MemberApi::MemberList(const etcdserverpb::MemberListRequest&,
                           etcdserverpb::MemberListResponse* response, rpc::Done done) {
  const absl::StatusOr<uint64_t> cluster_id = ClusterIdOrError();
  if (!cluster_id.ok()) return std::move(done)(cluster_id.status());
  response->mutable_header()->set_cluster_id(*cluster_id);
  response->mutable_header()->set_member_id(members_->self().id.value());
  for (const Member& member : members_->Voters()) {
    etcdserverpb::Member* described = response->add_members();
    described->set_id(member.id.value());
    described->set_name(member.name);
    described->add_peerurls(Url(member));
    described->add_clienturls(Url(member));
  }
  std::move(done)(absl::OkStatus());
}

using membership::v1::JoinResponse;

absl::Status MembershipApi::DescribeCluster(const membership::v1::JoinRequest& request,
                                            JoinResponse* response) const {
  ASSIGN_OR_RETURN(const meta::v1::ClusterMeta cluster, store_->reader().Cluster());
  if (cluster.cluster_id() == 0) {
    return absl::UnavailableError("the cluster has no id yet: no leader was elected");
  }
  if (request.cluster_id() != 0 && request.cluster_id() != cluster.cluster_id()) {
    return absl::InvalidArgumentError(absl::StrCat("member ", request.member().name(),
                                                   " belongs to cluster ", request.cluster_id(),
                                                   ", this PD to cluster ", cluster.cluster_id()));
  }
  response->set_cluster_id(cluster.cluster_id());
  response->set_recovered_at_ms(cluster.recovered_at_ms());
  for (const Member& member : members_->All()) *response->add_members() = ToProto(member);
  return absl::OkStatus();
}

void MembershipApi::Join(const membership::v1::JoinRequest& request, JoinResponse* response,
                         rpc::Done done) {
  const absl::Status described = DescribeCluster(request, response);
  if (!described.ok()) return std::move(done)(described);
  const Member member = FromProto(request.member());
  const auto removed = store_->reader().RemovedMember(member.id.value());
  if (!removed.ok()) return std::move(done)(removed.status());
  // A removal is irreversible, so any member may report it.
  if (removed->has_value()) {
    response->set_standing(JoinResponse::REMOVED);
    return std::move(done)(absl::OkStatus());
  }
  const std::shared_ptr<LeaderState> state = leadership_->Current();
  if (state == nullptr) return std::move(done)(absl::OkStatus());
  const bool is_member = raft::IsMember(members_->conf_state(), member.id);
  if (is_member || !request.is_new()) {
    // A recovered PD may not know the ids of all members that there were.
    const bool was_recovered = response->recovered_at_ms() != 0;
    response->set_standing(is_member       ? JoinResponse::MEMBER
                           : was_recovered ? JoinResponse::REMOVED
                                           : JoinResponse::STRANGER);
    return std::move(done)(absl::OkStatus());
  }
  for (const Member& old : members_->All()) {
    if (request.replaces() && old.name == member.name && old.address == member.address &&
        old.id != member.id && raft::IsMember(members_->conf_state(), old.id)) {
      return RemoveReplaced(state, old, std::move(done));
    }
  }
  membership_->Add(
      state->term, member, [member, response, done = std::move(done)](absl::Status status) mutable {
        if (status.ok()) {
          LOG_INFO("PD member {}: joined at {} with id {}", member.name, member.address, member.id);
          response->set_standing(JoinResponse::MEMBER);
        }
        // It will retry, perhaps with other members: it needs their addresses.
        if (absl::IsUnavailable(status)) status = absl::OkStatus();
        std::move(done)(std::move(status));
      });
}

// The new member asks again whatever happens here, so a refusal only means that it has to wait.
void MembershipApi::RemoveReplaced(const std::shared_ptr<LeaderState>& state, const Member& old,
                                   rpc::Done done) {
  if (old.id == members_->self().id || members_->IsAnswering(old.id, clock_->Now())) {
    return std::move(done)(
        absl::UnavailableError(absl::StrCat(NameOf(old.id.value()), " still answers")));
  }
  audit::v1::Entry entry =
      AuditNote({}, "replace", NameOf(old.id.value())).Add("member", "yes", "no").Take();
  membership_->Remove(
      state->term, old.id,
      [this, state, entry = std::move(entry), done = std::move(done)](absl::Status status) mutable {
        if (status.ok()) RecordAudit(store_, *state, std::move(entry));
        std::move(done)(status.ok() ? status : absl::UnavailableError(status.message()));
      });
}

void MembershipApi::GetMembers(const membership::v1::GetMembersRequest& request,
                               membership::v1::GetMembersResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  response->set_cluster_version(state->version.load().ToString());
  membership_->Look(
      [response, done = std::move(done)](absl::StatusOr<Membership::Details> details) mutable {
        if (details.ok()) {
          response->mutable_members()->Assign(details->begin(), details->end());
        }
        std::move(done)(details.status());
      });
}

std::string MembershipApi::NameOf(uint64_t member_id) const {
  const std::optional<Member> member = members_->Find(PeerId(member_id));
  if (!member.has_value()) return absl::StrCat("PD member ", member_id);
  return absl::StrCat("PD member ", member->name, " at ", member->address);
}

void MembershipApi::RemoveMember(const membership::v1::RemoveMemberRequest& request,
                                 membership::v1::RemoveMemberResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto removed = store_->reader().RemovedMember(request.member_id());
  if (!removed.ok()) return std::move(done)(removed.status());
  // The answer to the first request was lost.
  if (removed->has_value()) return std::move(done)(absl::OkStatus());
  audit::v1::Entry entry = AuditNote(request.header(), "remove", NameOf(request.member_id()))
                               .Add("member", "yes", "no")
                               .Take();
  membership_->Remove(state->term, PeerId(request.member_id()),
                      [this, state, entry = std::move(entry), response,
                       done = std::move(done)](absl::Status status) mutable {
                        if (status.ok()) RecordAudit(store_, *state, std::move(entry));
                        FinishWithError(status, response->mutable_header(), std::move(done));
                      });
}

void MembershipApi::TransferLeader(const membership::v1::TransferLeaderRequest& request,
                                   membership::v1::TransferLeaderResponse* response,
                                   rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  if (state->clocks != nullptr && state->clocks->Dissents({.id = request.member_id()})) {
    const absl::Status refused = absl::FailedPreconditionError(absl::StrCat(
        NameOf(request.member_id()), " cannot lead until its clock agrees with most others"));
    return FinishWithError(refused, response->mutable_header(), std::move(done));
  }
  // While this one still leads. The request is repeated until another one does.
  const bool is_likely = members_->IsAnswering(PeerId(request.member_id()), clock_->Now());
  if (is_likely) state->tso->ExpectHandOver();
  if (is_likely && audited_transfer_.exchange(state->term.value()) != state->term.value()) {
    RecordAudit(store_, *state,
                AuditNote(request.header(), "transfer leadership of", "PD")
                    .Add("leader", NameOf(members_->self().id.value()), NameOf(request.member_id()))
                    .Take());
  }
  membership_->TransferLeader(
      PeerId(request.member_id()), [response, done = std::move(done)](absl::Status status) mutable {
        FinishWithError(status, response->mutable_header(), std::move(done));
      });
}

}  // namespace flotilla::pd
