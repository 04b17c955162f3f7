// flotilla-store: a store of a cluster. See --help.
#include <atomic>
#include <cstdlib>
#include <iostream>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "common/allocator/allocator.h"
#include "common/base/bytes.h"
#include "common/base/json_log.h"
#include "common/base/log.h"
#include "common/base/log_queue.h"
#include "common/base/mutex.h"
#include "common/config/command_line.h"
#include "common/config/option_set.h"
#include "common/encryption/key_store.h"
#include "common/engine/engine_version.h"
#include "common/env/fail_stop.h"
#include "common/env/process.h"
#include "common/env/thread_scheduler.h"
#include "common/metrics/process.h"
#include "common/rpc/process.h"
#include "store/config/memory_watch.h"
#include "store/config/store_config.h"
#include "store/store.h"

namespace flotilla::store {
namespace {

// A drained store exits before process managers kill it.
constexpr env::Duration kDrainLimit = std::chrono::seconds(8);
// They take about 120 MiB more.
constexpr uint64_t kMinBudgetForHugePages = uint64_t{4} << 30;

// Options that change on SIGHUP, perhaps while the store is still starting. Thread-safe.
class Reloader {
 public:
  // `config` is what `options` write to.
  Reloader(config::OptionSet* options, const StoreConfig* config)
      : options_(options), config_(config) {}

  void OnHangup(int argc, const char* const* argv) {
    MutexLock lock(mutex_);
    const auto apply =
        [this](std::vector<std::string>& changed) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
          if (store_ != nullptr) return store_->Reload(*config_, changed);
          missed_.insert(changed.begin(), changed.end());
          // But for the log's level, which counts at once.
          std::erase_if(changed, [](const std::string& name) { return name != "log.level"; });
        };
    rpc::OnHangup(*options_, argc, argv, apply);
  }
  // It serves now.
  void SetStore(Store* store) {
    MutexLock lock(mutex_);
    store_ = store;
    if (missed_.empty()) return;
    std::vector<std::string> changed(missed_.begin(), missed_.end());
    store->Reload(*config_, changed);
    for (const std::string& name : changed) LOG_INFO("{} takes effect at the next start", name);
  }

 private:
  config::OptionSet* const options_;
  const StoreConfig* const config_;
  Mutex mutex_;
  Store* store_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::set<std::string> missed_ ABSL_GUARDED_BY(mutex_);
};

int Run(int argc, char** argv) {
  rpc::SetUpProcess();
  StoreConfig config;
  config::OptionSet options("flotilla-store", "A store of a Flotilla cluster: it holds regions.");
  AddOptions(options, config);
  if (auto exit_code = options.HandleCommandLine(argc, argv, std::cout, std::cerr)) {
    if (config::AsksForVersion(options, argc, argv)) {
      std::cout << "storage engine: " << engine::EngineVersion() << "\n";
    }
    return *exit_code;
  }
  // With thousands of regions, most accesses to memory would miss the CPU's table of pages.
  if (config.memory.budget_bytes >= kMinBudgetForHugePages)
    UseHugePages(config.memory.budget_bytes);
  base::LogOptions log;
  log.level = config.live.log_level;
  log.file = config.log.file;
  log.redacts = config.encryption.RedactsLogs();
  encryption::MaybeForbidCoreDumps(config.encryption);
  if (auto status = base::InitLogging(log); !status.ok()) {
    std::cerr << "flotilla-store: " << status.message() << "\n";
    return EXIT_FAILURE;
  }
  base::SetLogFormat(config.log.format);
  env::TakeSignals();
  env::QueueLogLines();
  for (const std::string& note : options.Notes()) LOG_INFO("{}", note);
  for (const std::string& warning : options.Warnings()) LOG_WARN("{}", warning);

  // Until the store serves, stopping it abruptly is safe: the next start resumes every step.
  std::atomic<bool> serves{false};
  std::atomic<bool> stop{false};
  const StoreConfig started_with = config;
  const std::string config_json = options.ToJson();
  Reloader reloader(&options, &config);
  std::thread waiter([&] {
    const int received = env::AwaitStop([&] { reloader.OnHangup(argc, argv); });
    LOG_INFO("store: stopping on signal {}", received);
    base::FlushLogs();
    if (!serves) std::_Exit(EXIT_SUCCESS);
    stop = true;
    stop.notify_all();
  });

  const env::SystemClock clock;
  MemoryWatch memory(started_with.memory.budget_bytes, &clock, &metrics::ResidentBytes,
                     &KeepFreedMemory);
  env::ThreadScheduler memory_thread(&clock);
  memory_thread.Add(&memory);
  memory_thread.Start();

  auto store = Store::Start(started_with, config_json);
  if (!store.ok()) {
    if (!started_with.log.file.empty()) LOG_ERROR("{}", store.status().ToString());
    base::PrintLastLine("flotilla-store: " + base::AsLogged(FromAbsl(store.status().message())));
    std::_Exit(env::ExitCodeOf(store.status()));
  }
  reloader.SetStore(store->get());
  serves = true;
  stop.wait(false);
  waiter.join();
  (*store)->Drain(kDrainLimit);
  store->reset();
  base::FlushLogs();
  return EXIT_SUCCESS;
}

}  // namespace
}  // namespace flotilla::store

int main(int argc, char** argv) { return flotilla::store::Run(argc, argv); }
