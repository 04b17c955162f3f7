// Derives the sizes of a store's Raft log from its configuration. REQUIRES: FitMemory.
#ifndef FLOTILLA_STORE_CONFIG_LOG_BUDGET_H_
#define FLOTILLA_STORE_CONFIG_LOG_BUDGET_H_

#include <string>

#include "common/multiraft/host.h"
#include "common/raftlog/segment_log_engine.h"
#include "store/config/store_config.h"

namespace flotilla::store {

raftlog::SegmentLogOptions LogOptionsOf(const StoreConfig& config);
void FitLogLimits(const StoreConfig& config, multiraft::HostConfig& host);
// Says so if other options start flushes long before storage.memtable is full; else empty.
std::string DescribeUnusedMemtable(const StoreConfig& config);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONFIG_LOG_BUDGET_H_
