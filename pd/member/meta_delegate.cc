#include "pd/member/meta_delegate.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/raft/membership.h"
#include "pd/meta/cluster_version.h"
#include "pd/meta/member_commands.h"
#include "pd/meta/meta_reader.h"
#include "pd/meta/meta_state_machine.h"

namespace flotilla::pd {
namespace {

constexpr env::Duration kFloorInterval = std::chrono::milliseconds(500);
constexpr env::Duration kFloorRetry = std::chrono::seconds(10);
constexpr env::Duration kOldMemberLogInterval = std::chrono::minutes(1);

Bytes DescribeSelf(const Members& members) {
  membership::v1::Member who = ToProto(members.self());
  who.set_oldest_release(members.FloorOf(members.self().id).ToString());
  return Bytes(who.SerializeAsString());
}

}  // namespace

std::string EncodeInstalling(const raft::Snapshot& snapshot) {
  std::string record;
  PutLengthPrefixed(
      record, EncodeApplied({snapshot.meta.term, snapshot.meta.index}, snapshot.meta.conf_state));
  PutLengthPrefixed(record, snapshot.data.view());
  return record;
}

absl::StatusOr<raft::Snapshot> DecodeInstalling(std::string_view record) {
  std::string_view position;
  std::string_view data;
  meta::v1::AppliedState applied;
  if (!GetLengthPrefixed(record, position) || !GetLengthPrefixed(record, data) ||
      !applied.ParseFromArray(position.data(), static_cast<int>(position.size()))) {
    return absl::DataLossError("the record of a snapshot that is being installed cannot be read");
  }
  raft::Snapshot snapshot;
  snapshot.meta.index = Index(applied.index());
  snapshot.meta.term = Term(applied.term());
  snapshot.meta.conf_state = ConfStateOf(applied);
  snapshot.data = Bytes(data);
  return snapshot;
}

MetaDelegate::MetaDelegate(const Parts& parts, absl::AnyInvocable<void()> on_removed)
    : parts_(parts),
      who_(DescribeSelf(*parts.members)),
      on_removed_(std::move(on_removed)),
      keeper_(parts.members, parts.clock) {}

absl::Status MetaDelegate::CheckProposal(const multiraft::Proposal&) { return absl::OkStatus(); }

absl::Status MetaDelegate::NotLeader(PeerId) const { return NotLeaderStatus(); }

// Also from members that this one does not know yet: after downtime it may get messages from a
// newer leader. Removed members cannot win an election, and Raft prevents them from disturbing the
// group.
bool MetaDelegate::AcceptMessage(const net::Envelope& envelope) {
  const PeerId from = envelope.message.from;
  if (envelope.from_store.value() != from.value() ||
      envelope.message.to != parts_.members->self().id) {
    return false;
  }
  membership::v1::Member who;
  const std::string_view context = envelope.context.view();
  if (who.ParseFromArray(context.data(), static_cast<int>(context.size())) &&
      who.id() == from.value() && !who.address().empty()) {
    parts_.members->Learn(FromProto(who));
    parts_.members->OnFloor(from,
                            Release::Parse(who.oldest_release()).value_or(kOldestClusterVersion));
  }
  const env::Instant now = parts_.clock->Now();
  if (parts_.members->IsCurrent(from)) {
    parts_.members->OnHeard(from, now);
    return true;
  }
  if (now >= next_old_member_log_) {
    next_old_member_log_ = now + kOldMemberLogInterval;
    LOG_WARN(
        "PD member {}: ignored, because its release is too old; start release {} or later there",
        who.name(), parts_.members->FloorOf(parts_.members->self().id).ToString());
  }
  return false;
}

bool MetaDelegate::AddressMessage(net::Envelope& envelope) {
  envelope.to_store = StoreId(envelope.message.to.value());
  envelope.context = who_;
  // An older release would skip entries that it does not know. It answers heartbeats, and so
  // reports its release.
  return parts_.members->IsCurrent(envelope.message.to) ||
         !(std::holds_alternative<raft::AppendRequest>(envelope.message.body) ||
           std::holds_alternative<raft::InstallSnapshot>(envelope.message.body));
}

absl::StatusOr<raft::Snapshot> MetaDelegate::SnapshotFor(PeerId, Index min_index) {
  ASSIGN_OR_RETURN(raft::Snapshot snapshot, MakeMetaSnapshot(*parts_.engine));
  if (snapshot.meta.index < min_index) {
    return absl::UnavailableError(absl::StrCat("applied up to ", snapshot.meta.index.value(),
                                               ", asked for ", min_index.value()));
  }
  LOG_INFO("PD leader: sending a snapshot at index {}, {} bytes", snapshot.meta.index,
           snapshot.data.size());
  return snapshot;
}

// The state is small: it travels in the message.
bool MetaDelegate::SendSnapshot(net::Envelope&) { return false; }

absl::Status MetaDelegate::CheckSnapshot(const raft::Snapshot& snapshot) {
  meta::v1::Snapshot dump;
  const std::string_view data = snapshot.data.view();
  if (dump.ParseFromArray(data.data(), static_cast<int>(data.size()))) return absl::OkStatus();
  return absl::DataLossError("metadata snapshot cannot be parsed");
}

std::vector<std::pair<std::string, std::string>> MetaDelegate::SnapshotRecords(
    const raft::Snapshot& snapshot) {
  installing_ = snapshot.meta.index;
  return {{std::string(kInstallingRecord), EncodeInstalling(snapshot)}};
}

Index MetaDelegate::FlushedApplied() const {
  const auto flushed = MetaReader(parts_.engine).FlushedApplied();
  CHECK_OK(flushed.status());
  return flushed->has_value() ? Index((*flushed)->index()) : Index();
}

void MetaDelegate::OnRoleChange(const raft::SoftState& state, Term term) {
  parts_.leadership->OnLeaderChange(state.leader);
  if (state.role == raft::Role::kLeader && term == ready_term_) return;
  if (state.role == raft::Role::kLeader) parts_.members->OnElected(parts_.clock->Now());
  ready_term_ = Term();
  parts_.leadership->OnStepDown();
}

void MetaDelegate::OnLeaderReady(Term term) {
  ready_term_ = term;
  parts_.leadership->OnLeaderReady(term);
}

// There is no other effect.
void MetaDelegate::OnApplied(std::unique_ptr<multiraft::AppliedEffect> effect) {
  parts_.keys->OnApplied(static_cast<const KeysChanged&>(*effect));
}

void MetaDelegate::OnConfChanged(const raft::ConfState& conf_state) {
  if (!raft::IsMember(conf_state, parts_.members->self().id)) on_removed_();
}

void MetaDelegate::OnTick() {
  keeper_.Tick(*handle_);
  FollowFloor();
  DropInstalledRecord();
}

// The log keeps its records in memory, and copies them whenever it recycles their segment.
void MetaDelegate::DropInstalledRecord() {
  if (installing_ == Index() || FlushedApplied() < installing_) return;
  installing_ = Index();
  handle_->PutRecords({{std::string(kInstallingRecord), ""}}, nullptr);
}

void MetaDelegate::FollowFloor() {
  const env::Instant now = parts_.clock->Now();
  if (now < next_look_) return;
  next_look_ = now + kFloorInterval;
  Members& members = *parts_.members;
  const PeerId self = members.self().id;
  const Release version = VersionOf(MustRead(MetaReader(parts_.engine).Cluster()));
  const Release wanted = std::max(version, members.WantedFloor());
  if (wanted <= members.FloorOf(self)) return;
  if (const absl::Status written = parts_.refuse_older(wanted); !written.ok()) {
    LOG_WARN("PD member: could not record that older releases may not be started, retrying: {}",
             written.ToString());
    next_look_ = now + kFloorRetry;
    return;
  }
  members.OnFloor(self, wanted);
  who_ = DescribeSelf(members);
}

void MetaDelegate::OnStop() {
  parts_.leadership->OnLeaderChange(PeerId());
  parts_.leadership->OnStepDown();
}

}  // namespace flotilla::pd
