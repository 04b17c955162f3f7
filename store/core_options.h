// How a store's configuration sets up its core: limits of groups, queues and writes.
#ifndef FLOTILLA_STORE_CORE_OPTIONS_H_
#define FLOTILLA_STORE_CORE_OPTIONS_H_

#include "common/engine/rocks_options.h"
#include "common/rpc/server.h"
#include "store/config/store_config.h"
#include "store/store_core.h"

namespace flotilla::store {

// Whole filters and indexes of so many times the block cache take about a fifth of it.
inline constexpr uint64_t kCachesBeforePartitions = 8;

// `config`: after FitMemory and FitThreads. The rest of the options is the process's.
StoreCoreOptions CoreOptionsOf(const StoreConfig& config);
// Makes the settings that may change at run time follow `live`.
void BindLiveOptions(LiveOptions& live, StoreCoreOptions& options);
rpc::ServerOptions ServerOptionsOf(const StoreConfig& config, const tls::Guard& guard,
                                   const auth::Directory* users, rpc::InFlight* in_flight,
                                   const rpc::FurtherLoops& loops);
engine::RocksKvOptions DataOptionsOf(const StoreConfig& config);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CORE_OPTIONS_H_
