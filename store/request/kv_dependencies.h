// What the handlers of requests get from the store: its parts and its limits.
#ifndef FLOTILLA_STORE_REQUEST_KV_DEPENDENCIES_H_
#define FLOTILLA_STORE_REQUEST_KV_DEPENDENCIES_H_

#include <cstdint>
#include <functional>
#include <vector>

#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/multiraft/proposal.h"
#include "common/rpc/done.h"
#include "store/admission/write_queue.h"
#include "store/format/key_codec.h"
#include "store/request/local_reader.h"
#include "store/request/read_executor.h"
#include "store/request/table_maker.h"
#include "store/split/region_splitter.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {

struct KvLimits {
  // Largest command, framing included.
  uint64_t max_entry_bytes = 8 << 20;
  // Keys and values in the answer to one request. What a region holds should fit in: clients of the
  // public protocol cannot ask for less.
  uint64_t max_scan_bytes = 256 << 20;
  // Scans and batches up to so many pairs are served on the thread of the request.
  uint32_t max_inline_pairs = 64;
};

// The writes that feeds need to know of (history_writer.h). Thread-safe.
class HistoryWrites {
 public:
  virtual ~HistoryWrites() = default;
  // True: it has taken a write with history. `context` and `ticket` live until its callback.
  virtual bool Takes(const kvrpcpb::Context& context, const RegionView& view,
                     multiraft::Proposal& proposal, Ticket* ticket) = 0;
};

// What handlers need of the store. All must outlive them.
struct KvDependencies {
  StoreId store_id;
  ClusterId cluster_id;
  const KeyCodec* codec = nullptr;
  engine::KvEngine* engine = nullptr;
  const env::Clock* clock = nullptr;
  LocalReader* reader = nullptr;
  multiraft::Replicator* replicator = nullptr;
  // Null: writes are not limited.
  WriteQueue* writes = nullptr;
  ReadExecutor* executor = nullptr;
  // For short reads of keys that are not in memory. Null: `executor`, which has the long reads.
  ReadExecutor* key_executor = nullptr;
  rpc::InFlight* in_flight = nullptr;  // Null: answers need no room.
  RegionSplitter* splitter = nullptr;
  // The slow score, from 1 (healthy) to 100. Thread-safe.
  std::function<double()> slow_score;
  // Null: the CPU time of scans is not measured.
  env::ThreadCpuClock thread_cpu = nullptr;
  const TableMaker* tables = nullptr;  // Null: all writes go through the memtables.
  // Null: no keys have feeds.
  HistoryWrites* history = nullptr;
  // It erases engine ranges in the whole cluster (resolve/range_destroyer.h).
  std::function<void(const kvrpcpb::Context&, std::vector<KeyRange>, rpc::Done)> destroy = nullptr;

  // See WriteQueue::Propose.
  void Propose(RegionId region_id, multiraft::Proposal&& proposal, Ticket* ticket,
               bool is_urgent = false) const {
    if (writes == nullptr) return replicator->Propose(region_id, std::move(proposal));
    writes->Propose(region_id, std::move(proposal), ticket, is_urgent);
  }
  ReadExecutor* ExecutorForKeys(bool is_heavy) const {
    return is_heavy || key_executor == nullptr ? executor : key_executor;
  }
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_KV_DEPENDENCIES_H_
