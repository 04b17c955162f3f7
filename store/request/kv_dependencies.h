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
#include "store/request/call.h"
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
  // True: it has taken a write with history. `context` and `call` live until its callback.
  virtual bool Takes(const kvrpcpb::Context& context, const RegionView& view,
                     multiraft::Proposal& proposal, Call& call) = 0;
};

// What handlers need of the store. All must outlive them.
struct KvDependencies {
  StoreId store_id;
  ClusterId cluster_id;
  const KeyCodec* codec = nullptr;
  engine::KvEngine* engine = nullptr;
  const env::Clock* clock = nullptr;
  LocalReader* reader = nullptr;
  WriteQueue* writes = nullptr;
  // The first has the long reads, and the second the short ones whose keys are not in memory.
  ReadExecutor* executor = nullptr;
  ReadExecutor* key_executor = nullptr;
  rpc::InFlight* in_flight = nullptr;
  RegionSplitter* splitter = nullptr;
  // The slow score, from 1 (healthy) to 100. Thread-safe.
  std::function<double()> slow_score;
  // Null: the CPU time of scans is not measured.
  env::ThreadCpuClock thread_cpu = nullptr;
  const TableMaker* tables = nullptr;
  // Only raw writes need it. It is built on the parts for transactions, so those get null.
  HistoryWrites* history = nullptr;
  // It erases engine ranges in the whole cluster (resolve/range_destroyer.h).
  std::function<void(const kvrpcpb::Context&, std::vector<KeyRange>, rpc::Done)> destroy = nullptr;

  ReadExecutor* ExecutorForKeys(bool is_heavy) const { return is_heavy ? executor : key_executor; }
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_KV_DEPENDENCIES_H_
