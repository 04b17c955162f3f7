// The options of a PD member's engines and of its replica.
#ifndef FLOTILLA_PD_CORE_OPTIONS_H_
#define FLOTILLA_PD_CORE_OPTIONS_H_

#include <chrono>

#include "common/engine/rocks_options.h"
#include "common/env/clock.h"
#include "common/raftlog/migrating_log_engine.h"
#include "pd/member/replica.h"
#include "pd/pd_config.h"

namespace flotilla::pd {

// The metadata are so small that their scrub needs neither options nor a rate limit.
inline constexpr env::Duration kScrubInterval = std::chrono::days(1);

engine::RocksKvOptions MetaEngineOptions();
// With these options as they are, the log stays in the format that it has.
raftlog::MigratingLogOptions LogEngineOptions();
ReplicaOptions MakeReplicaOptions(const PdConfig& config);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CORE_OPTIONS_H_
