// The map phase of a query: the responses for all pieces of a range, in any order.
//
// The keys that remain are a set of spans. A request takes one, and its response puts the rest of
// it back, so each key is in exactly one accepted response, whatever is retried.
//
// Thread-safe, and never blocks.
#ifndef FLOTILLA_CLIENT_QUERY_MAP_STREAM_H_
#define FLOTILLA_CLIENT_QUERY_MAP_STREAM_H_

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/sdk/core.h"
#include "client/sdk/txn/services.h"
#include "flotilla/client/transaction.h"
#include "flotilla/query.pb.h"

namespace flotilla::query {

// The keys that a query reads.
struct Source {
  static Source Of(client::boundary::RawCore* raw) { return {static_cast<client::Core*>(raw)}; }
  // The snapshot must outlive the query.
  static Source Of(client::boundary::TxnHandle* snapshot);

  // Null: the client or snapshot cannot run queries.
  client::Core* core = nullptr;
  // Null: raw keys.
  client::txn::Services* transactions = nullptr;
  client::Timestamp version = 0;
};

class MapStream : public std::enable_shared_from_this<MapStream> {
 public:
  struct Options {
    // Of user keys.
    KeyRange range;
    std::string sql;
    client::ReadFrom read_from = client::ReadFrom::kFollower;
    // As in client::Query. With 1, pieces come in the order of request keys.
    uint32_t concurrency = 0;
    // 0: as many as a store allows.
    uint32_t piece_keys = 0;
  };
  // None: all pieces have been returned.
  using Piece = std::optional<v1::MapResponse>;

  // Make it with make_shared: requests keep it alive.
  MapStream(const Source& source, Options options);

  // Calls back once, maybe before it returns. Other pieces are read ahead only while it is called.
  // REQUIRES: the previous call has called back.
  void Next(client::RawClient::Callback<Piece> callback);
  // No more requests are sent.
  void Cancel();

 private:
  template <typename Base>
  class PieceOp;
  struct StoreLoad {
    int pieces = 0;
    env::Instant avoided_until;
  };

  // Starts requests while there is room, and serves the waiting call if it can.
  void Advance();
  void Launch(KeyRange span);
  // Returns the ranges at the beginning of `span` that lie in `region`. The rest of it is put back.
  std::vector<KeyRange> Fit(KeyRange& span, const KeyRange& region);
  // Keeps `span` for a later request, unless it has none of the query's keys.
  void PutBack(KeyRange span) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::vector<KeyRange>::const_iterator FirstRangeFrom(const std::string& key) const;
  // The request moves from the store `before`, if any, to the returned peer.
  client::PeerRoute Choose(const client::CachedRegion& region, StoreId before, bool has_failed);
  // Makes all later pieces smaller than one of `keys`. False: there are no smaller ones.
  bool Shrink(uint32_t keys);
  void OnDone(StoreId store, KeyRange span, absl::StatusOr<v1::MapResponse> response);

  const Source source_;
  const Options options_;
  // Of request keys, ascending: one for each arc of a keyspace that is partitioned by hash.
  const std::vector<KeyRange> ranges_;
  Mutex mutex_;
  // The last one is next.
  std::vector<KeyRange> spans_ ABSL_GUARDED_BY(mutex_);
  size_t in_flight_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t completed_ ABSL_GUARDED_BY(mutex_) = 0;
  uint32_t piece_keys_ ABSL_GUARDED_BY(mutex_);
  std::deque<v1::MapResponse> ready_ ABSL_GUARDED_BY(mutex_);
  std::map<StoreId, StoreLoad> stores_ ABSL_GUARDED_BY(mutex_);
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  client::RawClient::Callback<Piece> waiter_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::query

#endif  // FLOTILLA_CLIENT_QUERY_MAP_STREAM_H_
