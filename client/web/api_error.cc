#include "client/web/api_error.h"

#include <nlohmann/json.hpp>

#include "common/base/abridged.h"
#include "common/base/bytes.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_error.h"

namespace flotilla::web {
namespace {

int HttpStatusOf(const absl::Status& status) {
  if (client::IsSnapshotTooOld(status)) return 410;
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kOutOfRange:
      return 400;
    case absl::StatusCode::kUnauthenticated:
      return 401;
    case absl::StatusCode::kPermissionDenied:
      return 403;
    case absl::StatusCode::kNotFound:
      return 404;
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kUnknown:  // PD refuses a change with it.
      return 409;
    case absl::StatusCode::kResourceExhausted:
      return 429;
    case absl::StatusCode::kUnimplemented:
      return 501;
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kCancelled:
      return 503;
    default:
      return 500;
  }
}

const char* ErrorCodeOf(int http_status) {
  switch (http_status) {
    case 401:
      return "UNAUTHENTICATED";
    case 403:
      return "PERMISSION_DENIED";
    case 404:
      return "NOT_FOUND";
    case 405:
    case 501:
    case 505:
      return "UNIMPLEMENTED";
    case 408:
      return "DEADLINE_EXCEEDED";
    case 409:
      return "ABORTED";
    case 412:
      return "FAILED_PRECONDITION";
    case 413:
    case 414:
    case 429:
    case 431:
      return "RESOURCE_EXHAUSTED";
    case 503:
      return "UNAVAILABLE";
    case 504:
      return "UNDETERMINED";
    default:
      return http_status < 500 ? "INVALID_ARGUMENT" : "INTERNAL";
  }
}

}  // namespace

std::string QuoteJson(std::string_view text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string ApiError::ToJson() const {
  std::string json =
      R"({"error":{"code":)" + QuoteJson(code) + R"(,"message":)" + QuoteJson(Abridged(message));
  for (const auto& [name, value] : details) json += "," + QuoteJson(name) + ":" + value;
  return json + "}}";
}

http::Response ApiError::ToResponse() const {
  http::Response response{.status = status, .body = ToJson() + "\n"};
  if (status == 401)
    response.headers.emplace_back("WWW-Authenticate", R"(Bearer realm="flotilla")");
  if (status == 415) response.headers.emplace_back("Accept-Encoding", "gzip, deflate");
  if (status == 429 || status == 503) response.headers.emplace_back("Retry-After", "1");
  return response;
}

ApiError ToApiError(const absl::Status& status) {
  std::string message(FromAbsl(status.message()));
  if (client::IsUndetermined(status)) return ToApiError(504, std::move(message));
  return {HttpStatusOf(status), absl::StatusCodeToString(status.code()), std::move(message)};
}

ApiError ToApiError(int http_status, std::string message) {
  return {http_status, ErrorCodeOf(http_status), std::move(message)};
}

}  // namespace flotilla::web
