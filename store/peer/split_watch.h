// What a region's leader watches to have the region split: its growth and its load.
#ifndef FLOTILLA_STORE_PEER_SPLIT_WATCH_H_
#define FLOTILLA_STORE_PEER_SPLIT_WATCH_H_

#include <cstdint>
#include <vector>

#include "common/env/clock.h"
#include "store/region/region_index.h"
#include "store/split/load_splitter.h"

namespace flotilla::store {

// Decides when a region's leader measures its size, and when a new size is reported to PD.
//
// PD balances by size, so the sizes of small regions must be right too. Measuring a region while it
// is written would cost more than the writes, so it is measured once after writes have stopped, and
// at intervals if they never stop.
//
// Thread: that of the region's peer.
class GrowthWatch {
 public:
  // A region that is written continuously is measured after this much was written, or four times as
  // much if it did not grow. One that is far too large and cannot be split is measured each time it
  // has grown by a quarter.
  struct Limits {
    uint64_t bytes = 0;
    uint64_t keys = 0;
  };
  // A size is reported only if it has changed by more than one part in this many.
  static constexpr uint64_t kNewsShare = 8;
  // Even while writes continue, a region is measured after this many intervals of possible growth.
  static constexpr int kLongestWait = 60;

  explicit GrowthWatch(const Limits& limits) : limits_(limits) {}

  // The size is what the engine estimated, which may leave out what is in memory. That of small
  // regions is rough: it will be measured.
  void OnEstimated(uint64_t bytes, const PeerTraffic& traffic) {
    is_rough_ = bytes < limits_.bytes;
    ingested_ = {traffic.bytes_ingested.load(), traffic.keys_ingested.load()};
  }
  // With other limits than before, the region is measured again soon.
  void SetLimits(const Limits& limits) {
    is_rough_ |= limits.bytes != limits_.bytes || limits.keys != limits_.keys;
    limits_ = limits;
  }
  // Call at equal intervals. True: measure it now; it will not be asked for again.
  bool ShouldMeasure(PublishedPeer& peer);

  bool IsNews(uint64_t bytes) const;
  void OnReported(uint64_t bytes) { reported_ = bytes; }

 private:
  struct Written {
    uint64_t bytes = 0;
    uint64_t keys = 0;
    bool operator==(const Written&) const = default;
  };

  // Tables replace nothing, so they are added to the size without reading them.
  void AddIngested(PublishedPeer& peer);

  Limits limits_;
  Written ingested_;      // By the last call.
  Written seen_;          // By the last call.
  Written measured_;      // When the region was measured.
  bool is_rough_ = true;  // A new region has its share of the one that was split.
  int grown_for_ = 0;     // Intervals, until now.
  // If the last measurement finds less than this size, the writes before it replaced keys.
  uint64_t grown_at_ = 0;
  uint64_t reported_ = 0;
};

// How busy a region is, as its leader sees it: finds regions that stay hot, and has them sampled.
//
// Thread: that of the region's peer.
class LoadWatch {
 public:
  // Calls of Inspect that find a region hot, give or take some, before it is split.
  static constexpr int kHotIntervals = 10;
  // PD spreads regions that are busy in three reports, and merges none of them. Its limits are the
  // same (pd/cluster/region_past.h), and lower than any at which a region is split: what a split
  // made is not merged as long as it has some load.
  static constexpr LoadLimits kBusy{.requests = 1000, .bytes = 1 << 20, .scan_cpu = 0.05};
  // Calls of Inspect between two reports of a busy region.
  static constexpr int kReportIntervals = 3;

  // Call about once a second while the peer leads. True: PD should have a report of the region now.
  bool Inspect(const RegionViewPtr& view, env::Instant now, LoadSplitter& splitter);
  // False: Inspect has nothing to do until there are requests.
  bool is_watching() const { return hot_intervals_ > 0 || busy_intervals_ > 0; }
  // The peer does not lead.
  void Reset(PeerTraffic& traffic);

 private:
  struct Counts {
    uint64_t requests = 0;
    uint64_t scans = 0;
    uint64_t bytes = 0;
    uint64_t scan_cpu_ns = 0;
    env::Instant at{};
  };

  static Counts Count(const PeerTraffic& traffic, env::Instant now);
  static RegionLoad LoadBetween(const Counts& before, const Counts& now);
  void StopSampling(PeerTraffic& traffic);

  uint64_t version_ = 0;  // The region's version; a new one means a new range.
  Counts counted_;        // By the last call.
  Counts hot_since_;      // When the first of `hot_intervals_` began.
  int hot_intervals_ = 0;
  int busy_intervals_ = 0;
  std::vector<LoadSample> samples_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PEER_SPLIT_WATCH_H_
