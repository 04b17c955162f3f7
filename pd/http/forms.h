// The forms in which PD's HTTP API shows things: names, units and spellings are those that tools of
// the public protocol read (pd-ctl, PD's HTTP client).
#ifndef FLOTILLA_PD_HTTP_FORMS_H_
#define FLOTILLA_PD_HTTP_FORMS_H_

#include <string>
#include <vector>

#include "common/base/json_writer.h"
#include "common/env/clock.h"
#include "pd/schedule/operator_controller.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// The version of the public protocol, by which clients gate features.
inline constexpr char kProtocolVersion[] = "8.5.0";

// Hexadecimal: region boundaries in upper case, those of rules in lower case.
std::string HexKey(const std::string& key);
std::string LowerHexKey(const std::string& key);
// RFC 3339, in UTC.
std::string TimeText(int64_t wall_ms);
// "1h0m0s", which Go reads.
std::string DurationText(int64_t seconds);

// What StateName may return for a store that is not a tombstone.
inline constexpr const char* kStoreStates[] = {"Up", "Disconnected", "Down", "Offline", "Lost"};
const char* StateName(const StoreInfo& store, env::Instant now);

void WriteRegion(const RegionInfo& region, JsonWriter& json);
void WriteRegions(const std::vector<RegionPtr>& regions, JsonWriter& json);
void WriteStore(const ScheduleView& view, const StoreInfo& store, JsonWriter& json);
// In a line, as operators are listed.
std::string OperatorText(const OperatorRecord& record);
// With its steps.
void WriteOperator(const OperatorRecord& record, JsonWriter& json);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_HTTP_FORMS_H_
