// The pages that a process has read, of all its databases. The least recently used ones leave.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_SQL_PAGE_CACHE_H_
#define FLOTILLA_CLIENT_SQL_PAGE_CACHE_H_

#include <cstdint>
#include <list>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "common/base/bytes.h"
#include "common/base/mutex.h"
#include "common/base/units.h"

namespace flotilla::sql {

class PageCache {
 public:
  // A lineage is a run of versions of one database, whose changes the process has all seen.
  struct Key {
    uint64_t lineage = 0;
    uint64_t page = 0;
  };
  // The page as it was at one version.
  struct Image {
    uint64_t version = 0;
    Bytes bytes;
  };
  struct Figures {
    uint64_t bytes = 0;
    uint64_t hits = 0;
    uint64_t misses = 0;
  };

  static constexpr uint64_t kDefaultBytes = 256 * kMiB;

  explicit PageCache(uint64_t max_bytes = kDefaultBytes) : max_bytes_(max_bytes) {}

  uint64_t NewLineage();
  std::optional<Image> Find(Key key);
  // It does not replace a later version.
  void Put(Key key, Image image);
  void Erase(Key key);
  Figures figures() const;

 private:
  using Index = std::pair<uint64_t, uint64_t>;
  using Images = std::list<std::pair<Index, Image>>;

  const uint64_t max_bytes_;
  mutable Mutex mutex_;
  // The most recently used image is the first.
  Images images_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<Index, Images::iterator> places_ ABSL_GUARDED_BY(mutex_);
  uint64_t lineages_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t hits_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t misses_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_PAGE_CACHE_H_
