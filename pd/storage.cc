#include "pd/storage.h"

#include "common/base/status_macros.h"
#include "common/env/random.h"
#include "pd/core_options.h"

namespace flotilla::pd {

absl::Status Storage::OpenEngines(const Parts& parts) {
  const auto having = [&parts](const Feature& feature) {
    return [has = parts.has, feature] { return has(feature); };
  };
  RETURN_IF_ERROR(keys->MaybeBeginInNewDirectory(parts.clock->WallMillis()));
  if (keys->encrypts()) RETURN_IF_ERROR(dir->Require(*parts.files, features::kEncryption));
  raftlog::MigratingLogOptions log = LogEngineOptions();
  log.rocks.metrics = parts.metrics;
  log.rocks.fail_stop = log.segments.fail_stop = parts.fail_stop;
  log.segments.salt = env::Random(env::Random::SystemSeed()).Next();
  log.segments.keys = keys->keyring();
  log.may_migrate = having(features::kPdLogSegments);
  ASSIGN_OR_RETURN(log_engine, raftlog::MigratingLogEngine::Open(parts.files, parts.clock,
                                                                 dir->log_path(), log));
  parts.scheduler->Add(log_engine.get());
  engine::RocksKvOptions meta = MetaEngineOptions();
  meta.metrics = parts.metrics;
  meta.fail_stop = parts.fail_stop;
  meta.keys = keys->keyring();
  ASSIGN_OR_RETURN(meta_engine, engine::RocksKvEngine::Open(dir->meta_path(), meta));
  scrubber = std::make_unique<engine::Scrubber>(engine::Scrubber::Parts{
      meta_engine.get(), parts.files, parts.clock, parts.metrics, parts.fail_stop, kScrubInterval});
  parts.scheduler->Add(scrubber.get());
  parts.scheduler->Add(&options_updater.emplace(meta_engine.get(), parts.clock, parts.fail_stop,
                                                having(features::kTableFormat6)));
  keeper = std::make_unique<encryption::Keeper>(
      keys.get(),
      encryption::Retirer::Parts{meta_engine.get(), log_engine.get(), parts.clock, parts.fail_stop},
      having(features::kEncryption), parts.metrics);
  keeper->AddStages(*parts.scheduler);
  return absl::OkStatus();
}

}  // namespace flotilla::pd
