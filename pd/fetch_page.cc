#include "pd/fetch_page.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/units.h"
#include "common/curl/client.h"

namespace flotilla::pd {

absl::StatusOr<std::string> FetchPage(const std::atomic<bool>* stops, const std::string& url,
                                      std::string ca) {
  curl::Client client({.ca_pem = std::move(ca),
                       .advice = "see --jwks-ca",
                       .must_abort = [stops](env::Instant) { return stops->load(); }});
  absl::StatusOr<curl::Response> response =
      client.Send({.url = url, .max_response_bytes = kMiB, .time_limit = std::chrono::seconds(5)});
  if (!response.ok()) {
    return absl::UnavailableError(absl::StrCat(url, ": ", response.status().message()));
  }
  if (response->status == 200) return std::move(response->body);
  return absl::UnavailableError(absl::StrCat(url, " has answered with status ", response->status));
}

}  // namespace flotilla::pd
