// This process' TLS identity and trusted authorities: a certificate, its key and the CA
// certificates, reloaded when their files change. Servers and clients of a process share one.
//
// The files are read once a second. New contents are used for later connections. If they are
// invalid (a partial file, or a key that does not match the certificate, as during a renewal; an
// expired certificate), the previous contents stay in use and the problem is logged.
//
// Thread-safe. It has a thread of its own: a disk that hangs must not block handshakes.
#ifndef FLOTILLA_COMMON_TLS_IDENTITY_H_
#define FLOTILLA_COMMON_TLS_IDENTITY_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/posix_file_system.h"
#include "common/env/stage.h"
#include "common/env/thread_scheduler.h"
#include "common/metrics/registry.h"

namespace flotilla::tls {

// Enough for a JWT with 200 groups whose names are long paths of a directory.
inline constexpr size_t kMaxTokenBytes = 40'000;

// Paths of PEM files.
struct Files {
  std::string ca;
  std::string cert;
  std::string key;
  // False for a listener that asks for no client certificates: `ca` is unused.
  bool has_ca = true;
  // A client may have one of these in the place of certificate and key: a token, or its file.
  std::string token = {};
  std::string token_file = {};

  bool has_token() const { return !token.empty() || !token_file.empty(); }
};

// The file with the authorities that this system trusts, or "". Libcurl looks only where the
// distribution that built it has them, but the archive runs on other distributions too.
std::string SystemCaFile();

// Texts in PEM form that belong together.
struct Material {
  std::string ca;
  std::string cert;
  std::string key;
  std::string token = {};
  bool operator==(const Material&) const = default;
};

class Identity final : private env::Stage {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(1);
  // An additional check of valid files; called on both threads.
  using Rule = std::function<absl::Status(const Material&)>;
  using Pause = std::function<void(env::Duration)>;

  // Reads the files. If key and certificate do not match, as in the middle of a renewal, it reads
  // them again for up to a second. `metrics` must outlive the identity. `rule` may be null; a null
  // `pause` sleeps.
  Identity(Files files, metrics::Registry* metrics, Rule rule = nullptr,
           const Pause& pause = nullptr);
  ~Identity() override;

  // The initial error of the files, with their name; OK once they were valid.
  absl::Status status() const;
  // What to connect with: another object after each change. Null while status() is not OK.
  std::shared_ptr<const Material> Current() const;
  // Likewise, after the files were read once more: for a process that was just refused. It waits
  // for half a second at most, and not at all while an earlier read hangs.
  std::shared_ptr<const Material> Reread() const;

 private:
  std::string_view name() const override { return "tls-files"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_look_; }

  void Look();
  absl::Status Mismatch() const;
  void OnProblem(const absl::Status& problem);
  absl::StatusOr<std::string> ReadText(const std::string& path) const;
  absl::StatusOr<Material> Read() const;
  absl::StatusOr<Material> ReadWithToken() const;
  // Expiry time in seconds since the epoch. InvalidArgument: the contents are invalid.
  absl::StatusOr<int64_t> Check(const Material& material) const;

  const Files files_;
  const Rule rule_;
  const env::SystemClock clock_;
  const env::PosixFileSystem file_system_;
  metrics::Gauge& expiry_;

  mutable Mutex mutex_;
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const Material> current_ ABSL_GUARDED_BY(mutex_);
  // How many calls of Reread have asked for a read, were served, and came before one that gave up.
  mutable struct {
    uint64_t asked = 0;
    uint64_t served = 0;
    uint64_t overdue = 0;
  } rereads_ ABSL_GUARDED_BY(mutex_);
  mutable CondVar has_reread_;

  // The constructor's thread, then the stage's.
  env::Instant next_look_;
  // The result of the last check, and how many consecutive checks have seen it.
  absl::Status problem_;
  int problem_looks_ = 0;

  env::ThreadScheduler scheduler_;
  env::Waker* waker_ = nullptr;
};

}  // namespace flotilla::tls

#endif  // FLOTILLA_COMMON_TLS_IDENTITY_H_
