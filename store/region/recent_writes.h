// The keys whose locks or versions a replica has written lately, while a feed reads it. They spare
// the feed a scan of its range. They are only a cache: apply never waits for a reader, and a reader
// whose keys were dropped scans again.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REGION_RECENT_WRITES_H_
#define FLOTILLA_STORE_REGION_RECENT_WRITES_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/key_range.h"
#include "common/base/mutex.h"

namespace flotilla::store {

class RecentWrites {
 public:
  // A reader copies them under the mutex, for which apply waits.
  static constexpr size_t kMaxKeys = 1 << 16;
  static constexpr size_t kMaxStoreBytes = 32 << 20;
  // Nothing is kept any more after so many calls of Age without a reader.
  static constexpr int kMaxUnreadAges = 12;
  // The memory of all replicas of a store.
  using StoreBytes = std::atomic<size_t>;

  RecentWrites();
  ~RecentWrites();

  // The entry at `index` writes `key`. REQUIRES: it is not visible in the engine yet.
  void OnWrite(std::string_view key, uint64_t index);
  // Likewise for any keys, and for the deletion of a range.
  void OnUnknownWrites(uint64_t index);
  void OnErase(uint64_t index);
  uint64_t erasures() const { return erasures_.load(); }
  uint64_t last_erasure_index() const { return last_erasure_index_.load(); }

  // Begins to keep keys, unless it does so for this `generation` (PublishedPeer) already. The
  // replica has applied the entries up to `applied`.
  void Keep(uint64_t generation, uint64_t applied, const std::shared_ptr<StoreBytes>& bytes);
  // The keys in `range` of all entries after `index`, sorted. None: not all of them are known.
  // `on_next` is called once, at the next write or erasure, and must not block.
  std::optional<std::vector<std::string>> KeysAfter(uint64_t generation, uint64_t index,
                                                    const KeyRange& range,
                                                    std::function<void()> on_next = nullptr);
  // Drops the keys that it had at the previous call. Returns false if it keeps none any more.
  bool Age();

 private:
  struct Log;

  std::atomic<uint64_t> erasures_{0};
  std::atomic<uint64_t> last_erasure_index_{0};
  Mutex mutex_;
  uint64_t last_index_ ABSL_GUARDED_BY(mutex_) = 0;
  // Null while no feed reads the replica.
  std::unique_ptr<Log> log_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_RECENT_WRITES_H_
