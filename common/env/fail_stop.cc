#include "common/env/fail_stop.h"

#include <cstdio>
#include <cstdlib>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/log_queue.h"

namespace flotilla::env {
namespace {

const char* WayOut(const absl::Status& why) {
  if (absl::IsResourceExhausted(why)) {
    return "Free some disk space and restart the process: no acknowledged write is lost";
  }
  if (absl::IsDataLoss(why)) {
    return "The data are damaged, but other replicas are intact: replace this server as described "
           "in docs/operating/repair.md, 'Damaged data'";
  }
  if (absl::IsFailedPrecondition(why)) {
    return "Stop one of the two processes as described in docs/operating/repair.md, "
           "'Old copies of data'";
  }
  // RocksDB has no code for this error, so only its text tells.
  if (absl::StrContains(why.message(), "Too many open files")) {
    return "Raise the limit of open files (ulimit -n) and restart the process: no acknowledged "
           "write is lost";
  }
  return "Replace the disk as described in docs/operating/repair.md, 'When a disk fails'";
}

}  // namespace

void StopForDisk(FailStop* fail_stop, const absl::Status& why) {
  CHECK(fail_stop != nullptr) << "the disk cannot be trusted; stopping: " << why.ToString();
  fail_stop->OnDiskFailure(why);
}

void ExitOnDiskFailure::OnDiskFailure(const absl::Status& why) {
  MutexLock lock(mutex_);
  const std::string line = absl::StrCat(
      absl::IsFailedPrecondition(why) ? "the data under " : "the disk under ", data_dir_,
      " cannot be trusted, the process stops: ", why.ToString(), ". ", WayOut(why));
  LOG_ERROR("{}", line);
  to_stderr_ ? base::PrintLastLine(base::AsLogged(line)) : base::FlushLogs();
  // No destructor runs: threads may be anywhere, and none of them may send another message.
  std::_Exit(kDiskFailureExitCode);
}

}  // namespace flotilla::env
