// What outlives the processes of a simulated host: its disk.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_NODE_DISK_H_
#define FLOTILLA_TESTS_SIM_NODE_DISK_H_

#include <cstdint>
#include <memory>
#include <string>

#include "common/env/random.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"
#include "tests/sim/node/log_disk.h"

namespace flotilla::sim {

struct DiskOptions {
  uint64_t flush_at_bytes = 64 << 20;
  // Whenever a segment of the log is full, the data are flushed and all logs truncated.
  uint64_t segment_bytes = 256 << 10;
  // That a read of the data is not in memory, and how long such a read may then wait.
  double miss_chance = 0;
  env::Duration max_read_time = {};
};

struct Disk {
  explicit Disk(const DiskOptions& options)
      : options(options),
        engine(&files, engine::MemoryKvOptions{.flush_at_bytes = options.flush_at_bytes}),
        log(options.segment_bytes) {}

  // What a power cut now would leave, on another disk.
  std::unique_ptr<Disk> Copy() const {
    auto copy = std::make_unique<Disk>(options);
    copy->files.CopyDurable(files);
    copy->engine.CopyFlushed(engine);
    copy->log.CopyDurable(log);
    return copy;
  }
  // The next write of the log, or the next flush of the data, fails, and the process with it. The
  // failed write of the log is on the disk in whole, in part or not at all.
  void FailNextSync(env::Random& random) {
    if (random.Chance(0.3)) return engine.FailNextFlush(true);
    log.FailNextSync(absl::InternalError("fdatasync: input/output error"));
  }
  // A bit flips in an entry of a log, or in a row of the data. Returns where; empty: there is
  // nothing on the disk yet.
  std::string Damage(env::Random& random);
  // All is well again, but for damage.
  void Heal() {
    engine.FailNextFlush(false);
    log.FailNextSync(absl::OkStatus());
    files.SetCapacity(UINT64_MAX);
  }
  // Power is cut: what was not durable is lost, or some of it.
  void Crash(env::Random random) {
    const size_t unflushed = engine.UnflushedWrites();
    const bool a_flush_had_ended = random.Chance(0.3);
    engine.Crash(a_flush_had_ended ? random.Uniform(unflushed + 1) : 0);
    log.Crash(random.Fork("log"));
    files.CrashTorn(random);
    engine.SetFailStop(nullptr);
    engine.SetCache(nullptr);
  }

  const DiskOptions options;
  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine;
  LogDisk log;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_NODE_DISK_H_
