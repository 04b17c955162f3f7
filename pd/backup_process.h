// Runs a scheduled backup with the program `flotilla` that lies beside this one. It gets PD's
// environment, and so the credentials for S3, and PD's certificate.
#ifndef FLOTILLA_PD_BACKUP_PROCESS_H_
#define FLOTILLA_PD_BACKUP_PROCESS_H_

#include <functional>
#include <memory>
#include <string>

#include "pd/leader/backup_scheduler.h"
#include "pd/pd_config.h"

namespace flotilla::pd {

std::string BackupProgram();

// Returns BackupScheduler::Parts::start, for one thread. The processes also end with that thread. A
// failure to start one is the run's outcome.
std::function<std::unique_ptr<BackupRun>(const backup::v1::Schedule&, bool is_log)> BackupStarter(
    const std::string& program, const PdConfig& config);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_BACKUP_PROCESS_H_
