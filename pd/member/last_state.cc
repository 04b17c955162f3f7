#include "pd/member/last_state.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/multiraft/command_frame.h"
#include "common/raft/conf_change.h"
#include "pd/member/meta_delegate.h"
#include "pd/member/raft_meta_store.h"
#include "pd/meta/member_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_state_machine.h"

namespace flotilla::pd {
namespace {

constexpr uint64_t kMaxBytesAtATime = 4 << 20;

// Each entry is written with its position: a crash leaves whole ones.
class OwnBatch final : public multiraft::ApplyContext {
 public:
  explicit OwnBatch(engine::KvEngine* engine) : engine_(engine), batch_(engine->NewBatch()) {}

  void set_at(raft::EntryId at) { at_ = at; }
  raft::EntryId at() const override { return at_; }
  engine::WriteBatch& batch() override { return *batch_; }
  void WriteOut() override {
    if (batch_->empty()) return;
    CHECK_OK(engine_->Write(*batch_));
    batch_->Clear();
  }

 private:
  engine::KvEngine* const engine_;
  const std::unique_ptr<engine::WriteBatch> batch_;
  raft::EntryId at_;
};

// A command that is refused was refused on all members.
absl::Status ApplyEntry(const raft::Entry& entry, MetaStateMachine& machine, OwnBatch& batch) {
  batch.set_at({entry.term, entry.index});
  if (entry.type == raft::EntryType::kConfChange) {
    ASSIGN_OR_RETURN(const raft::ConfChange change, raft::DecodeConfChange(entry.data.view()));
    (void)machine.ApplyConfChange(batch, change);
  } else {
    multiraft::CommandFrameReader frame(entry.data.view());
    std::string_view command;
    while (frame.Next(command)) (void)machine.Apply(batch, command);
    RETURN_IF_ERROR(frame.status());
  }
  machine.PersistApplied(batch, batch.at());
  batch.WriteOut();
  return absl::OkStatus();
}

}  // namespace

absl::Status WriteFirstState(engine::KvEngine& engine, const meta::v1::Snapshot& state,
                             const std::vector<PeerId>& voters) {
  constexpr auto kFamily = engine::ColumnFamily::kMeta;
  raft::ConfState conf_state;
  conf_state.voters = voters;
  std::sort(conf_state.voters.begin(), conf_state.voters.end());
  const std::unique_ptr<engine::WriteBatch> batch = engine.NewBatch();
  for (const auto& pair : state.pairs()) batch->Put(kFamily, pair.key(), pair.value());
  batch->Put(kFamily, kAppliedKey, EncodeApplied(kFirstPosition, conf_state));
  RETURN_IF_ERROR(engine.Write(*batch));
  return engine.Flush();
}

absl::Status FinishInstallation(engine::KvEngine& engine, const raftlog::GroupState& log) {
  const auto record = log.records.find(std::string(kInstallingRecord));
  if (record == log.records.end()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const raft::Snapshot snapshot, DecodeInstalling(record->second));
  ASSIGN_OR_RETURN(const auto applied, MetaReader(&engine).Applied());
  const bool is_done = applied.has_value() && snapshot.meta.index.value() <= applied->index();
  // The record may be from an installation that finished long ago, and whose state is lost.
  const bool is_old = snapshot.meta.index < log.truncated.index;
  if (is_done || is_old) return absl::OkStatus();
  LOG_INFO("PD member: resuming the installation of the snapshot at index {}", snapshot.meta.index);
  return MetaStateMachine(&engine, snapshot.meta.conf_state).InstallSnapshot(snapshot).status;
}

absl::Status ApplyWholeLog(engine::KvEngine& engine, const raftlog::LogEngine& log_engine) {
  const absl::StatusOr<raftlog::GroupState> log = log_engine.Load(kMetaGroup);
  if (absl::IsNotFound(log.status())) return absl::OkStatus();
  RETURN_IF_ERROR(log.status());
  RETURN_IF_ERROR(FinishInstallation(engine, *log));
  ASSIGN_OR_RETURN(const auto applied, MetaReader(&engine).Applied());
  if (!applied.has_value() || Index(applied->index()) < log->truncated.index) {
    return absl::DataLossError(absl::StrCat("the Raft log begins after index ",
                                            log->truncated.index.value(),
                                            ", and the metadata are older or missing"));
  }
  MetaStateMachine machine(&engine, ConfStateOf(*applied));
  OwnBatch batch(&engine);
  Index next(applied->index() + 1);
  while (next <= log->last.index) {
    ASSIGN_OR_RETURN(const raft::EntryList entries,
                     log_engine.Entries(kMetaGroup, next, log->last.index + 1, kMaxBytesAtATime));
    for (const raft::Entry& entry : entries) RETURN_IF_ERROR(ApplyEntry(entry, machine, batch));
    next = entries.back().index + 1;
  }
  return engine.Flush();
}

}  // namespace flotilla::pd
