// A store's log engine whose writes are told to the history of all logs. What would stop the store
// stops its process, as in production: damage that it reads, and for a store of release 0.1.0 a
// command that it does not know.
#ifndef FLOTILLA_TESTS_SIM_NODE_WATCHED_LOG_ENGINE_H_
#define FLOTILLA_TESTS_SIM_NODE_WATCHED_LOG_ENGINE_H_

#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/fail_stop.h"
#include "common/multiraft/command_frame.h"
#include "common/raftlog/log_engine.h"
#include "store/format/command.h"
#include "tests/sim/check/raft_log_history.h"

namespace flotilla::sim {

// The last kind that it knows.
inline constexpr auto kLastKindOfFirstRelease = store::CommandKind::kMerge;

inline bool IsKnownToFirstRelease(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal) return true;
  multiraft::CommandFrameReader frame(entry.data.view());
  std::string_view command;
  while (frame.Next(command)) {
    const auto header = store::TakeCommandHeader(command);
    if (!header.ok() || header->kind > kLastKindOfFirstRelease) return false;
  }
  return true;
}

inline bool IsKnownToFirstRelease(const raftlog::LogBatch& batch) {
  for (const raftlog::LogChange& change : batch.changes) {
    for (const raft::Entry& entry : change.entries) {
      if (!IsKnownToFirstRelease(entry)) return false;
    }
  }
  return true;
}

class WatchedLogEngine final : public raftlog::LogEngine {
 public:
  // All must outlive this.
  WatchedLogEngine(StoreId store, raftlog::LogEngine* log, RaftLogHistory* history,
                   env::FailStop* fail_stop, bool is_first_release)
      : store_(store),
        log_(log),
        history_(history),
        fail_stop_(fail_stop),
        is_first_release_(is_first_release) {}

  absl::Status Write(const raftlog::LogBatch& batch) override {
    absl::Status status = log_->Write(batch);
    if (status.ok()) history_->OnWritten(store_, batch, *log_);
    if (is_first_release_ && !IsKnownToFirstRelease(batch)) {
      fail_stop_->OnDiskFailure(absl::InternalError("a command that release 0.1.0 does not know"));
    }
    return status;
  }
  absl::StatusOr<std::map<RegionId, raftlog::GroupState>> LoadAll() const override {
    return Checked(log_->LoadAll());
  }
  absl::StatusOr<raftlog::GroupState> Load(RegionId region_id) const override {
    return Checked(log_->Load(region_id));
  }
  absl::StatusOr<std::vector<raft::Entry>> Entries(RegionId region_id, Index low, Index high,
                                                   uint64_t max_bytes) const override {
    return Checked(log_->Entries(region_id, low, high, max_bytes));
  }
  absl::StatusOr<Term> TermAt(RegionId region_id, Index index) const override {
    return Checked(log_->TermAt(region_id, index));
  }
  absl::StatusOr<bool> HasConfChange(RegionId region_id, Index low, Index high) const override {
    return Checked(log_->HasConfChange(region_id, low, high));
  }
  void ExpectTruncationsOf(uint64_t bytes) override { log_->ExpectTruncationsOf(bytes); }
  void SetFlushPreparation(raftlog::FlushPreparation preparation) override {
    log_->SetFlushPreparation(std::move(preparation));
  }
  uint64_t ApproximateBytes() const override { return log_->ApproximateBytes(); }
  bool IsReclaiming() const override { return log_->IsReclaiming(); }
  uint64_t DurablePosition() const override { return log_->DurablePosition(); }

 private:
  template <typename T>
  absl::StatusOr<T> Checked(absl::StatusOr<T> result) const {
    if (absl::IsDataLoss(result.status())) fail_stop_->OnDiskFailure(result.status());
    return result;
  }

  const StoreId store_;
  raftlog::LogEngine* const log_;
  RaftLogHistory* const history_;
  env::FailStop* const fail_stop_;
  const bool is_first_release_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_NODE_WATCHED_LOG_ENGINE_H_
