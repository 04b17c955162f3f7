// The requests of a feed, each to the region at the start of its range. They follow splits and
// leaders, and call back once, on any thread.
#ifndef FLOTILLA_CLIENT_FEED_REQUESTS_H_
#define FLOTILLA_CLIENT_FEED_REQUESTS_H_

#include <string>

#include "client/sdk/core.h"
#include "client/sdk/txn/services.h"
#include "flotilla/client/txn_client.h"
#include "flotilla/feed.pb.h"

namespace flotilla::feed {

// The keys that a feed reads. The client must outlive all calls on the feed.
struct Source {
  static Source Of(client::boundary::RawCore* raw) { return {static_cast<client::Core*>(raw)}; }
  static Source Of(client::boundary::TxnEngine* engine);

  // Null: the client has no feeds.
  client::Core* core = nullptr;
  // Null: raw keys.
  client::txn::Services* transactions = nullptr;
};

struct Piece {
  v1::ReadResponse response;
  // Where the request's range ends, or its first region does.
  std::string end;
};

// It resolves the locks that it meets.
void ReadPiece(const Source& source, v1::ReadRequest request,
               client::RawClient::Callback<Piece> callback);
// After a failure the response is empty, as if the range had changed.
void AwaitChange(client::Core* core, v1::WaitRequest request,
                 absl::AnyInvocable<void(v1::WaitResponse) &&> callback);

}  // namespace flotilla::feed

#endif  // FLOTILLA_CLIENT_FEED_REQUESTS_H_
