// The options of a PD member's engines, replica and server.
#ifndef FLOTILLA_PD_CORE_OPTIONS_H_
#define FLOTILLA_PD_CORE_OPTIONS_H_

#include <chrono>

#include "common/engine/rocks_options.h"
#include "common/env/clock.h"
#include "common/rpc/server.h"
#include "pd/member/replica.h"
#include "pd/pd_config.h"

namespace flotilla::pd {

// The metadata are so small that their scrub needs neither options nor a rate limit.
inline constexpr env::Duration kScrubInterval = std::chrono::days(1);

// All metadata go into one message to a member that was away for long: about 90 bytes a region and
// its keys. With more than that it could never catch up.
inline constexpr size_t kMaxMetadataBytes = 512 * kMiB;

engine::RocksKvOptions MetaEngineOptions();
// With these options as they are, the log stays in the format that it has.
ReplicaOptions MakeReplicaOptions(const PdConfig& config);
rpc::ServerOptions ServerOptionsOf(const PdConfig& config, const tls::Guard& guard,
                                   const rpc::FurtherLoops& loops);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CORE_OPTIONS_H_
