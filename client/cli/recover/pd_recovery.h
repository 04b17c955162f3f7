// The arguments of `flotilla pd recover` that stand in for lost metadata of PD.
#ifndef FLOTILLA_CLIENT_CLI_RECOVER_PD_RECOVERY_H_
#define FLOTILLA_CLIENT_CLI_RECOVER_PD_RECOVERY_H_

#include <string>

#include "absl/status/statusor.h"
#include "client/sdk/partitioning.h"

namespace flotilla::cli {

// "ID=NAME" or "ID=NAME,partitioning=hash,arcs=64": a keyspace that PD does not remember.
// InvalidArgument says what is wrong.
absl::StatusOr<keyspacepb::KeyspaceMeta> ParseKeyspace(const std::string& text);
// "now", a time of RFC 3339, or a timestamp as applications have it; in milliseconds.
absl::StatusOr<int64_t> ParseTimestampFloor(const std::string& text, int64_t now_ms);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_RECOVER_PD_RECOVERY_H_
