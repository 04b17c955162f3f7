// Keeps the contents of the token file up to date. An invalid file can only reduce rights, and an
// unreadable one changes nothing; the log and a metric report both.
//
// Thread-safe. It has a thread of its own: a disk that hangs must not block requests.
#ifndef FLOTILLA_CLIENT_WEB_TOKEN_WATCHER_H_
#define FLOTILLA_CLIENT_WEB_TOKEN_WATCHER_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/web/tokens.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/stage.h"
#include "common/env/thread_scheduler.h"
#include "common/metrics/registry.h"

namespace flotilla::web {

class TokenWatcher final : private env::Stage {
 public:
  // Called on the watcher's thread after each read, with the tokens in effect.
  using OnRead = std::function<void(const Tokens&)>;

  // `metrics` must outlive it.
  TokenWatcher(std::string path, metrics::Registry* metrics, OnRead on_read);
  ~TokenWatcher() override { scheduler_.Stop(); }

  // The file must be valid now.
  absl::Status Start();
  // REQUIRES: started.
  std::shared_ptr<const Tokens> Current() const;

 private:
  std::string_view name() const override { return "web-tokens"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_read_; }

  // Returns why `text` is not a valid file.
  absl::Status Apply(const absl::StatusOr<std::string>& text);
  void SetTokens(Tokens tokens);

  const std::string path_;
  const OnRead on_read_;
  const env::SystemClock clock_;
  metrics::Gauge& count_;
  metrics::Gauge& is_valid_;

  mutable Mutex mutex_;
  std::shared_ptr<const Tokens> tokens_ ABSL_GUARDED_BY(mutex_);

  // The thread of Start, then the watcher's.
  env::Instant next_read_{};
  absl::StatusOr<std::string> last_read_;
  absl::StatusOr<std::string> applied_;

  env::ThreadScheduler scheduler_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_TOKEN_WATCHER_H_
