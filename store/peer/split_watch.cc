#include "store/peer/split_watch.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>

namespace flotilla::store {
namespace {

// A few hundred until the region is split.
constexpr double kSamplesPerSecond = 32;
// The latest ones: a region may be hot every other second for a long time.
constexpr size_t kMaxSamples = 640;

// A region of so many times GrowthWatch::Limits is well above the size at which it is split: it is
// mostly one key with its versions, or one key group. Measuring it at fixed steps would take
// quadratic time.
constexpr uint64_t kStepsOfOversized = 24;
constexpr uint64_t kOversizedShare = 4;

// A region whose keys are mostly replaced is measured after more steps, as long as it cannot reach
// the twelve at which it is split meanwhile.
constexpr uint64_t kStepsOfReplaced = 4;
constexpr uint64_t kStepsOfFull = 8;

uint64_t GrowthStep(uint64_t limit, uint64_t size, bool is_replaced) {
  if (is_replaced && size / kStepsOfFull < limit) return kStepsOfReplaced * limit;
  return size / kStepsOfOversized > limit ? size / kOversizedShare : limit;
}

}  // namespace

void GrowthWatch::AddIngested(PublishedPeer& peer) {
  const Written now{peer.traffic.bytes_ingested.load(), peer.traffic.keys_ingested.load()};
  const Written before = std::exchange(ingested_, now);
  const Written added{now.bytes - before.bytes, now.keys - before.keys};
  // Only a measurement finds the keys at which to split.
  if (added.keys == 0 || (peer.approximate_bytes + added.bytes) / kStepsOfFull >= limits_.bytes ||
      (peer.approximate_keys + added.keys) / kStepsOfFull >= limits_.keys) {
    return;
  }
  peer.approximate_bytes += added.bytes;
  peer.approximate_keys += added.keys;
  peer.written_when_measured += added.bytes;
  peer.traffic.mark.Set();
  measured_ = {measured_.bytes + added.bytes, measured_.keys + added.keys};
}

bool GrowthWatch::ShouldMeasure(PublishedPeer& peer) {
  AddIngested(peer);
  const Written written{peer.traffic.bytes_written.load(), peer.traffic.keys_written.load()};
  const bool is_quiet = written == std::exchange(seen_, written);
  const uint64_t bytes = written.bytes - measured_.bytes;
  const uint64_t keys = written.keys - measured_.keys;
  const uint64_t known_keys = peer.approximate_keys.load();
  const bool has_grown = is_rough_ || bytes > peer.approximate_bytes.load() / kNewsShare;
  const bool is_off = has_grown || (known_keys > 0 && keys > known_keys / kNewsShare);
  // A few keys may be most of a large region: measuring it for each of their updates would be
  // expensive.
  grown_for_ = has_grown ? grown_for_ + 1 : 0;
  const uint64_t known_bytes = peer.approximate_bytes.load();
  const bool is_replaced = known_bytes > 0 && known_bytes < grown_at_;
  const bool made_step = bytes >= GrowthStep(limits_.bytes, known_bytes, is_replaced) ||
                         keys >= GrowthStep(limits_.keys, known_keys, is_replaced);
  if (!peer.traffic.range_deleted.exchange(false) && !made_step && !(is_off && is_quiet) &&
      grown_for_ < kLongestWait) {
    return false;
  }
  measured_ = written;
  grown_at_ = known_bytes + bytes / 8;
  grown_for_ = 0;
  is_rough_ = false;
  return true;
}

bool GrowthWatch::IsNews(uint64_t bytes) const {
  return std::max(bytes, reported_) - std::min(bytes, reported_) > reported_ / kNewsShare;
}

LoadWatch::Counts LoadWatch::Count(const PeerTraffic& traffic, env::Instant now) {
  Counts counts;
  counts.scans = traffic.scans.load();
  // A scan is one request, however many keys it returns.
  counts.requests = traffic.keys_written.load() + traffic.keys_read.load() + counts.scans;
  counts.bytes = traffic.bytes_written.load() + traffic.bytes_read.load();
  counts.scan_cpu_ns = traffic.scan_cpu_ns.load();
  counts.at = now;
  return counts;
}

RegionLoad LoadWatch::LoadBetween(const Counts& before, const Counts& now) {
  const double seconds = std::max(1e-3, env::Seconds(now.at - before.at));
  return {.requests = static_cast<double>(now.requests - before.requests) / seconds,
          .scans = static_cast<double>(now.scans - before.scans) / seconds,
          .bytes = static_cast<double>(now.bytes - before.bytes) / seconds,
          .scan_cpu = static_cast<double>(now.scan_cpu_ns - before.scan_cpu_ns) / seconds / 1e9};
}

bool LoadWatch::Inspect(const RegionViewPtr& view, env::Instant now, LoadSplitter& splitter) {
  PeerTraffic& traffic = view->peer->traffic;
  if (view->region.version() != version_) {
    Reset(traffic);
    version_ = view->region.version();
    counted_ = Count(traffic, now);
    return false;
  }
  const Counts present = Count(traffic, now);
  const Counts before = std::exchange(counted_, present);
  // Most regions, most of the time.
  if (present.requests == before.requests && hot_intervals_ == 0) {
    busy_intervals_ = 0;
    return false;
  }
  const RegionLoad load = LoadBetween(before, present);
  busy_intervals_ = kBusy.IsHot(load) ? busy_intervals_ + 1 : 0;
  if (splitter.limits().IsHot(load)) {
    if (hot_intervals_++ == 0) hot_since_ = before;
    const double one_in = load.requests / kSamplesPerSecond;
    traffic.samples.SetRate(static_cast<uint32_t>(std::max(1.0, one_in)));
  } else if (hot_intervals_ > 0 && --hot_intervals_ == 0) {
    StopSampling(traffic);
  }
  if (hot_intervals_ > 0) {
    std::vector<LoadSample> taken = traffic.samples.Take();
    std::move(taken.begin(), taken.end(), std::back_inserter(samples_));
    const size_t excess = samples_.size() - std::min(samples_.size(), kMaxSamples);
    samples_.erase(samples_.begin(), samples_.begin() + static_cast<ptrdiff_t>(excess));
  }
  if (hot_intervals_ >= kHotIntervals) {
    splitter.OnHot(view, LoadBetween(hot_since_, present), samples_);
    StopSampling(traffic);
  }
  return busy_intervals_ > 0 && busy_intervals_ % kReportIntervals == 0;
}

void LoadWatch::Reset(PeerTraffic& traffic) {
  if (version_ == 0) return;
  StopSampling(traffic);
  *this = LoadWatch();
}

void LoadWatch::StopSampling(PeerTraffic& traffic) {
  traffic.samples.SetRate(0);
  traffic.samples.Take();
  samples_ = {};
  hot_intervals_ = 0;
}

}  // namespace flotilla::store
