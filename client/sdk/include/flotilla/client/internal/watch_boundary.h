// The binary interface of change feeds, under the rules of boundary.h. For these headers only:
// applications use Watch.
#ifndef FLOTILLA_CLIENT_INTERNAL_WATCH_BOUNDARY_H_
#define FLOTILLA_CLIENT_INTERNAL_WATCH_BOUNDARY_H_

#include <cstddef>
#include <cstdint>

#include "flotilla/client/internal/boundary.h"
#include "flotilla/client/internal/txn_boundary.h"

namespace flotilla::client::boundary {

// WatchOptions, field by field. One of the first two is set.
struct WatchRequest {
  RawCore* raw = nullptr;
  TxnEngine* transactions = nullptr;
  Pair range;
  Bytes feed;
  uint64_t after = 0;
  int64_t progress_interval_ms = 0;
  bool with_contents = false;
  bool with_old_values = false;
  bool by_commit = false;
};

// Change, field by field.
struct WatchEvent {
  int32_t kind = 0;
  bool has_old_value = false;
  Bytes key;
  Bytes end_key;
  Bytes value;
  Bytes old_value;
  uint64_t timestamp = 0;
  uint64_t until = 0;
  int64_t expires_at_ms = 0;
};

struct WatchCallbacks {
  // False ends the feed.
  bool (*on_changes)(void* context, const WatchEvent* events, size_t count, uint64_t resolved,
                     Bytes delay) = nullptr;
  // Called once, and last.
  void (*on_end)(void* context, const TxnAnswer* answer) = nullptr;
};

// What a ChangeStream points to.
struct Stream;

extern "C" {

// Returns after `on_end`. All callbacks run on the caller's thread. Thread-safe.
void flotilla_client_v1_watch(const WatchRequest* request, const WatchCallbacks* callbacks,
                              void* context);

// Null after a failure, which `done` gets before the function returns.
Stream* flotilla_client_v1_stream_open(const WatchRequest* request, Done done, void* context);
// Calls `on_changes` if something is new, and then `on_end`.
void flotilla_client_v1_stream_take(Stream* stream, const WatchCallbacks* callbacks, void* context);
// Calls `ready` once, at the latest when it is replaced or the stream is closed.
void flotilla_client_v1_stream_wait(Stream* stream, void (*ready)(void*), void* context);
void flotilla_client_v1_stream_close(Stream* stream);

}  // extern "C"

}  // namespace flotilla::client::boundary

#endif  // FLOTILLA_CLIENT_INTERNAL_WATCH_BOUNDARY_H_
