// Usage and quotas as JSON, for the command and for the console.
#ifndef FLOTILLA_CLIENT_TOOLKIT_USAGE_JSON_H_
#define FLOTILLA_CLIENT_TOOLKIT_USAGE_JSON_H_

#include "client/toolkit/json.h"
#include "flotilla/usage.pb.h"

namespace flotilla::toolkit {

// A limit that is not set is null.
Json QuotaToJson(const usage::v1::Quota& quota);
Json UsageToJson(const usage::v1::GetUsageResponse& usage);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_USAGE_JSON_H_
