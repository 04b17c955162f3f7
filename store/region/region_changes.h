// Lists of the regions in which something has happened, so that periodic work need not walk over
// all of them. The RegionIndex owns it, and each LeaderWatch has a list.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REGION_REGION_CHANGES_H_
#define FLOTILLA_STORE_REGION_REGION_CHANGES_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"

namespace flotilla::store {

class RegionChanges {
 public:
  // A list that is not taken would grow with every region that has ever been here.
  static constexpr size_t kMaxListed = 1 << 18;

  struct List {
    bool wants_writes = false;
    // It stands for all regions, instead of `regions`.
    bool has_all = true;
    absl::flat_hash_set<RegionId> regions = {};
  };

  // The list is filled for as long as the result lives.
  std::shared_ptr<List> Subscribe(bool wants_writes);
  List Take(List& list);
  void Add(List& list, RegionId region_id);
  void AddAll(List& list);

  // The region has come or gone, or has another view, leader or term.
  void NoteChange(RegionId region_id);
  // Its data or its size have changed. These notes wait until a watch passes them on. `is_noted` is
  // set together with the note, so that whoever finds it set can rely on the note.
  void NoteWrite(RegionId region_id, std::atomic<bool>& is_noted);
  // Passes on the writes to the regions that are `wanted`. When it returns, that has happened to
  // all earlier notes, also to those that another thread had taken.
  void PassOnWrites(absl::FunctionRef<bool(RegionId)> wanted);

  // Its traffic has grown. One reader takes these notes, and clears their flags.
  void NoteTraffic(RegionId region_id, std::atomic<bool>& is_noted);
  std::vector<RegionId> TakeTraffic();

 private:
  static void AddLocked(List& list, RegionId region_id);

  // It is taken before the index's locks, and `mutex_` after them.
  Mutex passing_mutex_;
  Mutex mutex_;
  std::vector<std::weak_ptr<List>> lists_ ABSL_GUARDED_BY(mutex_);
  std::vector<RegionId> written_ ABSL_GUARDED_BY(mutex_);
  std::vector<RegionId> with_traffic_ ABSL_GUARDED_BY(mutex_);
};

// Notes a replica's writes and its traffic, each at most once until the note is taken.
class ActivityMark {
 public:
  // `changes` must outlive the calls of Set.
  void Attach(RegionChanges* changes, RegionId region_id) {
    region_id_ = region_id;
    changes_ = changes;
    Clear();
    ClearTraffic();
    SetTraffic();
  }
  void Set() {
    if (!is_set_.load()) [[unlikely]]
      changes_.load()->NoteWrite(region_id_, is_set_);
  }
  void SetTraffic() {
    if (!has_traffic_.load()) [[unlikely]]
      changes_.load()->NoteTraffic(region_id_, has_traffic_);
  }
  // REQUIRES: it is attached.
  void Clear() { is_set_ = false; }
  void ClearTraffic() { has_traffic_ = false; }

 private:
  std::atomic<bool> is_set_{true};
  std::atomic<bool> has_traffic_{true};
  std::atomic<RegionChanges*> changes_{nullptr};
  std::atomic<RegionId> region_id_{};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_REGION_CHANGES_H_
