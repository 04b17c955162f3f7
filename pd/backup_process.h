// Runs a scheduled backup with the program `flotilla` that lies beside this one. It gets PD's
// environment, and so the credentials for S3, and PD's certificate.
#ifndef FLOTILLA_PD_BACKUP_PROCESS_H_
#define FLOTILLA_PD_BACKUP_PROCESS_H_

#include <memory>
#include <string>

#include "pd/leader/backup_scheduler.h"
#include "pd/pd_config.h"

namespace flotilla::pd {

std::string BackupProgram();

// The process also ends with the calling thread. A failure to start it is the run's outcome. Only
// one run may exist at a time.
std::unique_ptr<BackupRun> StartBackupProcess(const std::string& program, const PdConfig& config,
                                              const backup::v1::Schedule& schedule);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_BACKUP_PROCESS_H_
