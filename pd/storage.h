// A member's data directory with its keys and engines, and the stages that look after them.
#ifndef FLOTILLA_PD_STORAGE_H_
#define FLOTILLA_PD_STORAGE_H_

#include <functional>
#include <memory>
#include <optional>

#include "common/base/release.h"
#include "common/disk/disk_reserve.h"
#include "common/encryption/keeper.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_table_format.h"
#include "common/engine/scrubber.h"
#include "common/raftlog/migrating_log_engine.h"
#include "pd/data_dir.h"

namespace flotilla::pd {

struct Storage {
  // What is pointed to must outlive the storage.
  struct Parts {
    env::FileSystem* files;
    const env::Clock* clock;
    metrics::Registry* metrics;
    env::FailStop* fail_stop;
    env::Scheduler* scheduler;
    // Whether the directory already refuses the releases that lack the feature.
    std::function<bool(const Feature&)> has;
  };

  // REQUIRES: `dir` and `keys` are set.
  absl::Status OpenEngines(const Parts& parts);

  std::unique_ptr<DataDir> dir;
  std::unique_ptr<encryption::KeyStore> keys;
  std::unique_ptr<disk::DiskReserve> disk;
  std::unique_ptr<raftlog::MigratingLogEngine> log_engine;
  std::unique_ptr<engine::RocksKvEngine> meta_engine;
  std::unique_ptr<engine::Scrubber> scrubber;
  std::optional<engine::OptionsUpdater> options_updater;
  std::unique_ptr<encryption::Keeper> keeper;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_STORAGE_H_
