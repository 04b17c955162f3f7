// Recent log entries of the groups of one raft worker, so that the applier and slightly slow
// followers do not read the disk. Each group keeps its own, and the cache bounds their total size:
// the oldest entries of the worker go first.
//
// Not thread-safe: each raft worker owns one, with its share of the process' bytes.
#ifndef FLOTILLA_COMMON_RAFTLOG_ENTRY_CACHE_H_
#define FLOTILLA_COMMON_RAFTLOG_ENTRY_CACHE_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "common/base/fifo.h"
#include "common/base/ids.h"
#include "common/raft/types.h"

namespace flotilla::raftlog {

class EntryCache {
 public:
  // The cached entries of one group, which are the end of its log.
  class Group {
   public:
    // `cache` must outlive it.
    explicit Group(EntryCache* cache);
    ~Group();
    Group(const Group&) = delete;
    Group& operator=(const Group&) = delete;

    // Drops the entries at or after the first new index, then adds `entries`. If that would leave a
    // gap, all older entries are dropped too.
    void Append(const raft::EntryList& entries);
    // Drops the entries up to and including `index`.
    void TruncateTo(Index index);
    void Drop() { KeepFirst(0); }

    // Returns the entries [low, high), cut once `max_bytes` is passed. Returns fewer if only the
    // first ones are cached, and none if `low` is not.
    raft::EntryList Entries(Index low, Index high, uint64_t max_bytes) const;
    std::optional<Term> TermAt(Index index) const;
    std::optional<Index> FirstIndex() const {
      return entries_.empty() ? std::nullopt : std::optional(entries_.front().entry.index);
    }
    // The number of the append that brought the first entry. REQUIRES: there is one.
    uint64_t age() const { return entries_.front().age; }

   private:
    struct Cached {
      raft::Entry entry;
      uint64_t age = 0;
    };

    bool Has(Index index) const;
    void KeepFirst(size_t count);

    EntryCache* const cache_;
    Fifo<Cached> entries_;
    size_t place_;  // In the cache's list of groups.
  };

  explicit EntryCache(uint64_t capacity_bytes) : capacity_bytes_(capacity_bytes) {}

  uint64_t bytes() const { return bytes_; }
  uint64_t capacity_bytes() const { return capacity_bytes_; }

 private:
  void EvictOldest();

  const uint64_t capacity_bytes_;
  uint64_t bytes_ = 0;
  uint64_t appends_ = 0;
  std::vector<Group*> groups_;
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_ENTRY_CACHE_H_
