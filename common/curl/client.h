// Blocking HTTP requests to other services: S3, Vault and identity providers. Only client.cc
// includes libcurl, and these rules hold for all of them:
//
// - The proxy of the environment (https_proxy, http_proxy, no_proxy) is used, except for loopback
//   addresses. Only those may get secrets in plaintext, and a proxy would see them.
// - Authorities that the caller names replace those of the system.
// - No redirection is followed, because its URL has not been checked. The caller gets the location.
// - A request ends once it has stalled for 20 seconds, or at its own time limit.
// - Each request bounds the size of its response.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_CURL_CLIENT_H_
#define FLOTILLA_COMMON_CURL_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"

namespace flotilla::curl {

using Headers = std::map<std::string, std::string>;

struct Request {
  std::string method = "GET";
  std::string url;
  Headers headers = {};
  // Only PUT and POST send it.
  std::string_view body = "";
  uint64_t max_response_bytes = 0;
  std::optional<env::Duration> time_limit = {};
};

struct Response {
  int status = 0;
  std::string body;
  // The absolute URL of a redirection; otherwise empty.
  std::string location;
  std::chrono::seconds retry_after{0};
};

class Client {
 public:
  struct Options {
    // The trusted authorities, in a file or as PEM. If both are empty, those of the system.
    std::string ca_file = {};
    std::string ca_pem = {};
    // Ends the message of a FailedPrecondition. It names the options that the user should check.
    std::string advice = {};
    // Called at least once a second, with the time at which the request began.
    std::function<bool(env::Instant)> must_abort = {};
  };

  explicit Client(Options options) : options_(std::move(options)) {}

  // Makes one attempt, and returns a response of any status. Unavailable: there was none in time.
  // FailedPrecondition: the URL, the authorities or the server's certificate are wrong. DataLoss:
  // the response is too large. Cancelled: `must_abort` returned true.
  absl::StatusOr<Response> Send(const Request& request);

 private:
  using Handle = std::unique_ptr<void, void (*)(void*)>;

  Handle TakeHandle();

  const Options options_;
  Mutex mutex_;
  // Each keeps its connection open. There are at most as many as requests have run at once.
  std::vector<Handle> idle_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::curl

#endif  // FLOTILLA_COMMON_CURL_CLIENT_H_
