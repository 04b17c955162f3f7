// The requests of a feed, each to the region at the start of its range. They follow splits and
// leaders, and call back once, on any thread.
#ifndef FLOTILLA_CLIENT_FEED_REQUESTS_H_
#define FLOTILLA_CLIENT_FEED_REQUESTS_H_

#include "client/sdk/range/piece_op.h"
#include "flotilla/feed.pb.h"

namespace flotilla::feed {

// Its range ends where that of the request does, or with the first region. Unlike in a RangeStream,
// the rest begins at the `resume_key` itself, because that key may have more changes.
using Piece = client::Piece<v1::ReadResponse>;

// It resolves the locks that it meets.
void ReadPiece(const client::RangeSource& source, v1::ReadRequest request,
               client::RawClient::Callback<Piece> callback);
// After a failure the response is empty, as if the range had changed.
void AwaitChange(client::Core* core, v1::WaitRequest request,
                 absl::AnyInvocable<void(v1::WaitResponse) &&> callback);

}  // namespace flotilla::feed

#endif  // FLOTILLA_CLIENT_FEED_REQUESTS_H_
