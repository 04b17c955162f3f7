// The Raft log of a simulated host: the production engine on segments, in files that are kept in
// memory. It is always open, so that checks can read the log of a host that is down.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_NODE_LOG_DISK_H_
#define FLOTILLA_TESTS_SIM_NODE_LOG_DISK_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "common/env/random.h"
#include "common/raftlog/segment_log_engine.h"
#include "tests/memory/memory_file_system.h"

namespace flotilla::sim {

class LogDisk {
 public:
  explicit LogDisk(uint64_t segment_bytes);

  // DataLoss: the log was found damaged after the last crash, and there is no engine.
  absl::Status status() const { return engine_.status(); }
  // A crash replaces it. REQUIRES: status() is OK.
  raftlog::LogEngine& engine() const { return **engine_; }
  uint64_t bytes() const { return files_.TotalBytes(); }

  // The write that meets the error may be torn by the crash that follows. OK takes it back.
  void FailNextSync(absl::Status status) { files_.FailNextUpdateSync(std::move(status)); }
  // Power is cut, and the engine recovers from what is left.
  void Crash(env::Random random);
  // Holds what a power cut now would leave of `other`.
  void CopyDurable(const LogDisk& other);
  // Flips a bit of an entry that is still needed, or of the head of its frame. Returns where;
  // empty: there is no such entry.
  std::string Damage(env::Random& random);

 private:
  void Close();
  void Open();

  env::MemoryFileSystem files_;
  raftlog::SegmentLogOptions options_;
  absl::StatusOr<std::unique_ptr<raftlog::SegmentLogEngine>> engine_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_NODE_LOG_DISK_H_
