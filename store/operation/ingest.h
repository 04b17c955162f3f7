// Puts that travel as the data engine's tables. They have the effect of a kWrite, but only the
// leader sorts and compresses them, and no replica flushes or compacts them. Lifecycle:
//
//   1. The leader builds the tables (request/table_maker.h).
//   2. Install worker: each replica takes them in, which is durable at once. A crash may therefore
//      leave them without the entries before them, and a command that reads would find later data
//      when it is replayed. So the engine is flushed first, unless all those entries are of this
//      kind too (peer/region_state_machine.cc).
//   3. Apply: the rows are counted.
#ifndef FLOTILLA_STORE_OPERATION_INGEST_H_
#define FLOTILLA_STORE_OPERATION_INGEST_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "store/region/region_index.h"

namespace flotilla::store {

struct IngestCommand {
  // Of all tables, before compression.
  uint64_t keys = 0;
  uint64_t bytes = 0;
  // The raw values that expire, and when the first one does.
  uint64_t expiring = 0;
  uint64_t first_expiry_ms = 0;
  // In the order of their column families.
  std::vector<engine::Table> tables;
};

std::string EncodeIngest(uint64_t version, const IngestCommand& command);
// The tables point into `body`.
absl::StatusOr<IngestCommand> DecodeIngest(std::string_view body);

// Takes in the tables of the entry at `index`.
absl::Status IngestTables(engine::KvEngine& engine, const IngestCommand& command, uint64_t index,
                          PublishedPeer& peer);
void CountIngested(const IngestCommand& command, PublishedPeer& peer);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_INGEST_H_
