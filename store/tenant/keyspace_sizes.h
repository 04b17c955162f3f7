// The sizes of keyspaces, as far as this store leads their regions, and whether they have reached
// their quotas.
//
// A region's size is known from its last measurement. What was written since is counted apart,
// because it may have replaced other data. Near its quota, a keyspace has such regions measured.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_TENANT_KEYSPACE_SIZES_H_
#define FLOTILLA_STORE_TENANT_KEYSPACE_SIZES_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "common/env/clock.h"
#include "flotilla/usage.pb.h"
#include "store/format/key_codec.h"
#include "store/region/leader_watch.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class KeyspaceSizes {
 public:
  // When a leader changes, its region is counted twice or not at all for a moment. So a size must
  // stay on the other side of the quota for so long.
  static constexpr env::Duration kSteadyFor = std::chrono::milliseconds(1900);

  using Measure = std::function<void(RegionViewPtr)>;

  // Both must outlive it.
  KeyspaceSizes(const RegionIndex* index, const KeyCodec* codec, Measure measure);

  // For each keyspace that has a region with its leader here.
  std::vector<usage::v1::Size> Survey();
  // Takes PD's answer to the last survey.
  void Follow(const usage::v1::ReportResponse& answer, env::Instant now);
  bool IsSpent(uint32_t keyspace) const;

 private:
  struct Led {
    uint32_t keyspace = 0;
    // The region's PeerTraffic::bytes_written when this store began to lead it.
    uint64_t written_before = 0;
    uint64_t unmeasured_bytes = 0;
    uint64_t bytes = 0;
    uint64_t keys = 0;
  };
  struct Total {
    size_t regions = 0;
    usage::v1::Size size;
  };
  struct Verdict {
    bool is_spent = false;
    // Since when the size says otherwise.
    std::optional<env::Instant> doubted_since = std::nullopt;
  };

  uint32_t KeyspaceOf(const KeyRange& region) const;
  // `sign` is 1 or -1.
  void AddToTotal(const Led& led, int sign);
  void MaybeMeasure(const std::vector<uint32_t>& keyspaces, env::Instant now);

  const RegionIndex* const index_;
  const KeyCodec* const codec_;
  const Measure measure_;
  // The raw and the transactional keys of the default keyspace.
  std::vector<KeyRange> of_default_;
  LeaderWatch leaders_{index_, LeaderWatch::Interest::kViewsAndWrites};
  std::map<RegionId, Led> led_;
  std::map<uint32_t, Total> totals_;
  std::map<uint32_t, Verdict> verdicts_;
  bool has_followed_ = false;
  env::Instant next_measurement_{};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_KEYSPACE_SIZES_H_
