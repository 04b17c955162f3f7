#include "pd/meta/meta_state_machine.h"

#include <memory>
#include <string>
#include <utility>

#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "pd/meta/key_history.h"
#include "pd/meta/member_commands.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

multiraft::CommandResult Refused(absl::Status status) {
  multiraft::CommandResult result;
  result.status = std::move(status);
  return result;
}

// Sent all the time. They change limits, regions and what stores report of themselves, nothing
// else.
bool IsRoutine(const meta::v1::Command& command) {
  if (command.has_audit()) return false;
  switch (command.body_case()) {
    case meta::v1::Command::kReserveIds:
    case meta::v1::Command::kSaveTsoLimit:
    case meta::v1::Command::kUpdateRegions:
    case meta::v1::Command::kRecordFinding:
    case meta::v1::Command::kRecordActivity:
    case meta::v1::Command::kSaveStorePosition:
      return true;
    default:
      return false;
  }
}

void PutLastChange(engine::WriteBatch& batch, Index index) {
  std::string value;
  PutBigEndian64(value, index.value());
  batch.Put(kMeta, kLastChangeKey, value);
}

}  // namespace

std::string EncodeApplied(raft::EntryId applied, const raft::ConfState& conf_state) {
  meta::v1::AppliedState state;
  state.set_term(applied.term.value());
  state.set_index(applied.index.value());
  SetConfState(conf_state, &state);
  return state.SerializeAsString();
}

MetaStateMachine::MetaStateMachine(engine::KvEngine* engine, raft::ConfState conf_state)
    : engine_(engine), reader_(engine), conf_state_(std::move(conf_state)) {}

multiraft::CommandResult MetaStateMachine::Apply(multiraft::ApplyContext& context,
                                                 std::string_view command) {
  meta::v1::Command parsed;
  if (!parsed.ParseFromArray(command.data(), static_cast<int>(command.size()))) {
    return Refused(absl::InvalidArgumentError("metadata command cannot be parsed"));
  }
  // Commands read the state that they change.
  context.WriteOut();
  const absl::StatusOr<meta::v1::Result> result =
      MetaCommands(&reader_, &context.batch(), parsed.now_ms()).Run(parsed);
  if (!result.ok()) return Refused(result.status());
  if (!IsRoutine(parsed)) PutLastChange(context.batch(), context.at().index);
  multiraft::CommandResult answer;
  answer.payload = result->SerializeAsString();
  if (!result->etcd().events().empty() || result->etcd().compacted() != 0) {
    answer.effect = std::make_unique<KeysChanged>(result->etcd(), /*is_snapshot=*/false);
  }
  return answer;
}

multiraft::CommandResult MetaStateMachine::ApplyConfChange(multiraft::ApplyContext& context,
                                                           const raft::ConfChange& change) {
  context.WriteOut();
  absl::StatusOr<raft::ConfState> changed =
      ChangeMembers(reader_, context.batch(), conf_state_, change);
  if (!changed.ok()) return Refused(changed.status());
  conf_state_ = *std::move(changed);
  PutLastChange(context.batch(), context.at().index);
  return {};
}

void MetaStateMachine::PersistApplied(multiraft::ApplyContext& context, raft::EntryId applied) {
  context.batch().Put(kMeta, kAppliedKey, EncodeApplied(applied, conf_state_));
}

multiraft::CommandResult MetaStateMachine::InstallSnapshot(const raft::Snapshot& snapshot) {
  meta::v1::Snapshot dump;
  const std::string_view data = snapshot.data.view();
  if (!dump.ParseFromArray(data.data(), static_cast<int>(data.size()))) {
    return Refused(absl::DataLossError("metadata snapshot cannot be parsed"));
  }
  // One batch: a crash leaves the old state or the new one.
  const std::unique_ptr<engine::WriteBatch> batch = engine_->NewBatch();
  batch->DeleteRange(kMeta, PrefixRange(kStatePrefix));
  for (const auto& pair : dump.pairs()) batch->Put(kMeta, pair.key(), pair.value());
  conf_state_ = snapshot.meta.conf_state;
  batch->Put(kMeta, kAppliedKey,
             EncodeApplied({snapshot.meta.term, snapshot.meta.index}, conf_state_));
  PutLastChange(*batch, snapshot.meta.index);
  multiraft::CommandResult result = Refused(engine_->Write(*batch));
  if (!result.status.ok()) return result;
  meta::v1::EtcdEvents keys;
  keys.set_revision(MustRead(reader_.Cluster()).etcd_revision());
  result.effect = std::make_unique<KeysChanged>(std::move(keys), /*is_snapshot=*/true,
                                                MustRead(reader_.EtcdChanges(0)));
  return result;
}

absl::StatusOr<raft::Snapshot> MakeMetaSnapshot(const engine::KvEngine& engine) {
  const std::shared_ptr<const engine::Snapshot> view = engine.NewSnapshot();
  const MetaReader reader(&engine, view.get());
  ASSIGN_OR_RETURN(const auto applied, reader.Applied());
  if (!applied.has_value()) return absl::UnavailableError("nothing is applied yet");
  ASSIGN_OR_RETURN(const meta::v1::Snapshot dump, reader.Dump());
  raft::Snapshot snapshot;
  snapshot.meta.index = Index(applied->index());
  snapshot.meta.term = Term(applied->term());
  // Read from the same view as the data: the raft worker may not know the applied index yet.
  snapshot.meta.conf_state = ConfStateOf(*applied);
  snapshot.data = Bytes(dump.SerializeAsString());
  return snapshot;
}

}  // namespace flotilla::pd
