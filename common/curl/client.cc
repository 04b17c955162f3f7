#include "common/curl/client.h"

#include <curl/curl.h>
#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "common/config/security.h"
#include "common/tls/identity.h"

namespace flotilla::curl {
namespace {

using CurlLong = long;  // NOLINT(google-runtime-int): libcurl reads and writes this type.

constexpr CurlLong kStallSeconds = 20;

struct Transfer {
  const Client::Options* options;
  const Request* request;
  env::Instant began = env::SystemClock().Now();
  Response response = {};
};

bool HasLoopbackHost(const std::string& url) {
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parts(curl_url(), &curl_url_cleanup);
  char* host = nullptr;
  curl_url_set(parts.get(), CURLUPART_URL, url.c_str(), 0);
  if (curl_url_get(parts.get(), CURLUPART_HOST, &host, 0) != CURLUE_OK) return false;
  const bool is_loopback = config::IsLoopback(fmt::format("{}:80", host));
  curl_free(host);
  return is_loopback;
}

void SetAuthorities(CURL* curl, const Client::Options& options) {
  if (options.ca_file.empty() && options.ca_pem.empty()) {
    const std::string file = tls::SystemCaFile();
    if (!file.empty()) curl_easy_setopt(curl, CURLOPT_CAINFO, file.c_str());
    return;
  }
  curl_easy_setopt(curl, CURLOPT_CAPATH, nullptr);
  if (options.ca_pem.empty()) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, options.ca_file.c_str());
    return;
  }
  std::string pem = options.ca_pem;
  curl_blob blob{pem.data(), pem.size(), CURL_BLOB_COPY};
  curl_easy_setopt(curl, CURLOPT_CAINFO_BLOB, &blob);
}

void Configure(CURL* curl, Transfer& transfer) {
  const Request& request = *transfer.request;
  const curl_write_callback receive = [](char* bytes, size_t, size_t size, void* context) {
    auto& its = *static_cast<Transfer*>(context);
    its.response.body.append(bytes, size);
    return its.response.body.size() <= its.request->max_response_bytes ? size : 0;
  };
  const curl_xferinfo_callback watch = [](void* context, curl_off_t, curl_off_t, curl_off_t,
                                          curl_off_t) {
    const auto& its = *static_cast<Transfer*>(context);
    return its.options->must_abort(its.began) ? 1 : 0;
  };
  curl_easy_setopt(curl, CURLOPT_URL, request.url.c_str());
  curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method.c_str());
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "flotilla");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  if (HasLoopbackHost(request.url)) curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
  SetAuthorities(curl, *transfer.options);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, kStallSeconds);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 100L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, kStallSeconds);
  if (request.time_limit.has_value()) {
    // To libcurl, 0 is no limit.
    const CurlLong limit_ms = std::max<CurlLong>(env::Millis(*request.time_limit), 1);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, limit_ms);
  }
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &transfer);
  curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, watch);
  curl_easy_setopt(curl, CURLOPT_XFERINFODATA, &transfer);
  if (request.method != "PUT" && request.method != "POST") return;
  curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
  curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.data());
}

void ReadHead(CURL* curl, Response& response) {
  CurlLong status = 0;
  const char* location = nullptr;
  curl_off_t retry_after = 0;
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  curl_easy_getinfo(curl, CURLINFO_REDIRECT_URL, &location);
  curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &retry_after);
  response.status = static_cast<int>(status);
  if (location != nullptr) response.location = location;
  response.retry_after = std::chrono::seconds(retry_after);
}

absl::Status FailureOf(const Transfer& transfer, CURLcode code, const char* detail) {
  const std::string text = detail[0] != '\0' ? detail : curl_easy_strerror(code);
  switch (code) {
    case CURLE_WRITE_ERROR:
      return absl::DataLossError(
          fmt::format("the response has more than {} bytes", transfer.request->max_response_bytes));
    case CURLE_ABORTED_BY_CALLBACK:
      return absl::CancelledError("interrupted");
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_URL_MALFORMAT:
      return absl::FailedPreconditionError(fmt::format("{}; {}", text, transfer.options->advice));
    // The details of these two have milliseconds, so each repetition would look like a new failure.
    case CURLE_COULDNT_CONNECT:
    case CURLE_OPERATION_TIMEDOUT:
      return absl::UnavailableError(curl_easy_strerror(code));
    default:
      return absl::UnavailableError(text);
  }
}

}  // namespace

Client::Handle Client::TakeHandle() {
  MutexLock lock(mutex_);
  if (idle_.empty()) return {curl_easy_init(), &curl_easy_cleanup};
  Handle handle = std::move(idle_.back());
  idle_.pop_back();
  return handle;
}

absl::StatusOr<Response> Client::Send(const Request& request) {
  Handle handle = TakeHandle();
  CURL* const curl = handle.get();
  Transfer transfer{&options_, &request};
  Configure(curl, transfer);
  curl_slist* headers = nullptr;
  for (const auto& [name, value] : request.headers) {
    headers = curl_slist_append(headers, fmt::format("{}: {}", name, value).c_str());
  }
  char detail[CURL_ERROR_SIZE] = {};
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, detail);
  const CURLcode code = curl_easy_perform(curl);
  ReadHead(curl, transfer.response);
  // The handle keeps its connection, but no pointer to these variables.
  curl_easy_reset(curl);
  curl_slist_free_all(headers);
  if (code != CURLE_OK) return FailureOf(transfer, code, detail);
  MutexLock lock(mutex_);
  idle_.push_back(std::move(handle));
  return std::move(transfer.response);
}

}  // namespace flotilla::curl
