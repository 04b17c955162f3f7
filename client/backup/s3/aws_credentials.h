// The credentials for S3, from the first source that the settings name: keys in variables, a web
// identity token, keys in a profile, or its `credential_process`. They are fetched when they are
// first needed, and again before they expire.
//
// Thread-safe. Its calls block.
#ifndef FLOTILLA_CLIENT_BACKUP_S3_AWS_CREDENTIALS_H_
#define FLOTILLA_CLIENT_BACKUP_S3_AWS_CREDENTIALS_H_

#include <optional>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "client/backup/s3/aws_settings.h"
#include "client/backup/s3/interruption.h"
#include "common/curl/client.h"

namespace flotilla::backup {

struct AwsKeys {
  std::string access_key;
  std::string secret_key;
  std::string session_token;
  absl::Time expiry = absl::InfiniteFuture();

  bool operator==(const AwsKeys&) const = default;
};

class AwsCredentials {
 public:
  // `http` and `interruption` must outlive it.
  AwsCredentials(AwsSettings settings, curl::Client* http, const Interruption* interruption)
      : settings_(std::move(settings)), http_(*http), interruption_(*interruption) {}

  // Unavailable: their source may recover, so the caller should ask again.
  absl::StatusOr<AwsKeys> Get();
  // S3 has refused these keys, so the next call of Get fetches them again. Returns false if that
  // cannot help, because they are in variables.
  bool Discard(const AwsKeys& refused);

 private:
  absl::StatusOr<AwsKeys> Fetch() const;

  const AwsSettings settings_;
  curl::Client& http_;
  const Interruption& interruption_;
  Mutex mutex_;
  std::optional<AwsKeys> keys_ ABSL_GUARDED_BY(mutex_);
  absl::Time renew_at_ ABSL_GUARDED_BY(mutex_) = absl::InfinitePast();
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_S3_AWS_CREDENTIALS_H_
