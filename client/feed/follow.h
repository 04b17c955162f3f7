// Reading a feed on the caller's thread, and the positions of named feeds. All calls block.
#ifndef FLOTILLA_CLIENT_FEED_FOLLOW_H_
#define FLOTILLA_CLIENT_FEED_FOLLOW_H_

#include <chrono>
#include <functional>
#include <string>

#include "client/feed/feed.h"
#include "client/sdk/gc_admin.h"

namespace flotilla::feed {

// For so long a feed's changes are kept after it has last saved its position.
inline constexpr std::chrono::seconds kPositionTtl = std::chrono::hours(24);

// NotFound: there is no such feed, or it has expired.
absl::StatusOr<Timestamp> LoadPosition(client::GcAdmin& gc, const std::string& name);
// Creates the feed if there is none. It fails if GC has passed the position.
absl::Status SavePosition(client::GcAdmin& gc, const std::string& name, Timestamp position);

// A position after all commits so far, and before all that begin later.
absl::StatusOr<Timestamp> PresentPosition(pdclient::PdClient& pd);

// InvalidArgument: a new feed cannot have this name.
absl::Status CheckName(const std::string& name);
// Returns its position: `after`, or the present if that is 0.
absl::StatusOr<Timestamp> CreateNamed(pdclient::PdClient& pd, const std::string& name,
                                      Timestamp after);
absl::Status DeleteNamed(client::GcAdmin& gc, const std::string& name);

// Passes batches to `on_batch`, and an empty one at least five times a second, until that returns
// false. With a `name` it begins at that feed's position, and saves the position after the batches
// for which `on_batch` has returned true: about once a second, and at the end. It may lower a
// batch's resolved timestamp to what it has used.
absl::Status Follow(const client::RangeSource& source, Options options, const std::string& name,
                    const std::function<bool(Batch&)>& on_batch);

}  // namespace flotilla::feed

#endif  // FLOTILLA_CLIENT_FEED_FOLLOW_H_
