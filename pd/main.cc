// flotilla-pd: a member of the placement driver.
#include <signal.h>
#include <sys/time.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <optional>
#include <string>

#include "common/base/json_log.h"
#include "common/base/log.h"
#include "common/base/log_queue.h"
#include "common/config/command_line.h"
#include "common/config/option_set.h"
#include "common/encryption/key_store.h"
#include "common/engine/engine_version.h"
#include "common/env/fail_stop.h"
#include "common/env/process.h"
#include "common/rpc/process.h"
#include "pd/pd.h"
#include "pd/pd_config.h"

namespace {

// Replaces this process by the same program with the same options: process managers see no restart.
void StartAnew(char** argv) {
  LOG_INFO("flotilla-pd: restarting itself");
  flotilla::base::FlushLogs();
  // The timer of a CPU profile would survive, and its signal would end the new program.
  signal(SIGPROF, SIG_IGN);
  const itimerval no_timer{};
  setitimer(ITIMER_PROF, &no_timer, nullptr);
  // Most are closed by exec anyway; a listening socket that stays open would take the port.
  close_range(3, ~0u, CLOSE_RANGE_CLOEXEC);
  constexpr char kProgram[] = "/proc/self/exe";
  std::error_code error;
  // By its name, which process lists show; by the link if the file was replaced meanwhile.
  execv(std::filesystem::read_symlink(kProgram, error).c_str(), argv);
  execv(kProgram, argv);
  LOG_ERROR("flotilla-pd: could not restart itself, start it again");
}

void PrintFailure(const absl::Status& why) {
  flotilla::base::PrintLastLine("flotilla-pd: " +
                                flotilla::base::AsLogged(std::string(why.message())));
}

// Less than the 10 s after which a process manager kills the process.
constexpr std::chrono::seconds kDrainLimit{8};

}  // namespace

int main(int argc, char** argv) {
  using flotilla::pd::Pd;
  using flotilla::pd::PdConfig;

  flotilla::rpc::SetUpProcess();
  PdConfig config;
  flotilla::config::OptionSet options("flotilla-pd",
                                      "A member of the placement driver of a Flotilla cluster.");
  flotilla::pd::AddOptions(options, config);
  if (const std::optional<int> exit_code =
          options.HandleCommandLine(argc, argv, std::cout, std::cerr)) {
    if (flotilla::config::AsksForVersion(options, argc, argv)) {
      std::cout << "storage engine: " << flotilla::engine::EngineVersion() << "\n";
    }
    return *exit_code;
  }
  flotilla::base::LogOptions log_options;
  log_options.level = config.log.level;
  log_options.file = config.log.file;
  log_options.redacts = config.encryption.RedactsLogs();
  flotilla::encryption::MaybeForbidCoreDumps(config.encryption);
  if (const absl::Status status = flotilla::base::InitLogging(log_options); !status.ok()) {
    std::cerr << "flotilla-pd: " << status.message() << "\n";
    return 1;
  }
  flotilla::base::SetLogFormat(config.log.format);
  flotilla::env::TakeSignals();
  flotilla::env::QueueLogLines();
  LOG_INFO("PD member: starting, data in {}", config.data_dir);
  for (const std::string& note : options.Notes()) LOG_INFO("{}", note);
  for (const std::string& warning : options.Warnings()) LOG_WARN("{}", warning);

  const bool logs_elsewhere = !config.log.file.empty();
  auto pd = Pd::Start(config, options.ToJson(), [logs_elsewhere, argv](const absl::Status& why) {
    if (absl::IsAborted(why)) StartAnew(argv);
    LOG_ERROR("PD member: stopping: {}", why.ToString());
    flotilla::base::FlushLogs();
    if (logs_elsewhere) PrintFailure(why);
    // It does not take part in Raft: an orderly shutdown is not needed.
    std::_Exit(flotilla::env::ExitCodeOf(why));
  });
  if (!pd.ok()) {
    LOG_ERROR("PD member: cannot start: {}", pd.status().ToString());
    flotilla::base::FlushLogs();
    if (!config.log.file.empty()) PrintFailure(pd.status());
    return flotilla::env::ExitCodeOf(pd.status());
  }
  const int signal_number = flotilla::env::AwaitStop([&] {
    flotilla::rpc::OnHangup(options, argc, argv,
                            [&](auto& changed) { (*pd)->Reload(config, changed); });
  });
  LOG_INFO("PD member: stopping on signal {}", signal_number);
  (*pd)->Drain(kDrainLimit);
  pd->reset();
  LOG_INFO("PD member: stopped");
  flotilla::base::FlushLogs();
  return 0;
}
