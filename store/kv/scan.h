// Scans of raw keys inside one region, in either direction, and checksums of ranges.
//
// A scan is never cut short inside its region: clients take fewer pairs than the limit as the end
// of the region and resume after it, so a short page would silently lose rows. What bounds the
// memory is the limit of the request, the size of a region, and `max_bytes`: a scan whose answer
// would be larger is refused as a whole, with the advice to ask for fewer pairs.
#ifndef FLOTILLA_STORE_KV_SCAN_H_
#define FLOTILLA_STORE_KV_SCAN_H_

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "common/base/key_range.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "store/format/key_codec.h"
#include "store/region/region_index.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {

// Pairs that a scan looks at on a thread for which others wait.
inline constexpr uint64_t kMaxBriefSteps = 1024;

struct ScanOptions {
  uint32_t limit = 0;
  bool key_only = false;
  bool reverse = false;
  int64_t now_ms = 0;      // Values that have expired by then are skipped.
  uint64_t max_bytes = 0;  // Of keys and values together.
  // Pairs to look at, expired ones included; 0: no limit.
  uint64_t max_steps = 0;
};

struct ChecksumTotals {
  // Left out of `hash_sum`: how many bytes of a request's key stand before the user's.
  size_t key_prefix_bytes = 0;

  uint64_t checksum = 0;  // XOR of each pair's CRC-64.
  uint64_t hash_sum = 0;  // Of each pair's hash (PairHash).
  uint64_t total_kvs = 0;
  uint64_t total_bytes = 0;
};

// Where scans are counted. Null: nowhere; without the clock, their CPU time is not.
struct ScanMeter {
  PeerTraffic* traffic = nullptr;
  env::ThreadCpuClock thread_cpu = nullptr;
};

using KvPairs = google::protobuf::RepeatedPtrField<kvrpcpb::KvPair>;
using Ttls = google::protobuf::RepeatedField<uint64_t>;

// Thread-safe: constant. Reads a snapshot of the engine taken when it is made.
class RangeReader {
 public:
  RangeReader(const engine::KvEngine* engine, const KeyCodec* codec, ScanMeter meter = {});

  // Appends the pairs of an engine range. ResourceExhausted when they are larger than
  // `options.max_bytes`, Aborted after `options.max_steps`. `ttls`, if given, receives the seconds
  // that each has left; 0: no end.
  absl::Status Scan(const KeyRange& range, const ScanOptions& options, KvPairs* pairs,
                    Ttls* ttls = nullptr) const;
  // Adds the range's unexpired pairs to `totals`.
  absl::Status Checksum(const KeyRange& range, int64_t now_ms, ChecksumTotals& totals) const;

 private:
  // The scan itself; adds the size of what it returns to `bytes`.
  absl::Status ReadPairs(const KeyRange& range, const ScanOptions& options, KvPairs* pairs,
                         Ttls* ttls, uint64_t& bytes) const;
  // Of a scan that returned `pairs` from number `first` on.
  void Count(const KeyRange& range, const KvPairs& pairs, int first, uint64_t bytes) const;

  const engine::KvEngine* const engine_;
  const KeyCodec* const codec_;
  const ScanMeter meter_;
  const std::shared_ptr<const engine::Snapshot> snapshot_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_SCAN_H_
