// Reads a page of an identity provider. Thread-safe.
#ifndef FLOTILLA_PD_FETCH_PAGE_H_
#define FLOTILLA_PD_FETCH_PAGE_H_

#include <atomic>
#include <string>

#include "absl/status/statusor.h"

namespace flotilla::pd {

// It blocks for five seconds at most, and for one after `stops` is set. `ca` holds the trusted
// authorities as PEM; if it is empty, those of the system count. It sends no credentials, and
// follows no redirection, which could lead to a URL that was never checked.
//
// Unavailable names the URL and the reason, but has nothing of the page.
absl::StatusOr<std::string> FetchPage(const std::atomic<bool>* stops, const std::string& url,
                                      std::string ca);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_FETCH_PAGE_H_
