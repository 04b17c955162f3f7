// Writes small files of the data directory for threads that must not wait for the disk, whose syncs
// may take seconds. Only the newest contents of a file are written.
//
// Write is thread-safe; the files are written on the stage's thread.
#ifndef FLOTILLA_STORE_DIRECTORY_FILE_WRITER_H_
#define FLOTILLA_STORE_DIRECTORY_FILE_WRITER_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/file_system.h"
#include "common/env/stage.h"

namespace flotilla::store {

class FileWriter final : public env::Stage {
 public:
  // After a failure.
  static constexpr env::Duration kRetryInterval = std::chrono::seconds(10);

  // Both must outlive the writer.
  FileWriter(env::FileSystem* files, const env::Clock* clock) : files_(files), clock_(clock) {}
  // Writes what still waits. REQUIRES: the stage does not run any more.
  ~FileWriter() override { WriteWaiting(); }

  // Before the first Write; null: only the owner runs the stage.
  void SetWaker(env::Waker* waker) { waker_ = waker; }
  // Soon replaces the file at `path`, atomically and durably. A failure is logged and retried until
  // there are newer contents.
  void Write(const std::string& path, std::string contents);

  std::string_view name() const override { return "file-writer"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return retry_at_; }
  bool in_background() const override { return true; }

 private:
  // False: some are left, after a failure.
  bool WriteWaiting();

  env::FileSystem* const files_;
  const env::Clock* const clock_;
  env::Waker* waker_ = nullptr;
  std::optional<env::Instant> retry_at_;

  Mutex mutex_;
  std::map<std::string, std::string> waiting_ ABSL_GUARDED_BY(mutex_);  // Contents by path.
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_DIRECTORY_FILE_WRITER_H_
