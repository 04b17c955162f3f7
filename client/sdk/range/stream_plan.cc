#include "client/sdk/range/stream_plan.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace flotilla::client {
namespace {

// A store works on one costly piece at a time; the second one saves it the wait for a request.
constexpr size_t kPiecesPerStore = 2;
// With stores that allow 16,384 keys, a piece of one key is reached in three steps.
constexpr uint32_t kFirstSmallerPiece = 512;
constexpr uint32_t kShrinkFactor = 32;
// The cause may have been a few large values, so pieces double again after so many have succeeded.
constexpr size_t kPiecesBeforeGrowth = 32;
constexpr env::Duration kAvoidFailedStore = std::chrono::seconds(10);

}  // namespace

StreamPlan::StreamPlan(Core* core, std::vector<KeyRange> ranges, const StreamOptions& options)
    : core_(core),
      ranges_(std::move(ranges)),
      options_(options),
      concurrency_(options.concurrency == 0 ? core->options().batch_parallel : options.concurrency),
      piece_keys_(options.piece_keys) {
  if (!ranges_.empty()) spans_.push_back({ranges_.front().start, ranges_.back().end});
}

std::vector<KeyRange> StreamPlan::TakeSpans(size_t waiting) {
  size_t room = concurrency_;
  if (options_.is_costly) room = ended_ == 0 ? 1 : std::min(room, kPiecesPerStore * stores_.size());
  std::vector<KeyRange> spans;
  for (; !spans_.empty() && in_flight_ + waiting < std::max<size_t>(room, 1); ++in_flight_) {
    spans.push_back(std::move(spans_.back()));
    spans_.pop_back();
  }
  return spans;
}

std::vector<KeyRange>::const_iterator StreamPlan::FirstRangeFrom(const std::string& key) const {
  return std::ranges::partition_point(
      ranges_, [&key](const KeyRange& range) { return !range.end.empty() && range.end <= key; });
}

void StreamPlan::PutBack(KeyRange span) {
  const auto first = FirstRangeFrom(span.start);
  if (first == ranges_.end()) return;
  span.start = std::max(span.start, first->start);
  if (!span.IsEmpty()) spans_.push_back(std::move(span));
}

std::vector<KeyRange> StreamPlan::Fit(KeyRange& span, const KeyRange& region) {
  KeyRange fitted = Intersection(span, region);
  std::vector<KeyRange> ranges;
  for (auto range = FirstRangeFrom(span.start); range != ranges_.end() && range->Overlaps(fitted);
       ++range) {
    ranges.push_back(Intersection(*range, fitted));
    if (ranges.size() == options_.ranges_per_request) fitted.end = ranges.back().end;
  }
  if (fitted.end != span.end) PutBack({fitted.end, span.end});
  span = std::move(fitted);
  return ranges;
}

PeerRoute StreamPlan::Choose(const CachedRegion& region, StoreId before, bool has_failed) {
  const env::Instant now = core_->clock().Now();
  const PeerRoute leader = region.target();
  const auto& peers = region.route().peers;
  const size_t first =
      options_.read_from == ReadFrom::kLeader ? 0 : core_->jitter().Pick(peers.size());
  if (before != StoreId()) {
    --stores_[before].pieces;
    if (has_failed) stores_[before].avoided_until = now + kAvoidFailedStore;
  }
  // If every other replica has failed, the leader remains.
  PeerRoute best = leader;
  std::optional<std::pair<bool, int>> fewest;
  for (size_t i = 0; i < peers.size(); ++i) {
    const PeerRoute& peer = peers[(first + i) % peers.size()];
    const StoreLoad& load = stores_[peer.store_id];
    const bool is_wanted = options_.read_from == ReadFrom::kAnyReplica ||
                           (options_.read_from == ReadFrom::kLeader) == (peer.id == leader.id);
    const bool is_near = options_.read_from != ReadFrom::kLeader &&
                         core_->locator().IsNear(peer.store_id, core_->options().zone, now);
    const std::pair<bool, int> cost(!is_near, load.pieces);
    if (!(is_wanted || is_near) || now < load.avoided_until || (fewest && cost >= *fewest))
      continue;
    best = peer;
    fewest = cost;
  }
  ++stores_[best.store_id].pieces;
  return best;
}

bool StreamPlan::Shrink(uint32_t keys) {
  const uint32_t fewer = keys == 0 ? kFirstSmallerPiece : std::max(keys / kShrinkFactor, 1u);
  if (piece_keys_ == 0 || fewer < piece_keys_) piece_keys_ = fewer;
  return keys != 1;
}

void StreamPlan::OnEnded(StoreId store) {
  --in_flight_;
  if (++ended_ % kPiecesBeforeGrowth == 0 && piece_keys_ != options_.piece_keys) {
    piece_keys_ = piece_keys_ < kFirstSmallerPiece * kShrinkFactor ? 2 * piece_keys_ : 0;
    if (options_.piece_keys != 0) piece_keys_ = std::min(piece_keys_, options_.piece_keys);
  }
  if (store != StoreId()) --stores_[store].pieces;
}

}  // namespace flotilla::client
