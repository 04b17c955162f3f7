// The jobs that answer scans and checksums of one region.
//
// A scan is never cut short inside its region: clients take fewer pairs than the limit as the end
// of the region and resume after it, so a short page would silently lose rows. What bounds the
// memory is the limit of the request, the size of a region, and `max_bytes`: a scan whose answer
// would be larger is refused as a whole, with the advice to ask for fewer pairs.
#ifndef FLOTILLA_STORE_KV_SCAN_H_
#define FLOTILLA_STORE_KV_SCAN_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/clock.h"
#include "flotilla/data_set.pb.h"
#include "store/format/key_codec.h"
#include "store/range/range_job.h"
#include "store/range/region_snapshot.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {

using KvPairs = google::protobuf::RepeatedPtrField<kvrpcpb::KvPair>;
using Ttls = google::protobuf::RepeatedField<uint64_t>;

// What a scan needs of the store. Scans count as traffic of their region.
struct ScanSetting {
  const KeyCodec* codec = nullptr;
  // Null: their CPU time is not counted.
  env::ThreadCpuClock thread_cpu = nullptr;
  // Keys and values together; beyond it, the scan fails with ResourceExhausted.
  uint64_t max_bytes = UINT64_MAX;
};

// Counts the rows, bytes and CPU time of a scan for its region.
class MeteredScan : public RangeJob {
 public:
  absl::Status Step(engine::Budget& budget) final;

 protected:
  // What the scan has read. The keys are in request form.
  struct Extent {
    uint64_t rows = 0;
    uint64_t bytes = 0;
    std::string_view lowest_key = {};
    std::string_view highest_key = {};
  };

  MeteredScan(const RegionSnapshot& snapshot, const ScanSetting& setting,
              const std::vector<KeyRange>& ranges);
  virtual absl::Status AddRows(engine::Budget& budget) = 0;
  virtual Extent extent() const = 0;
  const ScanSetting& setting() const { return setting_; }

 private:
  void Count();

  const ScanSetting setting_;
  PeerTraffic& traffic_;
  bool is_first_step_ = true;
  // It is set if this scan is a sample of the region's load.
  std::optional<std::string> sampled_start_;
};

struct RawScanOptions {
  // Engine ranges, which are read one after another.
  std::vector<KeyRange> ranges;
  uint32_t limit = 0;  // For each range.
  bool key_only = false;
  bool reverse = false;
  int64_t now_ms = 0;  // Values that have expired by then are skipped.
};

// `ttls`, if given, receives the seconds that each pair has left; 0: no end.
std::unique_ptr<RangeJob> NewRawScan(RegionSnapshot& snapshot, const ScanSetting& setting,
                                     RawScanOptions options, KvPairs* pairs, Ttls* ttls = nullptr);
// `ranges` of engine keys replace the request's bounds.
std::unique_ptr<RangeJob> NewTxnScan(RegionSnapshot& snapshot, const ScanSetting& setting,
                                     const kvrpcpb::ScanRequest& request,
                                     std::vector<KeyRange> ranges, kvrpcpb::ScanResponse* response);

// Adds a pair to the sums. `key_prefix_bytes` stand before the user's key, and are not hashed.
void AddToSums(std::string_view key, std::string_view value, size_t key_prefix_bytes,
               dataset::v1::ChecksumResponse& sums);
// Calls `done` with the sums of the unexpired raw pairs in engine ranges.
std::unique_ptr<RangeJob> NewRawChecksum(RegionSnapshot& snapshot, const KeyCodec* codec,
                                         std::vector<KeyRange> ranges, int64_t now_ms,
                                         size_t key_prefix_bytes,
                                         std::function<void(dataset::v1::ChecksumResponse)> done);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_SCAN_H_
