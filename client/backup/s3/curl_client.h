// Blocking HTTP requests with libcurl, for S3 and for the service that issues its credentials.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_BACKUP_S3_CURL_CLIENT_H_
#define FLOTILLA_CLIENT_BACKUP_S3_CURL_CLIENT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"

namespace flotilla::backup {

// Encodes all but letters, digits, "-._~" and the characters in `kept`.
std::string UriEncoded(std::string_view text, std::string_view kept = "");

class CurlClient {
 public:
  // The names are in lower case.
  using Headers = std::map<std::string, std::string>;
  struct Request {
    std::string method;
    std::string url;
    Headers headers;
    // Only PUT and POST have one.
    std::string_view body;
    uint64_t max_response_bytes;
  };
  struct Response {
    long status = 0;
    std::string body;
  };

  // Without a `ca_file`, the system's authorities are trusted.
  explicit CurlClient(std::string ca_file);

  // One attempt. Unavailable: there was no response, or it has stalled for 20 seconds. DataLoss:
  // the response is too large. Cancelled: see Interrupt.
  absl::StatusOr<Response> Send(const Request& request);
  // Returns false, and early, once it is interrupted.
  bool Pause(env::Duration time);

  // From now on a request gets two more seconds, which suffice for saving a command's progress.
  void Interrupt();
  // Whether work that began at that time has to be given up.
  bool MustAbort(env::Instant began) const;

 private:
  using Handle = std::unique_ptr<void, void (*)(void*)>;

  Handle TakeHandle();

  const std::string ca_file_;
  mutable Mutex mutex_;
  CondVar interrupted_;
  std::optional<env::Instant> interrupted_at_ ABSL_GUARDED_BY(mutex_);
  // Each keeps its connection open.
  std::vector<Handle> idle_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_S3_CURL_CLIENT_H_
