// A member's data directory with its keys and engines, and the stages that look after them.
#ifndef FLOTILLA_PD_STORAGE_H_
#define FLOTILLA_PD_STORAGE_H_

#include <memory>
#include <optional>
#include <string>

#include "common/disk/disk_reserve.h"
#include "common/encryption/keeper.h"
#include "common/engine/options_updater.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/scrubber.h"
#include "common/raftlog/segment_log_engine.h"
#include "pd/data_dir.h"

namespace flotilla::pd {

struct Engines {
  std::unique_ptr<raftlog::SegmentLogEngine> log;
  std::unique_ptr<engine::RocksKvEngine> meta;
};

// Migrates the data in `dir` if they have an old format, and opens them, or creates them in a
// directory that is not marked (disk::MarkDatabases). The last two may be null.
absl::StatusOr<Engines> OpenEnginesIn(env::FileSystem& files, const encryption::KeyStore& keys,
                                      const std::string& dir, metrics::Registry* metrics = nullptr,
                                      env::FailStop* fail_stop = nullptr);

struct Storage {
  // What is pointed to must outlive the storage.
  struct Parts {
    env::FileSystem* files;
    const env::Clock* clock;
    metrics::Registry* metrics;
    env::FailStop* fail_stop;
    env::Scheduler* scheduler;
  };

  // REQUIRES: `dir` and `keys` are set.
  absl::Status OpenEngines(const Parts& parts);

  std::unique_ptr<DataDir> dir;
  std::unique_ptr<encryption::KeyStore> keys;
  std::unique_ptr<disk::DiskReserve> disk;
  Engines engines;
  std::unique_ptr<engine::Scrubber> scrubber;
  std::optional<engine::OptionsUpdater> options_updater;
  std::unique_ptr<encryption::Keeper> keeper;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_STORAGE_H_
