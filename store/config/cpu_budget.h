// Derives the numbers of a store's threads from cpu.budget. Together they exceed it: each kind of
// load may use most of the cores when it is alone.
#ifndef FLOTILLA_STORE_CONFIG_CPU_BUDGET_H_
#define FLOTILLA_STORE_CONFIG_CPU_BUDGET_H_

#include "store/config/store_config.h"
#include "store/request/read_pool.h"

namespace flotilla::store {

// Fills in the numbers of threads that are 0. REQUIRES: both budgets are set.
void FitThreads(StoreConfig& config);

// REQUIRES: FitThreads was called.
ReadPoolSize ReadPoolSizeOf(const StoreConfig& config);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONFIG_CPU_BUDGET_H_
