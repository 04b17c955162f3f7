#include "client/sql/page_cache.h"

#include "client/sql/format.h"

namespace flotilla::sql {

uint64_t PageCache::NewLineage() {
  MutexLock lock(mutex_);
  return ++lineages_;
}

std::optional<PageCache::Image> PageCache::Find(Key key) {
  MutexLock lock(mutex_);
  const auto place = places_.find(Index(key.lineage, key.page));
  if (place == places_.end()) {
    ++misses_;
    return std::nullopt;
  }
  ++hits_;
  images_.splice(images_.begin(), images_, place->second);
  return place->second->second;
}

void PageCache::Put(Key key, Image image) {
  MutexLock lock(mutex_);
  const auto [place, is_new] = places_.try_emplace(Index(key.lineage, key.page));
  if (!is_new) {
    Image& held = place->second->second;
    if (held.version < image.version) held = std::move(image);
    return;
  }
  place->second = images_.emplace(images_.begin(), place->first, std::move(image));
  if (images_.size() * kPageBytes <= max_bytes_) return;
  places_.erase(images_.back().first);
  images_.pop_back();
}

void PageCache::Erase(Key key) {
  MutexLock lock(mutex_);
  if (auto place = places_.extract(Index(key.lineage, key.page))) images_.erase(place.mapped());
}

PageCache::Figures PageCache::figures() const {
  MutexLock lock(mutex_);
  return {images_.size() * kPageBytes, hits_, misses_};
}

}  // namespace flotilla::sql
