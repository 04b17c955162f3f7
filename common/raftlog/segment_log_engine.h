// A log engine on files of its own: each Write is one frame at the end of the newest segment, one
// write and one sync. Segments are written over again when nothing in them is needed, which syncs
// faster than files that grow. Where entries lie is kept in memory, their payloads are not.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RAFTLOG_SEGMENT_LOG_ENGINE_H_
#define FLOTILLA_COMMON_RAFTLOG_SEGMENT_LOG_ENGINE_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "common/base/mutex.h"
#include "common/base/units.h"
#include "common/env/clock.h"
#include "common/env/fail_stop.h"
#include "common/env/file_system.h"
#include "common/env/updatable_file.h"
#include "common/metrics/registry.h"
#include "common/raftlog/log_engine.h"
#include "common/raftlog/segment_format.h"
#include "common/raftlog/segment_index.h"

namespace flotilla::raftlog {

struct SegmentLogOptions {
  // A segment is this long, unless a single write is longer.
  uint64_t segment_bytes = 16 * kMiB;
  // Segments of this size in all are reclaimed at a time; further writes continue with the rest.
  uint64_t max_reclaimed_bytes = 32 * kMiB;
  // The salt of a new log: any number that clients cannot know.
  uint64_t salt = 0;
  // A new log starts at this DurablePosition.
  uint64_t first_position = 0;
  // False: a directory without a log is damaged.
  bool create = true;
  // Null: no segment is encrypted. It must outlive the engine.
  const crypt::Keyring* keys = nullptr;
  // For tests: how segments are opened.
  env::UpdatableFileOpener open = env::OpenUpdatableFile;
  // For simulations, which have no threads: the flush preparation runs in the Write that fills a
  // segment.
  bool prepares_in_write = false;
  // Notified of a damaged entry; if null, only the reader gets the error.
  env::FailStop* fail_stop = nullptr;
  // Null: the size of the files is not reported.
  metrics::Registry* metrics = nullptr;
};

class SegmentLogEngine final : public LogEngine {
 public:
  // Opens or creates the log in directory `path`. DataLoss when it is damaged; Unavailable when
  // another process has it open. `files` must outlive it.
  static absl::StatusOr<std::unique_ptr<SegmentLogEngine>> Open(env::FileSystem* files,
                                                                const std::string& path,
                                                                const SegmentLogOptions& options);
  ~SegmentLogEngine() override;

  absl::Status Write(const LogBatch& batch) override;
  absl::Status Probe() override;
  absl::StatusOr<std::map<RegionId, GroupState>> LoadAll() const override;
  absl::StatusOr<GroupState> Load(RegionId region_id) const override;
  absl::StatusOr<raft::EntryList> Entries(RegionId region_id, Index low, Index high,
                                          uint64_t max_bytes) const override;
  absl::StatusOr<Term> TermAt(RegionId region_id, Index index) const override;
  absl::StatusOr<bool> HasConfChange(RegionId region_id, Index low, Index high) const override;
  void SetFlushPreparation(FlushPreparation preparation) override;
  void ExpectTruncationsOf(uint64_t bytes) override { truncation_bytes_ = bytes; }
  uint64_t ApproximateBytes() const override { return bytes_; }
  bool IsReclaiming() const override { return is_reclaiming_; }
  crypt::BytesByKey BytesByKey() const override;
  absl::StatusOr<uint64_t> RewriteOldKeys() override;
  uint64_t DurablePosition() const override { return position_; }

  // Reclaims all segments but a new one. For tests and benchmarks.
  absl::Status Compact();

 private:
  class Preparer;
  // All frames of a file have one key, also those from before it was recycled.
  struct Segment {
    uint32_t number = 0;
    uint64_t bytes = 0;
    std::shared_ptr<env::UpdatableFile> file;
    uint64_t key_id = crypt::kNoKey;
    // Set once it has a frame that is needed, or is about to get one.
    crypt::DataKeyPtr key = nullptr;
  };

  SegmentLogEngine(env::FileSystem* files, std::string path, const SegmentLogOptions& options);
  std::string PathOf(uint32_t number) const;

  absl::Status Recover();
  absl::Status ReadSalt(bool is_new);
  absl::StatusOr<std::vector<Segment>> OpenSegments() const;
  // Reads from the last frame which segment is the oldest one that is still needed.
  absl::StatusOr<uint32_t> OldestNeeded(const std::vector<Segment>& segments) const;
  absl::Status ReplayAll() ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_, mutex_);
  absl::Status Replay(Segment& segment, std::string_view data, bool is_newest)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_, mutex_);
  // Applies the frame at `offset`. `read` holds the bytes read from there on, and is checked; it is
  // empty if the frame was just written.
  void Apply(FrameReader frame, const Segment& segment, uint64_t offset, std::string_view read)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  // `moved`: the entries are copies from the oldest segment, which is reclaimed.
  absl::Status WriteFrame(const LogBatch& batch, bool moved)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  absl::Status BeginSegment() ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  // These are in segment_log_engine_keys.cc. FollowKey gives the newest segment the current key.
  crypt::DataKeyPtr CurrentKey() const;
  absl::Status ReadKeyId(Segment& segment) const;
  absl::Status FollowKey() ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  absl::Status RemoveFreeSegmentsWithout(uint64_t key_id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  absl::Status GiveUpOld(bool at_any_cost) ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);
  // Rewrites what is still needed of the oldest segment. False: that is too much, so it is kept.
  absl::StatusOr<bool> GiveUpOldest(bool at_any_cost) ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_);

  bool IsFarTooLarge() const;
  // Whether the oldest segment is reclaimed now, if `bytes` of it have to be copied.
  bool IsWorthCopying(uint64_t bytes) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(writing_, mutex_);

  absl::Status StopIfDamaged(const absl::Status& status) const;

  env::FileSystem* const files_;
  const std::string path_;
  const SegmentLogOptions options_;
  uint64_t salt_ = 0;
  std::unique_ptr<env::FileLock> lock_;
  std::atomic<uint64_t> position_{0};  // The sequence number of the last frame.
  std::atomic<uint64_t> bytes_{0};     // The total size of all files.
  std::atomic<bool> is_reclaiming_{false};
  std::atomic<uint64_t> truncation_bytes_{0};

  // Held by the current write until its sync has ended.
  mutable Mutex writing_;
  std::string frame_ ABSL_GUARDED_BY(writing_);    // Its memory is reused.
  uint64_t offset_ ABSL_GUARDED_BY(writing_) = 0;  // Where the next frame begins.
  std::vector<Segment> free_ ABSL_GUARDED_BY(writing_);

  // Taken after writing_. Raft workers take it too, so it is never held while the disk works.
  mutable Mutex mutex_;
  SegmentIndex index_ ABSL_GUARDED_BY(mutex_);
  // The segments that are needed, without a gap. The last one is written to.
  std::map<uint32_t, Segment> segments_ ABSL_GUARDED_BY(mutex_);

  const metrics::Source size_metric_;

  // Destroyed first: it may write until then.
  std::unique_ptr<Preparer> preparer_ ABSL_GUARDED_BY(writing_);
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_SEGMENT_LOG_ENGINE_H_
