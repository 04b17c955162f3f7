// Turns a large write into an ingestion (operation/ingest.h), if it only puts keys into a range
// that has none. Tables among other keys would have to be compacted soon, and save nothing.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REQUEST_TABLE_MAKER_H_
#define FLOTILLA_STORE_REQUEST_TABLE_MAKER_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "common/metrics/registry.h"
#include "store/format/key_codec.h"
#include "store/request/read_executor.h"

namespace flotilla::store {

class TableMaker {
 public:
  // Smaller tables would be too many.
  static constexpr uint64_t kMinBytes = 1 << 20;

  // All must outlive it.
  struct Parts {
    const engine::KvEngine* engine = nullptr;
    const KeyCodec* codec = nullptr;
    ReadExecutor* executor = nullptr;
    metrics::Registry* metrics = nullptr;
    uint64_t max_entry_bytes = 0;
  };
  // With `min_bytes` 0 it takes all puts, also of other requests and among other keys. Tests use
  // that to mix ingestions with everything else.
  TableMaker(const Parts& parts, uint64_t min_bytes);

  bool Wants(std::string_view command, bool is_bulk) const;
  // Returns an ingestion, which needs an entry of its own, or `command` itself. It computes for
  // milliseconds and reads the disk. REQUIRES: Wants(command).
  std::string ConvertNow(std::string command) const;
  // The same on the executor, whose error `done` may get instead.
  void Convert(std::string command, env::Instant deadline,
               absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) const;

 private:
  // An error: the write is to stay as it is.
  absl::StatusOr<std::string> IngestionFor(std::string_view write) const;
  absl::Status CheckEmpty(engine::ColumnFamily cf, engine::SortedRows rows) const;

  const Parts parts_;
  const uint64_t min_bytes_;
  metrics::Counter& as_tables_;
  metrics::Counter& as_writes_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_TABLE_MAKER_H_
