// What holds garbage collection back, in sentences for `status`, `gc status` and the console.
#ifndef FLOTILLA_CLIENT_TOOLKIT_GC_NOTES_H_
#define FLOTILLA_CLIENT_TOOLKIT_GC_NOTES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "client/sdk/admin.h"
#include "flotilla/client/txn_types.h"
#include "flotilla/gc.pb.h"

namespace flotilla::toolkit {

struct GcNote {
  // A cause as in GetStatusResponse, or "clock" or "off".
  std::string cause;
  // Starts in lower case and has no final full stop.
  std::string text;
  // False: ordinary work, which only `gc status` shows.
  bool needs_attention = true;
};

// A pure function.
std::vector<GcNote> FindGcNotes(const gc::v1::GetStatusResponse& status);
// Returns the notes for `status` that need attention; none if PD has no garbage collection.
std::vector<std::string> LoadGcNotes(client::Admin& admin);

// Null: none is at the transaction safe point, or older than the retention.
const pdpb::GCBarrierInfo* BlockingBarrier(const gc::v1::GetStatusResponse& status);
// The certificate and address from which it was set; empty: unknown.
std::string BarrierCaller(const gc::v1::GetStatusResponse& status,
                          const pdpb::GCBarrierInfo& barrier);
// "never", "in 2 h".
std::string BarrierExpiryText(const pdpb::GCBarrierInfo& barrier);
// The kind of a lock or a version, such as "put".
std::string WriteKindName(client::WriteKind kind);

// Returns 0 for a timestamp that is later than `now`.
int64_t AgeMillis(uint64_t timestamp, uint64_t now);
// "2026-03-04 09:12:45 UTC, 10 min ago".
std::string GcTimeText(uint64_t timestamp, uint64_t now);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_GC_NOTES_H_
