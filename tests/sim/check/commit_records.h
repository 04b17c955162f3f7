// Passes the commit records that a store writes to the history of transactions. A store applies
// only committed log entries, so they are the truth about which transactions committed, whatever
// their clients were told and garbage collection removes later.
#ifndef FLOTILLA_TESTS_SIM_CHECK_COMMIT_RECORDS_H_
#define FLOTILLA_TESTS_SIM_CHECK_COMMIT_RECORDS_H_

#include "tests/check/snapshot_history.h"
#include "tests/memory/memory_kv_engine.h"

namespace flotilla::sim {

// `history` must outlive the writes to `engine`. REQUIRES: keys are of API V2.
void WatchCommitRecords(engine::MemoryKvEngine& engine, testing::SnapshotHistory* history);

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_CHECK_COMMIT_RECORDS_H_
