#include "store/region/region_index.h"

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "common/base/check.h"
#include "common/base/prefetch.h"

namespace flotilla::store {
namespace {

// A client learns at most this many regions of a split at once.
constexpr size_t kMaxSiblings = 16;

using ByStart = std::map<std::string, RegionViewPtr, std::less<>>;

// The first region whose range could hold `key` or lies after it.
ByStart::const_iterator FirstCandidate(const ByStart& by_start, std::string_view key) {
  auto it = by_start.upper_bound(key);
  return it == by_start.begin() ? it : std::prev(it);
}

}  // namespace

// Keeps Find out for its lifetime.
class RegionIndex::Change {
 public:
  explicit Change(RegionIndex* index) ABSL_NO_THREAD_SAFETY_ANALYSIS : index_(index) {
    for (Stripe& stripe : index_->stripes_) stripe.mutex.Lock();
  }
  ~Change() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    for (Stripe& stripe : index_->stripes_) stripe.mutex.Unlock();
  }
  Change(const Change&) = delete;
  Change& operator=(const Change&) = delete;

 private:
  RegionIndex* const index_;
};

RegionViewPtr RegionIndex::Find(RegionId region_id) const {
  MutexLock lock(stripes_[region_id.value() % stripes_.size()].mutex);
  const auto it = by_id_.find(region_id);
  return it == by_id_.end() ? nullptr : it->second;
}

// Each pass follows one more pointer.
void RegionIndex::Prefetch(std::span<const RegionId> regions) const {
  constexpr size_t kLineBytes = 64;
  if (regions.empty()) return;
  absl::InlinedVector<const RegionView*, 32> views;
  MutexLock lock(stripes_[regions.front().value() % stripes_.size()].mutex);
  for (const RegionId region_id : regions) by_id_.prefetch(region_id);
  for (const RegionId region_id : regions) {
    const auto it = by_id_.find(region_id);
    if (it == by_id_.end()) continue;
    const RegionView* const view = views.emplace_back(it->second.get());
    flotilla::Prefetch(&view->region, 3 * kLineBytes);
    flotilla::Prefetch(&view->self, sizeof(view->self) + sizeof(view->peer));
  }
  for (const RegionView* view : views) {
    flotilla::Prefetch(view->region.range().start.data());
    flotilla::Prefetch(view->region.range().end.data());
    flotilla::Prefetch(view->peer.get(), 4 * kLineBytes);
  }
}

RegionViewPtr RegionIndex::FindByKey(std::string_view engine_key) const {
  MutexLock lock(mutex_);
  const auto it = FirstCandidate(by_start_, engine_key);
  if (it == by_start_.end() || !it->second->region.range().Contains(engine_key)) return nullptr;
  return it->second;
}

std::vector<RegionViewPtr> RegionIndex::Overlapping(const KeyRange& range, size_t limit) const {
  std::vector<RegionViewPtr> found;
  MutexLock lock(mutex_);
  for (auto it = FirstCandidate(by_start_, range.start); it != by_start_.end(); ++it) {
    if (found.size() >= limit || (!range.end.empty() && it->first >= range.end)) break;
    if (it->second->region.range().Overlaps(range)) found.push_back(it->second);
  }
  return found;
}

std::vector<RegionViewPtr> RegionIndex::All() const {
  std::vector<RegionViewPtr> all;
  MutexLock lock(mutex_);
  all.reserve(by_start_.size());
  for (const auto& [start, view] : by_start_) all.push_back(view);
  return all;
}

size_t RegionIndex::size() const {
  MutexLock lock(mutex_);
  return by_id_.size();
}

void RegionIndex::Put(std::vector<RegionViewPtr> views) {
  MutexLock lock(mutex_);
  const Change change(this);
  PutLocked(std::move(views));
}

void RegionIndex::PutLocked(std::vector<RegionViewPtr> views) {
  for (const auto& view : views) {
    const auto old = by_id_.find(view->region.id());
    if (old != by_id_.end()) by_start_.erase(old->second->region.range().start);
  }
  for (auto& view : views) {
    const KeyRange& range = view->region.range();
    const auto next = by_start_.lower_bound(range.start);
    CHECK(next == by_start_.end() || !next->second->region.range().Overlaps(range))
        << "region " << view->region.id() << " overlaps region " << next->second->region.id();
    CHECK(next == by_start_.begin() || !std::prev(next)->second->region.range().Overlaps(range))
        << "region " << view->region.id() << " overlaps region "
        << std::prev(next)->second->region.id();
    by_start_.insert_or_assign(range.start, view);
    const RegionId id = view->region.id();
    view->peer->traffic.mark.Attach(&changes_, id);
    changes_.NoteChange(id);
    by_id_.insert_or_assign(id, std::move(view));
  }
}

std::vector<RegionViewPtr> RegionIndex::PutJoined(RegionViewPtr view) {
  std::vector<RegionViewPtr> taken_in;
  const RegionId id = view->region.id();
  const KeyRange& range = view->region.range();
  MutexLock lock(mutex_);
  for (auto it = FirstCandidate(by_start_, range.start); it != by_start_.end(); ++it) {
    if (!range.end.empty() && it->first >= range.end) break;
    const Region& held = it->second->region;
    if (held.MergesInto(id) && held.range().Overlaps(range)) taken_in.push_back(it->second);
  }
  const Change change(this);
  for (const RegionViewPtr& source : taken_in) RemoveLocked(source->region.id());
  PutLocked({std::move(view)});
  return taken_in;
}

bool RegionIndex::Update(RegionViewPtr view) {
  MutexLock lock(mutex_);
  if (!by_id_.contains(view->region.id())) return false;
  const Change change(this);
  PutLocked({std::move(view)});
  return true;
}

void RegionIndex::Remove(RegionId region_id) {
  MutexLock lock(mutex_);
  const Change change(this);
  RemoveLocked(region_id);
}

void RegionIndex::RemoveLocked(RegionId region_id) {
  const auto it = by_id_.find(region_id);
  if (it == by_id_.end()) return;
  by_start_.erase(it->second->region.range().start);
  by_id_.erase(it);
  changes_.NoteChange(region_id);
}

void RegionIndex::NoteChange(RegionId region_id) {
  const RegionViewPtr view = Find(region_id);
  if (view == nullptr) return;
  view->peer->traffic.mark.Clear();
  changes_.NoteChange(region_id);
}

RegionViewPtr RegionIndex::Obstacle(RegionId region_id, const KeyRange& range) const {
  MutexLock lock(mutex_);
  return ObstacleLocked(region_id, range);
}

RegionViewPtr RegionIndex::ObstacleLocked(RegionId region_id, const KeyRange& range) const {
  const auto present = by_id_.find(region_id);
  for (auto it = FirstCandidate(by_start_, range.start); it != by_start_.end(); ++it) {
    if (!range.end.empty() && it->first >= range.end) break;
    const Region& held = it->second->region;
    if (held.id() == region_id || !held.range().Overlaps(range)) continue;
    const bool makes_room = present != by_id_.end() && held.MayBeTakenInBy(present->second->region);
    if (!makes_room) return it->second;
  }
  return nullptr;
}

bool RegionIndex::Reserve(RegionId region_id, const KeyRange& range) {
  MutexLock lock(mutex_);
  for (const auto& [other, reserved] : reserved_) {
    if (other != region_id && reserved.Overlaps(range)) return false;
  }
  if (ObstacleLocked(region_id, range) != nullptr) return false;
  reserved_.insert_or_assign(region_id, range);
  return true;
}

void RegionIndex::Release(RegionId region_id) {
  MutexLock lock(mutex_);
  reserved_.erase(region_id);
}

std::vector<metapb::Region> RegionIndex::WithSiblings(const RegionView& view) const {
  std::vector<metapb::Region> regions = {view.region.meta()};
  MutexLock lock(mutex_);
  auto it = by_start_.find(view.region.range().start);
  while (it != by_start_.end() && it != by_start_.begin() && regions.size() < kMaxSiblings) {
    const std::string end = it->first;
    --it;
    const Region& left = it->second->region;
    if (left.range().end != end || left.version() != view.region.version()) break;
    regions.push_back(left.meta());
  }
  std::reverse(regions.begin(), regions.end());
  return regions;
}

}  // namespace flotilla::store
