#include "tests/sim/check/commit_records.h"

#include <string>
#include <string_view>

#include "common/base/check.h"
#include "store/txn/records.h"

namespace flotilla::sim {

void WatchCommitRecords(engine::MemoryKvEngine& engine, testing::SnapshotHistory* history) {
  // Every record is the newest of its key first.
  engine.SetPutListener(
      [history](engine::ColumnFamily cf, std::string_view engine_key, std::string_view bytes) {
        constexpr size_t kKeyspacePrefixBytes = 4;
        // The other keyspaces have models of their own.
        if (cf != engine::ColumnFamily::kWrite ||
            !engine_key.starts_with(std::string_view("x\0\0\0", 4))) {
          return;
        }
        const auto record = store::txn::ParseRecord(engine_key, bytes);
        CHECK_OK(record.status());
        std::string key;
        CHECK_OK(store::txn::DecodeEngineKey(engine_key, key));
        key.erase(0, kKeyspacePrefixBytes);
        history->OnRecord(key, static_cast<testing::SnapshotHistory::Kind>(record->kind),
                          record->start_ts, record->commit_ts);
      });
}

}  // namespace flotilla::sim
