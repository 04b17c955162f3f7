// Limits the engine reads that a thread makes while the attempt exists. A thread that serves others
// first tries a read in memory, and has it repeated elsewhere if that is not enough.
//
// The limits belong to the thread, because they must reach RocksDB's files, and because the attempt
// has to learn of every failed read, also of one whose error some layer turns into an answer.
//
// Not thread-safe. Iterators that were made during an attempt must not outlive it.
#ifndef FLOTILLA_COMMON_ENGINE_READ_ATTEMPT_H_
#define FLOTILLA_COMMON_ENGINE_READ_ATTEMPT_H_

#include <cstdint>

#include "absl/status/status.h"

namespace flotilla::engine {

class ReadAttempt {
 public:
  // A read that misses the page cache makes the kernel fetch the data, without waiting for them.
  enum class Reach { kMemory, kPageCache, kDisk };

  // `max_bytes` limits the values that gets return, all together.
  explicit ReadAttempt(Reach reach, uint64_t max_bytes = UINT64_MAX);
  ~ReadAttempt();
  ReadAttempt(const ReadAttempt&) = delete;
  ReadAttempt& operator=(const ReadAttempt&) = delete;

  // A read has met a limit, so whatever was computed from the reads must be dropped.
  bool has_failed() const { return has_failed_; }
  // That limit was the reach.
  bool has_missed() const { return has_missed_; }
  uint64_t spent_bytes() const { return spent_bytes_; }

  // These are about the calling thread's attempt. Without one, nothing is limited.
  static Reach CurrentReach();
  static bool MayUseDisk() { return CurrentReach() == Reach::kDisk; }
  static bool HasFailed();
  // An engine returns this error for a read that needs the disk and may not use it.
  static absl::Status OnMiss();
  // An engine calls it before it copies a value.
  static absl::Status Spend(uint64_t bytes);

 private:
  ReadAttempt* const outer_;
  const Reach reach_;
  const uint64_t max_bytes_;
  uint64_t spent_bytes_ = 0;
  bool has_failed_ = false;
  bool has_missed_ = false;
};

// Marks the time in which the calling thread waits for the disk, so that its pool can give the core
// to another thread.
class DiskWait {
 public:
  class Listener {
   public:
    // `is_large`: the read may return megabytes.
    virtual void OnWaitBegun(bool is_large) = 0;
    virtual void OnWaitEnded() = 0;

   protected:
    ~Listener() = default;
  };

  // For its lifetime, `listener` learns of the calling thread's waits.
  class Watch {
   public:
    explicit Watch(Listener* listener);
    ~Watch();
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;

   private:
    Listener* const outer_;
  };

  static bool IsWatched();

  explicit DiskWait(bool is_large);
  ~DiskWait();
  DiskWait(const DiskWait&) = delete;
  DiskWait& operator=(const DiskWait&) = delete;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_READ_ATTEMPT_H_
