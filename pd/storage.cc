#include "pd/storage.h"

#include "common/base/status_macros.h"
#include "common/disk/database_mark.h"
#include "common/env/random.h"
#include "common/upgrade/upgrade.h"
#include "pd/core_options.h"

namespace flotilla::pd {

absl::StatusOr<Engines> OpenEnginesIn(env::FileSystem& files, const encryption::KeyStore& keys,
                                      const std::string& dir, metrics::Registry* metrics,
                                      env::FailStop* fail_stop) {
  raftlog::SegmentLogOptions log;
  log.segment_bytes = 4 * kMiB;
  log.salt = env::Random(env::Random::SystemSeed()).Next();
  log.keys = keys.keyring();
  RETURN_IF_ERROR(upgrade::Migrate(files, dir, log));
  log.create = !disk::IsMarked(files, dir);
  engine::RocksKvOptions meta = MetaEngineOptions();
  meta.keys = keys.keyring();
  log.metrics = meta.metrics = metrics;
  log.fail_stop = meta.fail_stop = fail_stop;
  Engines engines;
  ASSIGN_OR_RETURN(engines.log,
                   raftlog::SegmentLogEngine::Open(&files, dir + "/log/segments", log));
  ASSIGN_OR_RETURN(engines.meta, engine::RocksKvEngine::Open(dir + "/meta", meta));
  return engines;
}

absl::Status Storage::OpenEngines(const Parts& parts) {
  RETURN_IF_ERROR(keys->MaybeBegin(parts.clock->WallMillis()));
  ASSIGN_OR_RETURN(engines,
                   OpenEnginesIn(*parts.files, *keys, dir->path(), parts.metrics, parts.fail_stop));
  scrubber = std::make_unique<engine::Scrubber>(
      engine::Scrubber::Parts{engines.meta.get(), parts.files, parts.clock, parts.metrics,
                              parts.fail_stop, kScrubInterval});
  parts.scheduler->Add(scrubber.get());
  parts.scheduler->Add(&options_updater.emplace(engines.meta.get(), parts.clock));
  keeper = std::make_unique<encryption::Keeper>(
      keys.get(),
      encryption::Retirer::Parts{engines.meta.get(), engines.log.get(), parts.clock,
                                 parts.fail_stop},
      parts.metrics);
  keeper->AddStages(*parts.scheduler);
  return absl::OkStatus();
}

}  // namespace flotilla::pd
