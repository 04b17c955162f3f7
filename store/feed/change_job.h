// Reads one piece of a feed from a snapshot: the versions between two timestamps, or the contents
// at one. With a bookmark it looks only at the keys that were written since; otherwise it scans.
//
// ChangeJob has what all keys share: which ones to look at, where the piece ends, deleted ranges,
// and the next bookmark. key_changes.cc has the versions of one key.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_FEED_CHANGE_JOB_H_
#define FLOTILLA_STORE_FEED_CHANGE_JOB_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "flotilla/feed.pb.h"
#include "store/format/key_codec.h"
#include "store/range/range_job.h"
#include "store/range/region_snapshot.h"

namespace flotilla::store {

class ChangeJob : public RangeJob {
 public:
  // All must outlive the job.
  struct Parts {
    const feed::v1::ReadRequest* request;
    feed::v1::ReadResponse* response;
    RegionSnapshot* snapshot;
    // Of engine keys in the region; they ascend.
    const std::vector<KeyRange>* ranges;
    const KeyCodec* codec;
    int64_t now_ms;
    std::shared_ptr<RecentWrites::StoreBytes> recent_bytes;
  };
  static absl::StatusOr<std::unique_ptr<RangeJob>> Open(const Parts& parts);

  absl::Status Step(engine::Budget& budget) final;
  uint64_t held_bytes() const final { return bytes_; }

 protected:
  explicit ChangeJob(const Parts& parts) : parts_(parts) {}

  // Begins to read a range, or the single key at its start.
  virtual void Seek(const KeyRange& range, bool is_one_key) = 0;
  // Reads on, and may pause. OK: the range has ended, or is_full().
  virtual absl::Status Read(engine::Budget& budget) = 0;

  // The timestamp up to which the caller has the changes of this key.
  uint64_t AfterFor(std::string_view engine_key) const;
  // Adds an event, whose values the caller sets before it calls EndEvent.
  absl::StatusOr<feed::v1::Event*> BeginEvent(std::string_view engine_key, uint64_t timestamp);
  void EndEvent();
  absl::Status EndKey(std::string_view engine_key);
  // The next read must look at the key again.
  void KeepPending(std::string_view engine_key);
  bool is_full() const { return !response().resume_key().empty(); }

  const feed::v1::ReadRequest& request() const { return *parts_.request; }
  feed::v1::ReadResponse& response() const { return *parts_.response; }
  RegionSnapshot& snapshot() const { return *parts_.snapshot; }
  int64_t now_ms() const { return parts_.now_ms; }

 private:
  absl::Status Begin();
  bool SeekNext();
  absl::Status Finish();
  absl::Status AddErasure(const Erasure& erasure);
  bool MayHaveLostChanges(const Erasure& erasure) const;

  const Parts parts_;
  // The only keys that can have changes. None: any key.
  std::optional<std::vector<std::string>> written_;
  // The next one of `written_` or of the ranges.
  size_t next_ = 0;
  bool is_reading_ = false;
  std::string first_key_;
  uint64_t keys_ = 0;
  uint64_t bytes_ = 0;
  std::vector<std::string> pending_;
  size_t pending_bytes_ = 0;
};

// In key_changes.cc.
std::unique_ptr<ChangeJob> NewTxnChangeJob(const ChangeJob::Parts& parts);
std::unique_ptr<ChangeJob> NewRawChangeJob(const ChangeJob::Parts& parts);

// A bookmark does not outlive a change of members, because `flotilla recover` uses indexes again.
bool IsBookmarkOf(const feed::v1::Bookmark& bookmark, const Region& region);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FEED_CHANGE_JOB_H_
