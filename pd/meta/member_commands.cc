#include "pd/meta/member_commands.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/raft/membership.h"
#include "pd/meta/cluster_version.h"
#include "pd/meta/member_plan.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

void Add(const std::vector<PeerId>& peers, google::protobuf::RepeatedField<uint64_t>* out) {
  out->Clear();
  for (const PeerId peer : peers) out->Add(peer.value());
}

std::vector<PeerId> PeersIn(const google::protobuf::RepeatedField<uint64_t>& ids) {
  return {ids.begin(), ids.end()};
}

absl::StatusOr<meta::v1::MemberChange> ContextOf(const raft::ConfChange& change) {
  meta::v1::MemberChange context;
  const std::string_view data = change.context.view();
  if (context.ParseFromArray(data.data(), static_cast<int>(data.size()))) return context;
  return absl::InvalidArgumentError("the context of a change of members cannot be parsed");
}

// Other members that connect to "all addresses of this machine" would reach themselves.
absl::Status CheckAddress(const membership::v1::Member& member) {
  const std::string host = member.address().substr(0, member.address().rfind(':'));
  if (!host.empty() && host != "0.0.0.0" && host != "[::]") return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("others cannot reach member ", member.name(),
                                                 " at ", member.address(),
                                                 ": start it with --advertise"));
}

absl::Status CheckAddition(const MetaReader& reader, const raft::ConfState& conf_state,
                           const membership::v1::Member& added) {
  if (added.id() == 0 || added.name().empty() || added.address().empty()) {
    return absl::InvalidArgumentError("a member needs an id, a name and an address");
  }
  if (PeersOf(conf_state).size() >= kMaxMembers) {
    return absl::OutOfRangeError(absl::StrCat(
        "PD has ", kMaxMembers,
        " members, which is the limit: remove one first (`flotilla pd member remove NAME`)"));
  }
  if (MustRead(reader.RemovedMember(added.id())).has_value()) {
    return absl::FailedPreconditionError(absl::StrCat("member ", added.id(), " was removed"));
  }
  RETURN_IF_ERROR(CheckMemberRelease(added, VersionOf(MustRead(reader.Cluster()))));
  RETURN_IF_ERROR(CheckAddress(added));
  for (const membership::v1::Member& member : MustRead(reader.Members())) {
    RETURN_IF_ERROR(CheckAddress(member));
    if (member.name() == added.name()) {
      return absl::AlreadyExistsError(absl::StrCat(
          "there is a member ", member.name(), " at ", member.address(),
          " already, with another data directory. If that one is lost, remove it first (`flotilla "
          "pd member remove ",
          member.name(), "`)"));
    }
    if (member.address() == added.address()) {
      return absl::AlreadyExistsError(
          absl::StrCat("member ", member.name(), " has the address ", member.address()));
    }
  }
  return absl::OkStatus();
}

}  // namespace

Member FromProto(const membership::v1::Member& member) {
  return {member.name(), member.address(), PeerId(member.id()), member.version()};
}

membership::v1::Member ToProto(const Member& member) {
  membership::v1::Member out;
  out.set_id(member.id.value());
  out.set_name(member.name);
  out.set_address(member.address);
  out.set_version(member.version);
  // A leader of release 0.5.0 proposes most commands only while all members report this level.
  out.set_command_level(1);
  return out;
}

void SetConfState(const raft::ConfState& conf_state, meta::v1::AppliedState* applied) {
  Add(conf_state.voters, applied->mutable_voters());
  Add(conf_state.voters_outgoing, applied->mutable_voters_outgoing());
  Add(conf_state.learners, applied->mutable_learners());
  Add(conf_state.learners_next, applied->mutable_learners_next());
  applied->set_auto_leave(conf_state.auto_leave);
}

raft::ConfState ConfStateOf(const meta::v1::AppliedState& applied) {
  return {.voters = PeersIn(applied.voters()),
          .voters_outgoing = PeersIn(applied.voters_outgoing()),
          .learners = PeersIn(applied.learners()),
          .learners_next = PeersIn(applied.learners_next()),
          .auto_leave = applied.auto_leave()};
}

raft::ConfChange MakeAddition(const Member& member) {
  raft::ConfChange change;
  change.steps.push_back({raft::ConfChangeStep::Type::kAddLearner, member.id});
  meta::v1::MemberChange context;
  *context.mutable_added() = ToProto(member);
  change.context = Bytes(context.SerializeAsString());
  return change;
}

raft::ConfChange OnlyFor(const std::vector<PeerId>& voters, raft::ConfChange change) {
  meta::v1::MemberChange context;
  Add(voters, context.mutable_voters());
  change.context = Bytes(context.SerializeAsString());
  return change;
}

absl::StatusOr<raft::ConfState> ChangeMembers(const MetaReader& reader, engine::WriteBatch& batch,
                                              const raft::ConfState& conf_state,
                                              const raft::ConfChange& change) {
  constexpr auto kFamily = engine::ColumnFamily::kMeta;
  ASSIGN_OR_RETURN(const meta::v1::MemberChange context, ContextOf(change));
  if (context.voters_size() > 0 && PeersIn(context.voters()) != conf_state.voters) {
    return absl::FailedPreconditionError("the members changed after this change was planned");
  }
  ASSIGN_OR_RETURN(raft::MembershipChange changed, raft::ChangeMembership(conf_state, change));
  if (!changed.added.empty()) {
    const membership::v1::Member& added = context.added();
    if (changed.added != std::vector<PeerId>{PeerId(added.id())}) {
      return absl::InvalidArgumentError("one member is added at a time, with name and address");
    }
    RETURN_IF_ERROR(CheckAddition(reader, conf_state, added));
    batch.Put(kFamily, MemberKey(added.id()), added.SerializeAsString());
  }
  for (const PeerId peer : PeersOf(conf_state)) {
    if (raft::IsMember(changed.conf_state, peer)) continue;
    membership::v1::Member removed;
    removed.set_id(peer.value());
    // There may be no record of this member yet.
    if (const auto record = MustRead(reader.Member(peer.value()))) removed = *record;
    batch.Delete(kFamily, MemberKey(peer.value()));
    batch.Put(kFamily, RemovedMemberKey(peer.value()), removed.SerializeAsString());
  }
  return std::move(changed.conf_state);
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::PutMember& command) {
  const auto applied = MustRead(reader_->Applied());
  if (!applied.has_value() ||
      !raft::IsMember(ConfStateOf(*applied), PeerId(command.member().id()))) {
    return absl::NotFoundError(absl::StrCat("PD has no member ", command.member().id()));
  }
  Put(MemberKey(command.member().id()), command.member());
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::RaiseClusterVersion& command) {
  const std::optional<Release> version = Release::Parse(command.version());
  if (!version.has_value()) {
    return absl::InvalidArgumentError(absl::StrCat("\"", command.version(), "\" is not a release"));
  }
  meta::v1::ClusterMeta cluster = Cluster();
  if (*version <= VersionOf(cluster)) return meta::v1::Result();
  if (command.after_full_stop()) {
    // Stores and clients recognize an old store by its recorded release.
    for (metapb::Store& store : MustRead(reader_->Stores())) {
      if (!store.git_hash().empty()) continue;
      store.set_git_hash(replayed::kUnrecorded.ToString());
      Put(StoreKey(store.id()), store);
    }
  } else {
    // Again: a server may have registered since the leader looked.
    RETURN_IF_ERROR(CheckRelease(FindOldest(*reader_, {*version, ""}), *version));
  }
  cluster.set_cluster_version(version->ToString());
  Put(kClusterKey, cluster);
  return meta::v1::Result();
}

}  // namespace flotilla::pd
