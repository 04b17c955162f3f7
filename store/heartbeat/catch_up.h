// Whether the store has caught up since its start, so that another one may stop. A follower cannot
// detect missing entries, or regions that were split off while it was down. So the store asks PD
// which replicas the leaders report as lagging.
//
// Thread: that of PdSync, except for the two readers.
#ifndef FLOTILLA_STORE_HEARTBEAT_CATCH_UP_H_
#define FLOTILLA_STORE_HEARTBEAT_CATCH_UP_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <span>

#include "common/env/clock.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class CatchUp {
 public:
  // Leaders inspect their followers once a second, so what PD knew earlier may be too old.
  static constexpr env::Duration kReportDelay = std::chrono::seconds(2);

  // `index` must outlive it.
  CatchUp(const RegionIndex* index, env::Instant start) : index_(index), start_(start) {}

  // Once true, it stays so: a store that lags under load must not drop out of service.
  bool is_done() const { return is_done_; }
  size_t lagging_regions() const { return count_; }

  void OnReport(env::Instant asked_at, std::span<const uint64_t> lagging) {
    if (is_done_) return;
    // Under load, some region is always a little behind. So each has to be seen to catch up once.
    std::set<uint64_t> left;
    for (const uint64_t id : lagging) {
      if (!left_ || left_->contains(id) || index_->Find(RegionId(id)) == nullptr) left.insert(id);
    }
    count_ = left.size();
    if (asked_at < start_ + kReportDelay && index_->size() > 0) return;
    is_done_ = left.empty();
    left_ = std::move(left);
  }

 private:
  const RegionIndex* const index_;
  const env::Instant start_;
  // None before the first report that counts.
  std::optional<std::set<uint64_t>> left_;
  std::atomic<size_t> count_{0};
  std::atomic<bool> is_done_{false};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_CATCH_UP_H_
