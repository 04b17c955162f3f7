// Reads all tables and blob files of an engine at intervals, so that damage in data that no client
// reads is found while the other replicas are still intact. Damage stops the process, as it does
// when a read finds it.
//
// A pass verifies the files that exist when it begins, in the order of their numbers, and then the
// manifest. Its position is saved in the file SCRUB of the engine's directory, so that it continues
// after a restart.
//
// Thread: its own, because each step reads a whole file. Stop and SetInterval are thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_SCRUBBER_H_
#define FLOTILLA_COMMON_ENGINE_SCRUBBER_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/tunable.h"
#include "common/engine/rocks_verify.h"
#include "common/env/clock.h"
#include "common/env/fail_stop.h"
#include "common/env/file_system.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"

namespace flotilla::engine {

class RocksKvEngine;

class Scrubber final : public env::Stage {
 public:
  // The pause after the start of the process, after a failure, and between looks at the wall clock,
  // unless the interval is shorter. The position is saved as often.
  static constexpr env::Duration kPause = std::chrono::minutes(1);

  // What is pointed to must outlive the scrubber.
  struct Parts {
    RocksKvEngine* engine = nullptr;
    env::FileSystem* files = nullptr;
    const env::Clock* clock = nullptr;
    metrics::Registry* metrics = nullptr;
    env::FailStop* fail_stop = nullptr;
    // From the beginning of one pass to that of the next; 0: never. A change counts from the end of
    // the current pause.
    Tunable<env::Duration> interval = env::Duration::zero();
    // Called with the size of each piece that was read; may block to throttle. Null: not throttled.
    std::function<void(uint64_t bytes)> on_read = nullptr;
  };
  explicit Scrubber(Parts parts);

  std::string_view name() const override { return "scrub"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override;
  bool in_background() const override { return true; }

  // Aborts the running step and prevents further ones.
  void Stop() { stopped_ = true; }

 private:
  // Times are by the wall clock.
  struct Progress {
    uint64_t begun_ms = 0;     // When the latest pass began; 0: there was none.
    uint64_t finished_ms = 0;  // When the last complete pass ended, or else the first start.
    // The files with numbers in [next_file, end_file) remain. Both are 0 between passes.
    uint64_t next_file = 0;
    uint64_t end_file = 0;
  };

  env::Duration Pause() const;
  uint64_t WallMillis() const;
  std::string Path() const;
  void Load();
  void Save();
  bool IsDue() const;
  void ListRemaining();
  absl::Status VerifyNext();
  absl::Status Finish();
  void Describe(metrics::Samples& samples) const;

  const Parts parts_;
  metrics::Counter& read_bytes_;
  metrics::Counter& passes_;
  metrics::Counter& failures_;
  metrics::Gauge& pending_bytes_;
  std::atomic<bool> stopped_{false};
  Progress progress_;
  std::atomic<uint64_t> finished_ms_{0};  // A copy for the metrics.
  std::vector<DataFile> remaining_;       // The next one is last.
  env::Instant next_;
  env::Instant saved_;
  const metrics::Source source_;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_SCRUBBER_H_
