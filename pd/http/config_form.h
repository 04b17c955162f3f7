// PD's configuration in the form that tools of the reference PD read and change: our options under
// its names and, for what we do not have, the values of its default configuration.
#ifndef FLOTILLA_PD_HTTP_CONFIG_FORM_H_
#define FLOTILLA_PD_HTTP_CONFIG_FORM_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/json_writer.h"
#include "flotilla/steering.pb.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"

namespace flotilla::pd {

// Each writes one JSON object.
void WriteConfig(const PageCall& call, const ScheduleConfig& schedule, JsonWriter& json);
void WriteScheduleConfig(const PageCall& call, ScheduleConfig schedule, JsonWriter& json);
void WriteReplicationConfig(const ReplicaConfig& replica, JsonWriter& json);

// Parts without options of ours, as JSON.
extern const std::string_view kPdServerConfig;
extern const std::string_view kReplicationModeConfig;

// {"add-peer":15,"remove-peer":15}
void WriteStoreLimit(const OperatorLimits& limits, StoreId store, JsonWriter& json);

// ?ttlSecond=: for how long options are set. None: permanently.
absl::StatusOr<std::optional<uint64_t>> TtlOf(const PageCall& call);

// Options to set, by the reference PD's names or ours, with or without the section before them.
// NotFound: there is no such option. InvalidArgument: it exists there, but has one value here;
// `ttl_seconds` makes no error of that. Backups set such options, and set them back.
absl::StatusOr<steering::v1::SetOptionsRequest> ToOptions(const PageCall& call,
                                                          const JsonBody& body,
                                                          std::optional<uint64_t> ttl_seconds);

// `store`: 0 for all. `type`: add-peer, remove-peer or both (empty).
absl::Status SetStoreLimit(const PageCall& call, uint64_t store, double rate,
                           std::string_view type);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_HTTP_CONFIG_FORM_H_
