#include "client/backup/s3/curl_client.h"

#include <curl/curl.h>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/ascii.h"
#include "common/tls/identity.h"

namespace flotilla::backup {
namespace {

constexpr long kStallSeconds = 20;
constexpr env::Duration kTimeAfterInterrupt = std::chrono::seconds(2);

struct Transfer {
  const CurlClient* client;
  const CurlClient::Request* request;
  env::Instant began = env::SystemClock().Now();
  CurlClient::Response response = {};
};

void Configure(CURL* curl, Transfer& transfer) {
  const CurlClient::Request& request = *transfer.request;
  const curl_write_callback receive = [](char* bytes, size_t, size_t size, void* context) {
    auto& its = *static_cast<Transfer*>(context);
    its.response.body.append(bytes, size);
    return its.response.body.size() <= its.request->max_response_bytes ? size : 0;
  };
  // Libcurl calls it at least once a second.
  const curl_xferinfo_callback watch = [](void* context, curl_off_t, curl_off_t, curl_off_t,
                                          curl_off_t) {
    const auto& its = *static_cast<Transfer*>(context);
    return its.client->MustAbort(its.began) ? 1 : 0;
  };
  curl_easy_setopt(curl, CURLOPT_URL, request.url.c_str());
  curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method.c_str());
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, kStallSeconds);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 100L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, kStallSeconds);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &transfer);
  curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, watch);
  curl_easy_setopt(curl, CURLOPT_XFERINFODATA, &transfer);
  if (request.method != "PUT" && request.method != "POST") return;
  curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
  curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.data());
}

absl::Status StatusOfCurl(CURLcode code, const std::string& text) {
  switch (code) {
    case CURLE_WRITE_ERROR:
      return absl::DataLossError("it is larger than expected");
    case CURLE_ABORTED_BY_CALLBACK:
      return absl::CancelledError("interrupted");
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_URL_MALFORMAT:
      return absl::FailedPreconditionError(text + "; check AWS_ENDPOINT_URL and AWS_CA_BUNDLE");
    default:
      return absl::UnavailableError(text);
  }
}

}  // namespace

std::string UriEncoded(std::string_view text, std::string_view kept) {
  std::string encoded;
  for (const char c : text) {
    const bool is_plain = absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_' || c == '~' ||
                          kept.find(c) != kept.npos;
    encoded += is_plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<uint8_t>(c));
  }
  return encoded;
}

CurlClient::CurlClient(std::string ca_file)
    : ca_file_(ca_file.empty() ? tls::SystemCaFile() : std::move(ca_file)) {
  curl_global_init(CURL_GLOBAL_DEFAULT);
}

CurlClient::Handle CurlClient::TakeHandle() {
  MutexLock lock(mutex_);
  if (idle_.empty()) return {curl_easy_init(), &curl_easy_cleanup};
  Handle handle = std::move(idle_.back());
  idle_.pop_back();
  return handle;
}

absl::StatusOr<CurlClient::Response> CurlClient::Send(const Request& request) {
  Handle handle = TakeHandle();
  CURL* const curl = handle.get();
  Transfer transfer{this, &request};
  Configure(curl, transfer);
  if (!ca_file_.empty()) curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file_.c_str());
  curl_slist* headers = nullptr;
  for (const auto& [name, value] : request.headers) {
    headers = curl_slist_append(headers, fmt::format("{}: {}", name, value).c_str());
  }
  char detail[CURL_ERROR_SIZE] = {};
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, detail);
  const CURLcode code = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &transfer.response.status);
  // The handle keeps its connection, but no pointer to these variables.
  curl_easy_reset(curl);
  curl_slist_free_all(headers);
  if (code != CURLE_OK) {
    return StatusOfCurl(code, detail[0] != '\0' ? detail : curl_easy_strerror(code));
  }
  MutexLock lock(mutex_);
  idle_.push_back(std::move(handle));
  return std::move(transfer.response);
}

bool CurlClient::Pause(env::Duration time) {
  MutexLock lock(mutex_);
  if (!interrupted_at_.has_value()) interrupted_.WaitFor(mutex_, time);
  return !interrupted_at_.has_value();
}

void CurlClient::Interrupt() {
  MutexLock lock(mutex_);
  if (!interrupted_at_.has_value()) interrupted_at_ = env::SystemClock().Now();
  interrupted_.NotifyAll();
}

bool CurlClient::MustAbort(env::Instant began) const {
  MutexLock lock(mutex_);
  return interrupted_at_.has_value() &&
         env::SystemClock().Now() > std::max(began, *interrupted_at_) + kTimeAfterInterrupt;
}

}  // namespace flotilla::backup
