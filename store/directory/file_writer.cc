#include "store/directory/file_writer.h"

#include <utility>

#include "common/base/log.h"

namespace flotilla::store {

void FileWriter::Write(const std::string& path, std::string contents) {
  {
    MutexLock lock(mutex_);
    waiting_.insert_or_assign(path, std::move(contents));
  }
  if (waker_ != nullptr) waker_->Wake();
}

bool FileWriter::RunOnce() {
  retry_at_.reset();
  if (!WriteWaiting()) retry_at_ = clock_->Now() + kRetryInterval;
  return false;
}

bool FileWriter::WriteWaiting() {
  std::map<std::string, std::string> taken;
  {
    MutexLock lock(mutex_);
    taken.swap(waiting_);
  }
  bool all_written = true;
  for (auto& [path, contents] : taken) {
    const absl::Status status = env::WriteFileAtomically(*files_, path, contents);
    if (status.ok()) continue;
    LOG_WARN("{} could not be written: {}", path, status.ToString());
    all_written = false;
    MutexLock lock(mutex_);
    // Unless there are newer contents.
    waiting_.try_emplace(path, std::move(contents));
  }
  return all_written;
}

}  // namespace flotilla::store
