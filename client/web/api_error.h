// The one form of errors in the HTTP API, that of `flotilla --json`:
//
//   {"error":{"code":"NOT_FOUND","message":"there is no keyspace shop"}}
#ifndef FLOTILLA_CLIENT_WEB_API_ERROR_H_
#define FLOTILLA_CLIENT_WEB_API_ERROR_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "common/http/server.h"

namespace flotilla::web {

struct ApiError {
  int status = 500;
  // The name of a gRPC status code, or UNDETERMINED.
  std::string code;
  // Bytes that are not UTF-8 are sent as U+FFFD.
  std::string message;
  // Further members of the object "error": names, and values that are JSON.
  std::vector<std::pair<std::string, std::string>> details = {};

  // One line, without a line break.
  std::string ToJson() const;
  http::Response ToResponse() const;
};

// As a JSON string; bytes that are not UTF-8 become U+FFFD.
std::string QuoteJson(std::string_view text);

// An undetermined write is 504 with the code UNDETERMINED. No other status maps to 504, and 503
// means that the request had no effect.
ApiError ToApiError(const absl::Status& status);
// With the code that fits the HTTP status.
ApiError ToApiError(int http_status, std::string message);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_API_ERROR_H_
