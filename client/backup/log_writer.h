// Keeps a continuous log: a named feed whose changes go to a location every few seconds.
#ifndef FLOTILLA_CLIENT_BACKUP_LOG_WRITER_H_
#define FLOTILLA_CLIENT_BACKUP_LOG_WRITER_H_

#include <functional>

#include "client/backup/archive.h"
#include "client/backup/cluster_feed.h"

namespace flotilla::backup {

struct LogControl {
  // It gets the header of each segment once that is durable.
  std::function<void(const v1::SegmentHeader&)> on_written;
  // The caller sets it. The log then ends with OK once it has all writes that were acknowledged.
  bool must_stop = false;
  // The log sets it while it has its backup. Otherwise stopping takes as long as making one.
  bool has_backup = false;
  // After it has replaced a log that was broken, it ends with that damage, for a caller that
  // reports errors and calls again.
  bool ends_after_damage = false;
};

// What the backups that a log makes have as the name of their schedule.
std::string ScheduleOfLog(const Scope& scope);

// It continues the newest log of these keys, or begins one, also if that has lost changes or is
// damaged. It makes the backup that the log needs whenever there is none, and waits out outages.
// FailedPrecondition: the location cannot keep a second writer out.
StatusTask KeepLog(Cluster& cluster, const Archive& archive, const Scope& scope,
                   LogControl& control);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_LOG_WRITER_H_
