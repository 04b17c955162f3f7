// The writes of raw keys with history, which feeds need to know of.
//
// A raw write is decided here on the leader, like a commit in one phase: under latches it gets a
// timestamp, reads the old values, and becomes plain writes with records of its changes
// (format/raw_history.h). If these do not fit into an entry, the replicas make them
// (operation/recorded_write.h).
//
// Thread-safe, and never blocks.
#ifndef FLOTILLA_STORE_KV_HISTORY_WRITER_H_
#define FLOTILLA_STORE_KV_HISTORY_WRITER_H_

#include <memory>

#include "store/format/cluster_version.h"
#include "store/region/disk_room.h"
#include "store/scheduler/txn_scheduler.h"

namespace flotilla::store {

class HistoryWriter final : public HistoryWrites {
 public:
  // All must outlive it.
  struct Parts {
    TxnScheduler* scheduler = nullptr;
    uint64_t max_entry_bytes = 0;
    const ClusterVersion* cluster_version = nullptr;
    DiskRoom* room = nullptr;
  };
  HistoryWriter(const KvDependencies& store, const Parts& parts) : store_(store), parts_(parts) {}

  bool Takes(const kvrpcpb::Context& context, const RegionView& view, multiraft::Proposal& proposal,
             Call& call) override;

 private:
  struct Write;

  void Run(const kvrpcpb::Context& context, Call& call, const std::shared_ptr<Write>& write);
  absl::Status Decide(Write& write, txn::Timestamp timestamp, TxnDecision& decision) const;
  absl::Status DecideErasure(const Write& write, txn::Timestamp timestamp,
                             TxnDecision& decision) const;
  absl::Status DecideValues(const Write& write, txn::Timestamp timestamp,
                            TxnDecision& decision) const;
  bool MayRecordAtApply() const { return parts_.cluster_version->Get() >= kNewestClusterVersion; }

  const KvDependencies store_;
  const Parts parts_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_HISTORY_WRITER_H_
