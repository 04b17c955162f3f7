// The decisions of a RangeStream: which keys remain, how many requests run, how large they are, and
// which replicas get them.
//
// The keys that remain are a set of spans. A request takes one, and puts back what it does not
// cover. So each key is in exactly one accepted response, whatever is retried.
//
// Not thread-safe. It does no I/O.
#ifndef FLOTILLA_CLIENT_SDK_RANGE_STREAM_PLAN_H_
#define FLOTILLA_CLIENT_SDK_RANGE_STREAM_PLAN_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/sdk/region_op.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::client {

struct StreamOptions {
  // The most pieces that are requested or wait for the reader; with 0, the client's batch_parallel.
  // With 1, pieces come in the order of request keys.
  size_t concurrency = 0;
  ReadFrom read_from = ReadFrom::kLeader;
  Effect effect = Effect::kRead;
  // The first piece then runs alone, so that a request which fails costs the cluster little.
  // Afterwards each store has about two.
  bool is_costly = false;
  size_t ranges_per_request = 1;
  // For requests with the field `max_keys`. With 0, pieces are as large as a store allows.
  uint32_t piece_keys = 0;
  // It bounds the whole stream. With 0, each piece has the client's timeout.
  std::chrono::milliseconds timeout{0};
  // Each piece counts against max_in_flight, unless the stream belongs to an operation that does.
  bool is_within_operation = false;
};

class StreamPlan {
 public:
  // `ranges` are of request keys. They are in order, not empty, and do not overlap.
  StreamPlan(Core* core, std::vector<KeyRange> ranges, const StreamOptions& options);

  size_t in_flight() const { return in_flight_; }
  bool has_spans() const { return !spans_.empty(); }
  uint32_t piece_keys() const { return piece_keys_; }

  // The spans whose requests begin now, while `waiting` pieces wait for the reader.
  std::vector<KeyRange> TakeSpans(size_t waiting);
  // Returns the ranges at the start of `span` that lie in `region`, and cuts the rest off `span`.
  std::vector<KeyRange> Fit(KeyRange& span, const KeyRange& region);
  // The request moves from the store `before`, if any, to the returned peer.
  PeerRoute Choose(const CachedRegion& region, StoreId before, bool has_failed);
  // Makes all later pieces smaller than one of `keys`. Returns false if there are no smaller ones.
  bool Shrink(uint32_t keys);
  // Keeps `span` for a later request, unless it has none of the stream's keys.
  void PutBack(KeyRange span);
  void OnEnded(StoreId store);

 private:
  struct StoreLoad {
    int pieces = 0;
    env::Instant avoided_until;
  };

  std::vector<KeyRange>::const_iterator FirstRangeFrom(const std::string& key) const;

  Core* const core_;
  const std::vector<KeyRange> ranges_;
  const StreamOptions options_;
  const size_t concurrency_;
  // The last one is next.
  std::vector<KeyRange> spans_;
  size_t in_flight_ = 0;
  size_t ended_ = 0;
  uint32_t piece_keys_;
  std::map<StoreId, StoreLoad> stores_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RANGE_STREAM_PLAN_H_
