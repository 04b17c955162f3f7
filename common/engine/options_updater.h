// The only stage that changes the options of an open engine. It calls RocksKvEngine::FitSizes, and
// gives new tables partitions once the files exceed `partition_above_bytes`: they slow down reads
// from the cache, and pay only when whole filters and indexes would crowd it.
//
// Thread: its own.
#ifndef FLOTILLA_COMMON_ENGINE_OPTIONS_UPDATER_H_
#define FLOTILLA_COMMON_ENGINE_OPTIONS_UPDATER_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "common/env/clock.h"
#include "common/env/stage.h"

namespace flotilla::engine {

class RocksKvEngine;

class OptionsUpdater final : public env::Stage {
 public:
  // The pointers must outlive it.
  OptionsUpdater(RocksKvEngine* engine, const env::Clock* clock,
                 uint64_t partition_above_bytes = UINT64_MAX)
      : engine_(engine),
        clock_(clock),
        partition_above_bytes_(partition_above_bytes),
        next_(clock->Now()) {}

  std::string_view name() const override { return "engine-options"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_; }
  bool in_background() const override { return true; }

 private:
  RocksKvEngine* const engine_;
  const env::Clock* const clock_;
  const uint64_t partition_above_bytes_;
  env::Instant next_;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_OPTIONS_UPDATER_H_
