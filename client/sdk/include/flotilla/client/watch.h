// Change feeds: every change of a range of keys, in order (docs/using/feeds.md).
//
//   flotilla::client::WatchOptions options;
//   options.range = flotilla::client::PrefixRange("order/");
//   absl::Status status = Watch(*client, options, [](const Changes& changes) {
//     for (const Change& change : changes.events) ...
//     return true;
//   });
//
// Watch blocks, and calls back on the caller's thread. It must not be called from a callback of the
// client, and the client must outlive it. It waits out any outage. OK: the callback has returned
// false. IsSnapshotTooOld: garbage collection has removed changes that the feed had not read, or
// a recovery or a failover may have lost some that it had. Begin again with the contents.
// change_stream.h has the same for coroutines.
#ifndef FLOTILLA_CLIENT_WATCH_H_
#define FLOTILLA_CLIENT_WATCH_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "flotilla/client/internal/watch_boundary.h"
#include "flotilla/client/prefix_range.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::client {

struct Change {
  enum class Kind : int32_t {
    kPut,
    kDelete,
    // All keys from `key` up to `end_key` are deleted.
    kDeleteRange,
    // A deletion at `until` may have erased changes of those keys before the feed has read them.
    // A kDeleteRange follows, so a copy of the keys still ends up right.
    kGap,
    // The key had this value when the feed began.
    kCurrent,
  };

  Kind kind = Kind::kPut;
  std::string key;
  // Empty: the end of the keys.
  std::string end_key;
  std::string value;
  // With with_old_values, if the key existed.
  std::optional<std::string> old_value;
  // That of the commit. The kCurrent of a raw key has none.
  Timestamp timestamp = 0;
  Timestamp until = 0;
  // Of a raw key, since the Unix epoch; zero: never. Expiring is no change.
  std::chrono::milliseconds expires_at{0};
};

struct Changes {
  std::vector<Change> events;
  // All changes up to it have been passed, so it is the `after` at which to resume. Zero until the
  // contents are complete.
  Timestamp resolved = 0;
  // Why the feed is held up. Empty: it is not.
  std::string delay;
};

enum class ChangeOrder {
  kByCommit,
  // In order only for each key. No region waits for another, and a backlog is read only once.
  kByKey,
};

struct WatchOptions {
  Range range;
  // The changes above this timestamp. Zero: from now on.
  Timestamp after = 0;
  // Instead of `after`: a feed of `flotilla feed create`. Its position follows the changes for
  // which the callback has returned true.
  std::string feed;
  // First the keys as they were when the feed begins.
  bool with_contents = false;
  bool with_old_values = false;
  ChangeOrder order = ChangeOrder::kByCommit;
  // How often `resolved` advances while nothing is written; 100 ms to 30 s.
  std::chrono::milliseconds progress_interval{10'000};
};

// It is also called without events, at least five times a second. False ends the feed.
using OnChanges = std::function<bool(const Changes&)>;

namespace internal {

inline Change ChangeIn(const boundary::WatchEvent& event) {
  return {static_cast<Change::Kind>(event.kind),
          Copy(event.key),
          Copy(event.end_key),
          Copy(event.value),
          event.has_old_value ? std::optional(Copy(event.old_value)) : std::nullopt,
          event.timestamp,
          event.until,
          std::chrono::milliseconds(event.expires_at_ms)};
}

// The context of its own `callbacks`.
struct WatchCaller {
  static bool Pass(void* context, const boundary::WatchEvent* events, size_t count,
                   uint64_t resolved, boundary::Bytes delay) {
    Changes changes{{}, resolved, Copy(delay)};
    changes.events.reserve(count);
    for (size_t i = 0; i < count; ++i) changes.events.push_back(ChangeIn(events[i]));
    return static_cast<WatchCaller*>(context)->on_changes(changes);
  }
  static void End(void* context, const boundary::TxnAnswer* answer) {
    static_cast<WatchCaller*>(context)->status = StatusIn(*answer);
  }

  const OnChanges& on_changes;
  absl::Status status = absl::OkStatus();
  boundary::WatchCallbacks callbacks = {&Pass, &End};
};

inline boundary::WatchRequest RequestOf(boundary::RawCore* raw, boundary::TxnEngine* transactions,
                                        const WatchOptions& options) {
  return {raw,
          transactions,
          {View(options.range.start), View(options.range.end)},
          View(options.feed),
          options.after,
          options.progress_interval.count(),
          options.with_contents,
          options.with_old_values,
          options.order == ChangeOrder::kByCommit};
}

inline absl::Status CallWatch(boundary::RawCore* raw, boundary::TxnEngine* transactions,
                              const WatchOptions& options, const OnChanges& on_changes) {
  WatchCaller caller{on_changes};
  const boundary::WatchRequest request = RequestOf(raw, transactions, options);
  boundary::flotilla_client_v1_watch(&request, &caller.callbacks, &caller);
  return caller.status;
}

}  // namespace internal

// Of raw keys. FailedPrecondition: the keyspace has no history.
inline absl::Status Watch(RawClient& client, const WatchOptions& options,
                          const OnChanges& on_changes) {
  return internal::CallWatch(client.core(), nullptr, options, on_changes);
}
// Of transactional keys.
inline absl::Status Watch(TxnClient& client, const WatchOptions& options,
                          const OnChanges& on_changes) {
  return internal::CallWatch(nullptr, client.engine(), options, on_changes);
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_WATCH_H_
