#include "pd/fetch_page.h"

#include <curl/curl.h>

#include <memory>

#include "absl/strings/str_cat.h"
#include "common/tls/identity.h"

namespace flotilla::pd {
namespace {

constexpr size_t kMaxPageBytes = 1 << 20;

size_t TakePageBytes(char* data, size_t /*size*/, size_t count, void* page) {
  return static_cast<std::string*>(page)->append(data, count).size() <= kMaxPageBytes ? count : 0;
}

int MustStopFetching(void* stops, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const std::atomic<bool>*>(stops)->load() ? 1 : 0;
}

}  // namespace

absl::StatusOr<std::string> FetchPage(const std::atomic<bool>* stops, const std::string& url,
                                      std::string ca) {
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> owner(curl_easy_init(),
                                                                  &curl_easy_cleanup);
  CURL* const curl = owner.get();
  std::string page;
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "flotilla-pd");
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, &TakePageBytes);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &page);
  curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, &MustStopFetching);
  curl_easy_setopt(curl, CURLOPT_XFERINFODATA, stops);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, 5L);
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  // A proxy could replace the keys.
  if (url.starts_with("http://")) curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
  if (!ca.empty()) {
    curl_blob blob{ca.data(), ca.size(), CURL_BLOB_COPY};
    curl_easy_setopt(curl, CURLOPT_CAINFO_BLOB, &blob);
    curl_easy_setopt(curl, CURLOPT_CAPATH, nullptr);
  } else if (const std::string file = tls::SystemCaFile(); !file.empty()) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, file.c_str());
  }
  const CURLcode code = curl_easy_perform(curl);
  if (page.size() > kMaxPageBytes) {
    return absl::UnavailableError(absl::StrCat(url, " has more than ", kMaxPageBytes, " bytes"));
  }
  if (code != CURLE_OK) {
    return absl::UnavailableError(
        absl::StrCat(url, ": ", curl_easy_strerror(code),
                     code == CURLE_PEER_FAILED_VERIFICATION ? " (see --jwks-ca)" : ""));
  }
  long status = 0;  // NOLINT(google-runtime-int): curl writes a long.
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  if (status == 200) return page;
  return absl::UnavailableError(absl::StrCat(url, " has answered with status ", status));
}

}  // namespace flotilla::pd
